// The volumes of all nodes, and the services that would lose their data with each.
import { compareText } from '../../../base/text.ts'
import type { ClusterFacts, NodeFact, ServiceFact } from '../../../cluster/services/facts.ts'
import { slotKey } from '../../../cluster/services/placement/vacancies.ts'
import { lastUsedBy } from '../../../cluster/services/placement/volume-map.ts'
import { isSharedName, volumeNamesOn } from '../../../cluster/services/placement/volume-names.ts'
import { fits } from '../../../cluster/services/spec/constraints.ts'
import { namedVolumesOf } from '../../../cluster/services/spec/mounts.ts'
import type { VolumeFact } from '../../../cluster/services/volume-rows.ts'
import type { ClusterVolumeView } from '../../runtime/volumes/views.ts'

/** By name, then by node. */
export function clusterVolumes(facts: ClusterFacts): ClusterVolumeView[] {
  const byName = Map.groupBy(facts.volumes.values(), ({ name }) => name)
  const users = new Map<VolumeFact, Set<string>>()
  for (const service of facts.services.values()) {
    for (const volume of volumesUsedBy(service, facts, byName)) {
      users.set(volume, (users.get(volume) ?? new Set<string>()).add(service.spec.name))
    }
  }
  return [...facts.volumes.values()]
    .map(volume => ({
      name: volume.name,
      node: { id: volume.node, name: facts.nodes.get(volume.node)?.name ?? volume.node },
      services: [...(users.get(volume) ?? [])].sort(),
    }))
    .sort((a, b) => compareText(a.name, b.name) || compareText(a.node.name, b.node.name))
}

/** A service that is scaled to zero still has the data of its first slot. */
function* volumesUsedBy(
  service: ServiceFact,
  facts: ClusterFacts,
  byName: ReadonlyMap<string, readonly VolumeFact[]>,
): Iterable<VolumeFact> {
  const { mode, replicas, task } = service.spec
  const sources = mode === 'global' ? [] : namedVolumesOf(task.mounts)
  if (sources.length === 0) return
  const nodes = new Map([...facts.nodes].filter(([, node]) => fits(task, node)))
  const isPerNode = sources.some(source => source.includes('.Node'))
  for (let n = 1; n <= Math.max(1, replicas ?? 0); n += 1) {
    const slot = String(n)
    const key = slotKey(service.id, slot)
    const namesOn = (node?: NodeFact): string[] => volumeNamesOn(service, slot, node)
    for (const name of new Set(isPerNode ? [...nodes.values()].flatMap(namesOn) : namesOn())) {
      const copies = byName.get(name)?.filter(({ node }) => nodes.has(node)) ?? []
      const used = lastUsedBy(copies, key)
      if (used !== undefined) yield used
      else if (!isSharedName(service, slot, name)) yield* copies
    }
  }
}
