// What a user should know about a service that was accepted.
import { octetsText } from '../../../base/text.ts'
import { nextPins } from '../../../cluster/secrets/pins.ts'
import type { NodeFact } from '../../../cluster/services/facts.ts'
import { dependsOnSlots } from '../../../cluster/services/placement/scaling.ts'
import { leftBehindWarnings, removedSlotWarnings,
  sharedWriterWarnings } from '../../../cluster/services/placement/volume-users.ts'
import { placementRecords } from '../../../cluster/services/rollout/changes.ts'
import { existingRow } from '../../../cluster/services/removals.ts'
import { isChecked, serviceIdOf, type ServiceSpec } from '../../../cluster/services/rows.ts'
import { hasGaps, isLive, wantedSlots } from '../../../cluster/services/slots.ts'
import { hasSameTasks } from '../../../cluster/services/spec/effect.ts'
import { fits } from '../../../cluster/services/spec/constraints.ts'
import { givenHealth } from '../../../cluster/services/spec/given-health.ts'
import { labelWarnings } from '../../../cluster/services/spec/labels.ts'
import { mountWarnings } from '../../../cluster/services/spec/mount-warnings.ts'
import { publishedAddressWarnings } from '../../../cluster/services/spec/published-addresses.ts'
import { floatingConflicts, unservedAddresses } from '../../network/ingress/host-ports.ts'
import { hostGatewayWarnings } from '../../runtime/tasks/host-gateway.ts'
import { nodeFacts } from '../../store/records/facts.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { closedPortWarnings, nameServerWarnings } from '../policies/show.ts'
import { lostAddressWarnings } from './client-addresses.ts'
import { nearestWarnings } from './nearest-warnings.ts'
import type { NamedService } from './show.ts'

export function warningsOf(records: ClusterRecords, spec: ServiceSpec, before?: ServiceSpec): string[] {
  return [
    ...lackOfRoom(spec, nodeFacts(records)),
    ...labelWarnings('service', { ...spec.task, labels: spec.labels }),
    ...publishedAddressWarnings(spec.labels, spec.task.hostNetwork === true),
    ...unservedAddresses(records, spec.ports),
    ...floatingConflicts(records, spec.ports),
    ...lostAddressWarnings(spec, before, records.networks),
    ...hostGatewayWarnings(spec, records.networks),
    ...mountWarnings(spec.task.mounts),
    ...hostNetworkWarnings(spec),
    ...nearestWarnings(spec, records.facts.nodes),
    ...closedPortWarnings(records, spec),
    ...nameServerWarnings(records, spec),
    ...newTaskWarnings(spec, before),
  ]
}

function newTaskWarnings({ name, task }: ServiceSpec, before: ServiceSpec | undefined): string[] {
  if (before === undefined || task.job !== undefined || !hasSameTasks(task, before.task)) return []
  if (task.openStdin === before.task.openStdin && String(task.envUnset) === String(before.task.envUnset)) return []
  return [`the change to stdin or to unset variables of service "${name}" applies only to new tasks; to replace the `
    + `running ones, run \`tapmesh service update --force ${name}\``]
}

/** What a specification that is not written yet means for the slots of its service and their data. */
export function volumeWarnings({ contents, facts }: ClusterRecords, spec: ServiceSpec, wallMs: number): string[] {
  const id = serviceIdOf(spec.name)
  const version = { spec, pins: nextPins(spec.task, existingRow(facts.rows, id), contents) }
  const next = { id, spec, version: 0, generation: 0, ...placementRecords(facts, id, version, wallMs) }
  const gaps = !spec.replicas || !hasGaps(next.slots) || !dependsOnSlots(version) ? []
    : [
      `warning: service ${spec.name} depends on its slot numbers, but they are not 1 to ${spec.replicas}, because it was `
      + `scaled down earlier; to close the gaps, scale it to ${wantedSlots(next, []).at(-1)} and back`,
    ]
  return [...leftBehindWarnings(facts, next), ...removedSlotWarnings(facts, next), ...sharedWriterWarnings(facts, next),
    ...gaps]
}

/** The nodes that are down, and that a new global service is for. */
export function deferredStarts(records: ClusterRecords, { mode, name, task }: ServiceSpec): string[] {
  if (mode === 'replicated') return []
  const away = nodeFacts(records).filter(node => !node.isAlive && node.availability === 'active' && fits(task, node))
  return away.map(node => node.name).sort()
    .map(node => `${node} is down: its ${name} task will start when the node returns`)
}

/** The nodes that are down, and have tasks that a change of the service does not reach. */
export function deferredChanges({ facts, nodes }: ClusterRecords, { id, name }: NamedService): string[] {
  const away = [...facts.tasksOf(id).values()].filter(task => task.isHidden && isLive(task))
  return [...Map.groupBy(away, task => task.node)].map(([node, tasks]) => {
    const names = tasks.map(({ slot }) => `${name}.${slot}`).sort().join(', ')
    return `${nodes.get(node)?.name ?? node} is down: its tasks of ${name} (${names}) will be reconciled when the node `
      + 'returns'
  })
}

/**
 * Health options that would change the check of an image that has none. Docker accepts them, so they are no error.
 * @param lacksCheck whether the image of the service is known to have no health check
 */
export async function unusedHealth({ task }: ServiceSpec, lacksCheck: () => Promise<boolean>): Promise<string[]> {
  const { health, imageName, noHealthcheck } = task
  if (imageName === undefined || health === undefined || isChecked(health)) return []
  // A start period also is the time that tasks without a check have to listen.
  if (Object.keys(givenHealth(health)).every(key => key === 'startPeriodMs')) return []
  if (noHealthcheck !== true && !await lacksCheck()) return []
  return [`the health options have no effect: image ${imageName} has no health check; add --health-cmd`]
}

/** The reservations that no suitable node could meet, even without other tasks. */
function lackOfRoom({ name, task }: ServiceSpec, nodes: readonly NodeFact[]): string[] {
  const fitting = nodes.filter(node => node.availability === 'active' && fits(task, node))
  const most = (of: 'memoryOctets' | 'nanoCpus') => Math.max(0, ...fitting.map(node => node.resources?.[of] ?? 0))
  const { reserveMemoryOctets: octets = 0, reserveNanoCpus: nanoCpus = 0 } = task.resources ?? {}
  const lacks = [
    ...octets > most('memoryOctets') ? [`${octetsText(octets)} of memory`] : [],
    ...nanoCpus > most('nanoCpus') ? [`${nanoCpus / 1e9} CPUs`] : [],
  ]
  return lacks.map(what => `no node has ${what} available: tasks of ${name} stay pending until one does`)
}

function hostNetworkWarnings({ ports, rollback, task, update }: ServiceSpec): string[] {
  const overlaps = task.hostNetwork === true && ports.length > 0
    && [update, rollback].some(({ order }) => order === 'start-first')
  return !overlaps ? [] : ['with the order start-first, a new task on the host network starts while the old one still '
    + 'listens on its ports; use stop-first unless the program sets SO_REUSEPORT']
}
