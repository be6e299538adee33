// The volumes that stay behind on a node that is drained or removed, or that leaves.
import { findNodeToRemove } from '../../../cluster/services/placement/node-removal.ts'
import { namesOf, volumesInUse } from '../../../cluster/services/volumes-in-use.ts'
import { type Client, type ClusterVolumeView, TapmeshError } from '../../client.ts'

/** Null if there are none. */
export async function volumesInUseOn(client: Client, node: string): Promise<string | null> {
  const volumes = await volumesOn(client, () => client.node(node))
  return volumesInUse(volumes, volumes[0]?.node.id ?? '')
}

/** Ask before the node is gone. @param node "self" for a node that leaves */
export async function departureWarnings(client: Client, node: string): Promise<string[]> {
  const volumes = await volumesOn(client,
    async () => node === 'self' ? client.node(node) : findNodeToRemove(await client.nodes(), node))
  if (volumes.length === 0) return []
  const { id, name } = volumes[0]!.node
  const [used, unused] = [volumesInUse(volumes, id), volumes.filter(({ services }) => services.length === 0)]
  return [
    ...unused.length === 0 ? [] : [`warning: the cluster forgets the unused volumes of ${name}: ${namesOf(unused)}; `
      + 'a service that mounts one later starts without its data'],
    ...used === null ? []
      : [`warning: services start on other nodes without the data in the volumes of ${name}: ${used}`],
  ]
}

/** Errors are left to the command itself: an older daemon lacks the route. */
async function volumesOn(client: Client,
  findNode: () => Promise<Readonly<{ id: string }>>): Promise<ClusterVolumeView[]> {
  try {
    const volumes = await client.clusterVolumes()
    const node = volumes.length === 0 ? null : await findNode()
    return volumes.filter(volume => volume.node.id === node?.id)
  } catch (error) {
    if (error instanceof TapmeshError) return []
    throw error
  }
}
