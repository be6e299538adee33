// How services and their tasks are shown: rows of the tables, joined at this moment.
import { parsePrefix } from '../../../base/ip.ts'
import { compareText } from '../../../base/text.ts'
import { ipv6CidrOf, type Subnets } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { restartingSlots } from '../../../cluster/services/crashes.ts'
import { withDigest } from '../../../cluster/services/spec/image-names.ts'
import { currentPlans } from '../../../cluster/services/placement/current-plans.ts'
import { deciderOf } from '../../../cluster/services/placement/decide.ts'
import { completedElsewhere, hasCompletedElsewhere } from '../../../cluster/services/placement/origins.ts'
import type { ClusterFacts, TaskFact } from '../../../cluster/services/facts.ts'
import { isJob, iterationOf, type Outcomes } from '../../../cluster/services/jobs.ts'
import { existingServices } from '../../../cluster/services/removals.ts'
import {
  leaseKey, previousKey, type RolloutRow, type ServiceRow, type ServiceSpec,
} from '../../../cluster/services/rows.ts'
import { basicTaskOf, shownSpec } from '../../../cluster/services/shown-spec.ts'
import type { ServiceSlots, SlotPlan } from '../../../cluster/services/placement/slot-plans.ts'
import {
  compareSlots, hasGaps, isLive, isWantedSlot, leaseSlot, slotNumbers, wantedSlots,
} from '../../../cluster/services/slots.ts'
import { isCurrent } from '../../../cluster/services/templates.ts'
import { nodeFacts } from '../../store/records/facts.ts'
import { lacksMajority, NEEDS_MAJORITY } from '../../store/records/majority.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { lostKey } from '../../store/records/shapes.ts'
import type { ServiceTaskView, ServiceUpdateView, ServiceView } from './views.ts'

const RESTORED = 'its node was restored, and starts no task until another node has sent the cluster state'

/** A service with the id that its row stands under. */
export type NamedService = ServiceRow & Readonly<{ id: string; name: string }>

/** All services by name, without their previous specs. */
export function namedServices(records: ClusterRecords): NamedService[] {
  return existingServices(records.services).map(([id, row]) => ({ ...row, id, name: row.spec.name }))
    .sort((a, b) => compareText(a.name, b.name))
}

export function serviceView(records: ClusterRecords, service: NamedService): ServiceView {
  const { id, name, spec, version, generation } = service
  const rollout = records.rollouts.get(id)
  const previous = records.services.get(previousKey(id))
  const tasks = tasksOf(records, id).filter(task => !task.isHidden && !records.absentTasks.has(task.id))
  const completed = new Set([...completedElsewhere(service),
    ...tasks.filter(task => task.state === 'complete').map(one => one.slot)])
  return {
    id, name, version, generation, spec: shownSpec(spec),
    createdAt: moment(service.createdAt),
    updatedAt: moment(service.updatedAt),
    previous: previous === undefined ? null : shownSpec(previous.spec),
    networks: spec.task.networks.filter(one => !isIngress(records, one.id)).map(({ id: network }) =>
      ({ id: network, name: records.networks.get(network)?.name ?? network })),
    vips: vipsOf(records, service),
    running: tasks.filter(task => task.state === 'running' && task.desired === 'running').length,
    wanted: wantedSlots(service, spec.mode === 'global' ? nodeFacts(records).filter(node => node.isAlive) : []).length,
    ...hasGaps(slotNumbers(service)) && { slots: wantedSlots(service, []).map(Number) },
    completed: completed.size,
    ...isJob(service) && jobStatus(records.facts, id),
    update: rollout === undefined || isJob(service) ? null : updateView(rollout),
    ...lostChangeOf(records, service),
  }
}

export function restartingOf(records: ClusterRecords, service: NamedService, wallMs: number,
): Pick<ServiceView, 'restarting'> {
  const { nodes } = records.facts
  const tasks = tasksOf(records, service.id).filter(({ slot }) => isWantedSlot(service, slot, nodes.get(slot)))
  const found = restartingSlots(service, tasks, wallMs)
  if (found.length === 0) return {}
  const slots = new Set(found.map(({ slot }) => slot))
  const { crashes } = found[0]!
  const { error, id, node, slot } = crashes[0]!
  return { restarting: {
    tasks: found.length,
    loops: found.filter(({ isLoop }) => isLoop).length,
    othersRunning: tasks.filter(task => !slots.has(task.slot) && task.state === 'running' && task.desired === 'running'
      && !task.isHidden && !records.absentTasks.has(task.id)).length,
    last: { id, name: `${service.name}.${slot}`, node: nodes.get(node)?.name ?? node, error },
    failures: crashes.length,
  } }
}

function lostChangeOf(records: ClusterRecords, { createdAt, id }: NamedService): Pick<ServiceView, 'lostChange'> {
  const lost = records.lostChanges.get(lostKey(id))
  if (lost?.createdAt !== createdAt) return {}
  const { at, fields, node, version, winner } = lost
  return { lostChange: { at: moment(at), fields, node, version, winner } }
}

/** Its tasks by slot, the newest of each first; a slot without a task waits. */
export function serviceTaskViews(records: ClusterRecords, service: NamedService): ServiceTaskView[] {
  const needsNode = (plan: SlotPlan): boolean => plan.isVacant && plan.delayMs !== null
  const alone = slotsAlone(records.facts, service.id).ordered
  const plans = alone.some(needsNode) ? currentPlans(records.facts, service.id) : alone
  const waiting = plans.filter(needsNode).map(plan => waitingView(service, plan))
    .map(task => task.error.includes('`tapmesh ') && lacksMajority(records)
      ? { ...task, error: `${task.error}; ${NEEDS_MAJORITY}` } : task)
  if (isJob(service)) {
    return [...jobTaskViews(records, service), ...waiting].map(task => ({ ...task, iteration: iterationOf(task) }))
      .sort((a, b) => (a.slot === b.slot ? b.generation - a.generation : 0) || bySlotAndAge(a, b))
  }
  // Of slots that are not wanted any more a row says where they were: nobody needs to see that.
  const unwanted = new Set(plans.filter(plan => !plan.isWanted).map(plan => plan.slot))
  const isHistory = (task: TaskFact): boolean =>
    service.spec.replicas === 0 && (task.state !== 'shutdown' || task.container !== null)
  const shown = tasksOf(records, service.id)
    .filter(task => isLive(task) || !unwanted.has(task.slot) || isHistory(task))
    .map(task => taskView(service, task, records))
  const completed = plans.filter(plan => plan.isWanted && hasCompletedElsewhere(service, plan.slot))
    .map((plan): ServiceTaskView => {
      const { node } = service.origins![plan.slot]!
      return { ...waitingView(service, plan), state: 'complete', desired: 'shutdown', error: '', exitCode: 0,
        node: node === undefined ? null : { id: node, name: records.facts.nodes.get(node)?.name ?? node } }
    })
  return [...shown, ...waiting, ...completed].sort(bySlotAndAge)
}

/** The tasks of a job, and an entry for each finished slot whose task was removed with its node. */
function jobTaskViews(records: ClusterRecords, service: NamedService): ServiceTaskView[] {
  const { outcomes, plans } = jobSlots(records.facts, service.id)
  // The generation of a task from a lost update, or from an earlier job of this name, must not pass for the current one.
  const tasks = tasksOf(records, service.id).flatMap(task => isCurrent(task, service) ? task
    : service.generation === 1 ? [] : { ...task, generation: Math.min(task.generation, service.generation - 1) })
  const withoutTask = plans.flatMap((plan): ServiceTaskView[] => {
    const state = outcomes.get(plan.slot)
    // Docker's client counts the nodes of a global job once, so it must also see those where an old task still stops.
    const isBlocked = service.spec.mode === 'global' && state === undefined && plan.holder === null && !plan.isVacant
    if (isBlocked) return [waitingView(service, plan)]
    const hasTask = plan.ended.some(task => isCurrent(task, service) && (state === 'failed' || task.state === state))
    return state === undefined || hasTask ? [] : [{ ...waitingView(service, plan), state, desired: 'shutdown',
      ...state === 'complete' ? { exitCode: 0 } : { error: 'task failed on a node that has been removed' } }]
  })
  return [...tasks.map(task => taskView(service, task, records)), ...withoutTask]
}

/** The slots that count, and the outcomes of those that have finished. */
function jobSlots(facts: ClusterFacts, id: string): { plans: SlotPlan[]; outcomes: Outcomes } {
  const service = facts.services.get(id)!
  const { job, ordered } = slotsAlone(facts, id)
  const { outcomes } = job!
  // A node counts for a global job if it has run it, or can run it now.
  const plans = ordered.filter(({ holder, isWanted, slot }) => service.spec.mode === 'replicated' ? isWanted
    : outcomes.has(slot) || (isWanted && (holder !== null || facts.nodes.get(slot)!.availability === 'active')))
  return { plans, outcomes }
}

/** `wanted` leaves out the slots that wait for their turn, so a job that proceeds normally lacks no task. */
function jobStatus(facts: ClusterFacts, id: string): Pick<ServiceView, 'completed' | 'job' | 'running' | 'wanted'> {
  const service = facts.services.get(id)!
  const { maxConcurrent = Infinity, startedAt } = service.spec.task.job!
  const { outcomes, plans } = jobSlots(facts, id)
  const { complete = [], failed = [], open = [] } = Object.groupBy(plans, ({ slot }) => outcomes.get(slot) ?? 'open')
  return {
    running: plans.filter(({ holder }) => holder?.state === 'running').length,
    wanted: complete.length + failed.length + Math.min(open.length, maxConcurrent),
    completed: complete.length,
    job: { iteration: iterationOf(service), startedAt: moment(startedAt), total: plans.length, failed: failed.length },
  }
}

/** The plans of a service as if it were the only one. Other services and nodes matter only to a slot that needs a node. */
export function slotsAlone({ nodes, nodesLacking, rollouts, services, tasksOf }: ClusterFacts, id: string): ServiceSlots {
  const [rollout, service, tasks] = [rollouts.get(id), services.get(id)!, [...tasksOf(id).values()]]
  const [older] = nodesLacking('standby').keys()
  const ids = service.spec.mode === 'global' ? nodes.keys()
    : new Set([...tasks.map(({ node }) => node), older ?? ''])
  return deciderOf({ nodes: [...ids].flatMap(node => nodes.get(node) ?? []),
    rollouts: new Map(rollout && [[id, rollout]]), services: [service], tasks }).slotsOf(id)!
}

function tasksOf(records: ClusterRecords, serviceId: string): TaskFact[] {
  return [...records.facts.tasksOf(serviceId).values()]
}

function taskView(service: NamedService, task: TaskFact, records: ClusterRecords): ServiceTaskView {
  const { id, slot, generation, state, error, exitCode, container, isHidden } = task
  const isActive = isLive(task) && !isHidden
  // A task of a generation that is no longer stored is shown with the current one.
  const previous = records.services.get(previousKey(service.id))
  const { spec } = generation !== service.generation && previous?.generation === generation ? previous : service
  return {
    id, slot, generation, state, error, exitCode, container,
    service: service.id,
    name: `${service.name}.${slot}`,
    node: { id: task.node, name: records.facts.nodes.get(task.node)?.name ?? task.node },
    ...commandIn(spec),
    // What a node that is down should do has been given to another one, and what has ended is over.
    desired: isActive ? task.desired : 'shutdown',
    createdAt: moment(task.createdAt),
    stateAt: moment(task.stateAt),
    ports: isActive ? service.spec.ports.filter(port => port.mode === 'host') : [],
    addresses: isActive ? addressesOf(service, task, records) : [],
    isAway: isHidden,
    flows: null,
    ...records.absentTasks.has(id) && { state: 'pending', error: RESTORED },
  }
}

/** Those that are given to its side of its slot. */
function addressesOf({ id, spec }: NamedService, { side, slot }: TaskFact, { leases, networks }: ClusterRecords,
): ServiceTaskView['addresses'] {
  return spec.task.networks.flatMap(({ id: network }) => {
    const lease = leases.get(leaseKey(network, { kind: 'slot', service: id, slot: leaseSlot(slot, side) }))
    const row = networks.get(network)
    if (lease === undefined || row === undefined) return []
    return [{ network: row.name, ...cidrsOf(row, lease.address) }]
  })
}

function waitingView(service: NamedService, plan: SlotPlan): ServiceTaskView {
  const { id, name, spec, generation, updatedAt } = service
  const since = moment(Math.max(updatedAt, ...plan.ended.map(task => task.stateAt)))
  return {
    id: '', service: id, slot: plan.slot, name: `${name}.${plan.slot}`, node: null, generation,
    ...commandIn(spec), desired: 'running', state: 'pending',
    error: plan.reason,
    exitCode: null, container: null, createdAt: since, stateAt: since, ports: [], addresses: [], isAway: false,
    flows: null,
  }
}

function commandIn({ task }: ServiceSpec): Pick<ServiceTaskView, 'command' | 'image'> {
  const { image: reference, imageName = '' } = task
  return { command: basicTaskOf(task).command,
    image: reference === undefined ? null : withDigest(imageName, { reference }) }
}

/** It comes with published ports: nobody has named it. */
function isIngress({ networks }: ClusterRecords, id: string): boolean {
  return networks.get(id)?.vni === VNI_INGRESS
}

/** Also the one on the ingress network. The oldest network comes first. */
function vipsOf({ leases, networks }: ClusterRecords, { id, spec }: NamedService): ServiceView['vips'] {
  const attached = spec.task.networks.flatMap(({ id: network }) => {
    const row = networks.get(network)
    const lease = leases.get(leaseKey(network, { kind: 'vip', service: id }))
    return row === undefined || lease === undefined ? [] : [{ network, row, lease }]
  })
  return attached.sort((a, b) => compareText(a.row.createdAt, b.row.createdAt))
    .map(({ lease, network, row }) => ({ network, ...cidrsOf(row, lease.address) }))
}

function cidrsOf(network: Subnets, address: string): { address: string; address6?: string } {
  const address6 = ipv6CidrOf(network, address)
  return { address: `${address}/${parsePrefix(network.subnet).length}`, ...address6 !== null && { address6 } }
}

function updateView(rollout: RolloutRow): ServiceUpdateView {
  const { generation, state, startedAt, finishedAt, message } = rollout
  return { generation, state, message, startedAt: moment(startedAt),
    finishedAt: finishedAt === null ? null : moment(finishedAt) }
}

function moment(wallMs: number): string {
  return new Date(wallMs).toISOString()
}

function bySlotAndAge(a: ServiceTaskView, b: ServiceTaskView): number {
  return compareSlots(a.slot, b.slot)
    || Number(b.state === 'pending') - Number(a.state === 'pending')
    || compareText(b.createdAt, a.createdAt) || compareText(b.id, a.id)
}
