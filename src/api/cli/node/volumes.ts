// The volumes that services leave behind on a node that is drained or removed.
import { findNodeToRemove } from '../../../cluster/services/placement/node-removal.ts'
import { volumesInUse } from '../../../cluster/services/volumes-in-use.ts'
import { type Client, TapmeshError } from '../../client.ts'

/** Null if there are none. Errors are left to the command itself: an older daemon lacks the route. */
export async function volumesInUseOn(client: Client, node: string,
  action: 'drain' | 'remove' = 'drain'): Promise<string | null> {
  try {
    const volumes = await client.clusterVolumes()
    if (volumes.length === 0) return null
    const { id } = action === 'remove' ? findNodeToRemove(await client.nodes(), node) : await client.node(node)
    return volumesInUse(volumes, id)
  } catch (error) {
    if (error instanceof TapmeshError) return null
    throw error
  }
}
