// The volumes of all nodes, and the services that would lose their data with each.
import { compareText } from '../../../base/text.ts'
import type { ClusterFacts } from '../../../cluster/services/facts.ts'
import { volumeUsers } from '../../../cluster/services/placement/volume-users.ts'
import type { ClusterVolumeView } from '../../runtime/volumes/views.ts'

/** By name, then by node. */
export function clusterVolumes(facts: ClusterFacts): ClusterVolumeView[] {
  const users = volumeUsers(facts)
  return [...facts.volumes.values()]
    .filter(volume => volume.storage === undefined || users.has(volume))
    .map(volume => ({
      name: volume.name,
      node: { id: volume.node, name: facts.nodes.get(volume.node)?.name ?? volume.node },
      services: [...(users.get(volume) ?? [])].sort(),
    }))
    .sort((a, b) => compareText(a.name, b.name) || compareText(a.node.name, b.node.name))
}
