// The volumes that services leave behind on a node that is drained or removed.
import { volumesInUse } from '../../../cluster/services/volumes-in-use.ts'
import { type Client, TapmeshError } from '../../client.ts'

/** Null if there are none. Errors are left to the command itself: an older daemon lacks the route. */
export async function volumesInUseOn(client: Client, node: string): Promise<string | null> {
  try {
    const volumes = await client.clusterVolumes()
    return volumes.length === 0 ? null : volumesInUse(volumes, (await client.node(node)).id)
  } catch (error) {
    if (error instanceof TapmeshError) return null
    throw error
  }
}
