// The nodes that cannot enforce network policies.
import { supports } from '../../../cluster/features/level.ts'
import type { ClusterRecords } from './records.ts'

export function olderNodeWarnings({ nodes }: ClusterRecords): string[] {
  const older = [...nodes.values()].filter(node => !supports(node, 'policy'))
  const namesOf = (some: typeof older): string => some.map(({ name }) => name).sort().join(', ')
  const managers = older.filter(({ role }) => role === 'manager')
  return [
    ...older.length === 0 ? [] : [`nodes with an older release cannot enforce policies: ${namesOf(older)}; until you `
      + 'upgrade them, selected services do not run there, and their standalone tasks are not restricted'],
    ...managers.length === 0 ? [] : [`managers with an older release ignore policies: ${namesOf(managers)}; a service `
      + 'that is created there can start on an older node before an upgraded manager moves it'],
  ]
}
