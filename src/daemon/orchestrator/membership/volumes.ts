// The volumes of all nodes, and the services that would lose their data with each.
import { DECLARED_USE_MS } from '../../../cluster/services/volume-rows.ts'
import { compareText } from '../../../base/text.ts'
import type { ClusterFacts } from '../../../cluster/services/facts.ts'
import { volumeUsers } from '../../../cluster/services/placement/volume-users.ts'
import type { ClusterVolumeView } from '../../runtime/volumes/views.ts'

/** By name, then by node. @param all also the shared and disposable volumes that no service depends on */
export function clusterVolumes(facts: ClusterFacts, all = false): ClusterVolumeView[] {
  const users = volumeUsers(facts)
  return [...facts.volumes.values()]
    .filter(volume => all || volume.storage === undefined || users.has(volume))
    .map(volume => ({
      name: volume.name,
      node: { id: volume.node, name: facts.nodes.get(volume.node)?.name ?? volume.node },
      services: [...(users.get(volume) ?? [])].sort(),
      ...volume.storage && { storage: volume.storage },
      ...all && Object.values(volume.uses).some(atMs => atMs > DECLARED_USE_MS) && { isUsed: true as const },
    }))
    .sort((a, b) => compareText(a.name, b.name) || compareText(a.node.name, b.node.name))
}
