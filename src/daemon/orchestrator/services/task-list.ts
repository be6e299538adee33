// The tasks of many services at once, each with the spec that it was started with.
import { findNamed } from '../../../base/ids.ts'
import { existingRow } from '../../../cluster/services/removals.ts'
import { previousKey, serviceIdOf } from '../../../cluster/services/rows.ts'
import { shownSpec } from '../../../cluster/services/shown-spec.ts'
import { isCurrent } from '../../../cluster/services/templates.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import type { NetworkRow } from '../../store/records/shapes.ts'
import { type NamedService, namedServices, serviceTaskViews } from './show.ts'
import type { ServiceTaskView, ShownSpec } from './views.ts'

export type ListedTask = ServiceTaskView & Readonly<{
  /** Whether it has the current task template of its service. */
  isUpToDate: boolean
  /** On its node, while it is in service; otherwise 0. */
  pid: number
  /** Only the current and the previous spec are stored: an older task has the current one. Tasks share these objects. */
  spec: ShownSpec
  /** `addresses`, each with its network. */
  attachments: readonly Readonly<{ network: NetworkRow & { id: string }; address: string; address6?: string | undefined }>[]
}>

/** @param names of services, or their IDs or ID prefixes; default: all @throws NotFoundError */
export function listTasks(records: ClusterRecords, names?: readonly string[]): ListedTask[] {
  const services = names === undefined ? namedServices(records)
    : [...new Map(names.map(name => findService(records, name)).map(one => [one.id, one])).values()]
  return services.flatMap(service => {
    const facts = new Map([...records.facts.tasksOf(service.id).values()].map(task => [task.id, task]))
    const previous = records.services.get(previousKey(service.id))
    const spec = shownSpec(service.spec)
    const previousSpec = previous && shownSpec(previous.spec)
    const networks = service.spec.task.networks.flatMap(({ id }) => {
      const row = records.networks.get(id)
      return row === undefined ? [] : [{ ...row, id }]
    })
    return serviceTaskViews(records, service).map(task => {
      const fact = facts.get(task.id)
      const isUpToDate = fact === undefined || isCurrent(fact, service)
      const pid = task.state === 'running' || task.state === 'draining' ? fact?.pid ?? 0 : 0
      return { ...task, isUpToDate, pid,
        spec: !isUpToDate && previous && isCurrent(fact, previous) ? previousSpec! : spec,
        attachments: task.addresses.map(({ network, ...addresses }) =>
          ({ ...addresses, network: networks.find(({ name }) => name === network)! })) }
    })
  })
}

/** Proxies ask for the tasks of each service in turn, so a name or a whole ID must not need a search. */
export function findService(records: ClusterRecords, which: string): NamedService {
  for (const id of which.includes('/') ? [] : [serviceIdOf(which), which]) {
    const row = existingRow(records.services, id)
    if (row !== undefined) return { ...row, id, name: row.spec.name }
  }
  return findNamed('service', namedServices(records), which)
}
