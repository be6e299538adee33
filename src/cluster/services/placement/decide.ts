// What is to become of every slot of every service, as the rows are now: who has it, or on which
// node its next task is to be started, or why on none. It is asked by each node, and by whoever
// shows services; all of them get the same answer from the same rows.
import { compareText } from '../../../base/text.ts'
import { supports } from '../../features/level.ts'
import { BlockedServices } from './blocked.ts'
import { type Circumstances, compareAge, homeOf, settleSlot, type SlotState } from './claims.ts'
import type { NodeFact, PartitionRule, ServiceFact, TaskFact } from '../facts.ts'
import { JobSlots } from './job-slots.ts'
import { isJob } from '../jobs.ts'
import { waitForLostTask } from './lost-tasks.ts'
import { keeperOf, minorityReason, needsMajority } from './minority.ts'
import { hasCompletedElsewhere } from './origins.ts'
import { Placement } from './placement.ts'
import { COMPLETED, restartAfter } from './restarts.ts'
import type { RolloutRow } from '../rows.ts'
import { type NextTask, ServiceSlots, type Slot, type SlotPlan } from './slot-plans.ts'
import { compareSlots, isWantedSlot, scaledSlots, wantedSlots } from '../slots.ts'
import { isCurrent } from '../templates.ts'
import { hasBegun } from './volume-homes.ts'
import { VolumeMap } from './volume-map.ts'
import type { VolumeFact } from '../volume-rows.ts'

export type OrchestrationFacts = Readonly<{
  nodes: readonly NodeFact[]
  services: readonly ServiceFact[]
  /** By service id. */
  rollouts: ReadonlyMap<string, RolloutRow>
  /** Also those of nodes that are not here, and of services that are no more. */
  tasks: readonly TaskFact[]
  /** By volumeKey(). They matter only to slots that need a node. */
  volumes?: ReadonlyMap<string, VolumeFact>
  onPartition?: PartitionRule | undefined
}>

/** A Decider that has been given all these facts, and is up to date. */
export function deciderOf({ nodes, onPartition, rollouts, services, tasks, volumes }: OrchestrationFacts): Decider {
  const decider = new Decider()
  decider.setOnPartition(onPartition)
  for (const node of nodes) decider.setNode(node.id, node)
  for (const service of services) decider.setService(service.id, service)
  for (const [id, rollout] of rollouts) decider.setRollout(id, rollout)
  for (const task of tasks) decider.setTask(task, undefined)
  for (const [key, volume] of volumes ?? []) decider.setVolume(key, volume)
  decider.update()
  return decider
}

/** By service id in order, then slots in order. */
export function decide(facts: OrchestrationFacts): ReadonlyMap<string, readonly SlotPlan[]> {
  const decider = deciderOf(facts)
  return new Map(facts.services.map(({ id }) => id).sort().map(id => [id, decider.slotsOf(id)!.ordered]))
}

/**
 * Keeps the plans up to date as the facts change. Who has a slot depends only on its service and its tasks, so only
 * the slots that a change touches are settled again. Where a task goes depends on the load of all nodes and on the
 * tasks placed before it, so slots that have a node but no task yet are placed again, in the same order on every node.
 * A service for which no node was found is skipped until the result can differ: see blocked.ts.
 */
export class Decider {
  readonly #nodes = new Map<string, NodeFact>()
  readonly #blocked = new BlockedServices()
  readonly placement: Placement = new Placement(this.#nodes, node => this.volumeMap.volumesOn(node), this.#blocked)
  readonly volumeMap: VolumeMap = new VolumeMap(this.#nodes, this.placement, this.#blocked)
  readonly #drained = new Set<string>()
  /** Nodes that are here and do not know standby tasks. */
  readonly #older = new Set<string>()
  readonly #rollouts = new Map<string, RolloutRow>()
  readonly #groups = new Map<string, ServiceSlots>()
  readonly #globals = new Set<ServiceSlots>()
  /** Slots to be settled again. Until then their tasks are not counted in `placement`. */
  #dirty = new Set<Slot>()
  /** Jobs whose admitted slots may have changed. */
  readonly #jobs = new Set<ServiceSlots>()
  /** The services that have pending slots. */
  readonly #waiting = new Set<ServiceSlots>()
  /** Ids of those that are not blocked. */
  readonly #unblocked = new Set<string>()
  #haveNodesChanged = false
  /** minorityReason() at the last placement. */
  #lack: string | null = null
  #isPlaced = true
  #onPartition: PartitionRule | undefined

  /** Undefined if there is no such service. */
  slotsOf(service: string): ServiceSlots | undefined {
    const group = this.#groups.get(service)
    return group?.service === undefined ? undefined : group
  }

  planOf({ service, slot }: Pick<TaskFact, 'service' | 'slot'>): SlotPlan | undefined {
    return this.slotsOf(service)?.slots.get(slot)
  }

  /** Whether a node could take the slot of a task on a drained node. */
  canMove(plan: SlotPlan): boolean {
    const { placement } = this
    const place = () => stay(this, plan.service, plan, false) ?? spread(placement, plan.service, plan)
    return placement.tentatively(place).node !== null
  }

  setOnPartition(onPartition: PartitionRule | undefined): void {
    this.#onPartition = onPartition
    this.#isPlaced = false
  }

  setNode(id: string, node: NodeFact | undefined): void {
    const isDrained = node?.availability === 'drain'
    const isOlder = node?.isAlive === true && !supports(node, 'standby')
    const changesStandby = isOlder ? this.#older.size === 0 : this.#older.size === 1 && this.#older.has(id)
    if (changesStandby || isDrained !== this.#drained.has(id)) {
      for (const group of this.#groups.values()) {
        // Only a rollout has standby tasks, and only a service that starts new tasks first moves them.
        const isAffected = this.#rollouts.has(group.id) || group.service?.spec.update.order === 'start-first'
        if (isAffected) this.#touchAll(group, group.slots.keys())
      }
    }
    for (const group of this.#globals) this.#touch(group, id)
    include(this.#drained, id, isDrained)
    include(this.#older, id, isOlder)
    if (node === undefined) this.#nodes.delete(id)
    else this.#nodes.set(id, node)
    this.placement.nodesChanged()
    this.#haveNodesChanged = true
    this.#isPlaced = false
  }

  setService(id: string, service: ServiceFact | undefined): void {
    const group = this.#groupOf(id)
    const job = service !== undefined && isJob(service) ? new JobSlots(service, this.#rollouts.get(id)) : undefined
    const scaled = !job && service?.spreads === group.service?.spreads ? scaledSlots(service, group.service) : null
    this.#touchAll(group, scaled
      ?? [...group.slots.keys(), ...service === undefined ? [] : wantedSlots(service, this.#nodes.values())])
    group.service = service
    group.job = job
    this.#unblock(group)
    if (scaled === null) this.placement.setService(id, service)
    include(this.#globals, group, service?.spec.mode === 'global')
    this.#dropIfEmpty(group)
  }

  setRollout(id: string, rollout: RolloutRow | undefined): void {
    const group = this.#groups.get(id)
    for (const row of [this.#rollouts.get(id), rollout]) {
      if (row === undefined || group === undefined) continue
      // A rebalance that has paused lists its tasks without their slots.
      this.#touchAll(group, row.moving === undefined ? row.slots : group.slots.keys())
    }
    if (group?.job !== undefined) {
      this.#touchAll(group, group.job.setRollout(rollout))
      this.#jobs.add(group)
    }
    if (group !== undefined) this.#unblock(group)
    if (rollout === undefined) this.#rollouts.delete(id)
    else this.#rollouts.set(id, rollout)
  }

  setVolume(key: string, volume: VolumeFact | undefined): void {
    for (const id of this.volumeMap.setVolume(key, volume)) this.#unblock(this.#groups.get(id)!)
    this.#isPlaced = false
  }

  /** @param before the object that was last given for this task */
  setTask(after: TaskFact | undefined, before: TaskFact | undefined): void {
    if (before !== undefined) {
      const slot = this.#touch(this.#groupOf(before.service), before.slot)
      slot.tasks = slot.tasks.filter(task => task !== before)
    }
    if (after !== undefined) {
      const slot = this.#touch(this.#groupOf(after.service), after.slot)
      slot.tasks = [...slot.tasks, after].sort(compareAge)
    }
  }

  /** Brings the plans up to date. Returns the slots whose plan may have changed, or that no longer have one. */
  update(): ReadonlySet<Slot> {
    const changed = this.#settleDirty()
    for (const group of this.#jobs) this.#touchAll(group, group.job?.admit() ?? [])
    for (const slot of this.#settleDirty()) changed.add(slot)
    this.#jobs.clear()
    if (!this.#isPlaced && this.#waiting.size > 0) this.placement.tentatively(() => this.#place(changed))
    this.#isPlaced = true
    return changed
  }

  #settleDirty(): Set<Slot> {
    const dirty = this.#dirty
    this.#dirty = new Set()
    for (const slot of dirty) this.#settle(slot)
    return dirty
  }

  #groupOf(id: string): ServiceSlots {
    const group = this.#groups.get(id) ?? new ServiceSlots(id)
    this.#groups.set(id, group)
    return group
  }

  #dropIfEmpty(group: ServiceSlots): void {
    if (group.service === undefined && group.slots.size === 0) this.#groups.delete(group.id)
  }

  /** Must be called before anything that the slot depends on changes. */
  #touch(group: ServiceSlots, name: string): Slot {
    const slot = group.slots.get(name) ?? group.add(name)
    if (!this.#dirty.has(slot)) this.#count(slot, -1)
    this.#dirty.add(slot)
    return slot
  }

  #touchAll(group: ServiceSlots, names: Iterable<string>): void {
    for (const name of names) this.#touch(group, name)
  }

  #count({ group, handover, holder, successor, tasks }: Slot, by: -1 | 1): void {
    for (const task of tasks) {
      this.placement.countTask(task, group.service, by)
      group.countListener(task, by)
    }
    if (successor === null || this.#older.size > 0) return
    this.placement.recount(holder!, by === 1 ? -1 : 1, handover === 'standby')
  }

  #settle(slot: Slot): void {
    const { group, slot: name, tasks } = slot
    const { service } = group
    const node = this.#nodes.get(name)
    slot.isWanted = service !== undefined && isWantedSlot(service, name, node)
      && (service.spec.mode === 'replicated' || node!.isAlive)
    if (group.job !== undefined) {
      const isOpen = slot.isWanted && node?.availability !== 'pause'
      Object.assign(slot, NOTHING, group.job.settle(this.#circumstances(service!), name, tasks, isOpen))
      this.#jobs.add(group)
    } else {
      Object.assign(slot, NOTHING, service === undefined ? { holder: null, successor: null }
        : settleSlot(this.#circumstances(service), name, tasks))
      if (slot.isWanted && isVacant(slot)) {
        Object.assign(slot, { isVacant: true },
          hasCompletedElsewhere(service!, name) ? COMPLETED : restartAfter(service!, slot.ended[0]))
      }
    }
    this.#count(slot, 1)
    include(group.pending, slot, slot.isVacant && slot.delayMs !== null)
    this.#unblock(group)
    include(group.old, slot, slot.holder !== null && !isCurrent(slot.holder, service!))
    if (slot.isWanted || tasks.length > 0) return
    group.delete(name)
    this.#dropIfEmpty(group)
  }

  #unblock(group: ServiceSlots): void {
    const { id, pending } = group
    this.#isPlaced = false
    include(this.#waiting, group, pending.size > 0)
    this.#blocked.delete(id)
    include(this.#unblocked, id, pending.size > 0)
  }

  #place(changed: Set<Slot>): void {
    const blocked = this.#blocked
    const lack = needsMajority(this.#onPartition, this.#nodes)
      ? minorityReason(this.#nodes, this.volumeMap.volumesOn) : null
    if (this.#haveNodesChanged || lack !== this.#lack) for (const group of this.#waiting) this.#unblock(group)
    this.#haveNodesChanged = false
    this.#lack = lack
    const queued = new Set<string>()
    /** The next service is last. */
    const queue: string[] = []
    const enqueue = (ids: readonly string[]): void => {
      const { length } = queue
      for (const id of ids) {
        if (!queued.has(id)) queue.push(id)
        queued.add(id)
      }
      if (queue.length > length) queue.sort((a, b) => compareText(b, a))
    }
    enqueue([...this.#unblocked, ...blocked.takeSuspects()])
    while (queue.length > 0) {
      const id = queue.pop()!
      if (blocked.isBlocked(id)) continue
      const isBlocked = blocked.attempt(id, () => this.#placeService(this.#groups.get(id)!, changed))
      include(this.#unblocked, id, !isBlocked)
      // What it has taken or freed matters only to the services after it.
      if (!isBlocked) enqueue(blocked.takeSuspects().filter(other => compareText(other, id) > 0))
    }
  }

  #placeService(group: ServiceSlots, changed: Set<Slot>): void {
    const service = group.service!
    const slots = [...group.pending].sort((a, b) => compareSlots(a.slot, b.slot))
    const circumstances = this.#circumstances(service)
    // Those that stay where they were come first: new ones are spread around them.
    const staying = slots.map(slot => waitForLostTask(slot, this.#nodes, this.volumeMap.volumesOn)
      ?? (this.#lack === null ? nextPlace(this, circumstances, slot) : minorityPlace(this, slot, this.#lack)))
    let full: Place | undefined
    slots.forEach((slot, n) => {
      const place = staying[n] ?? full ?? spread(this.placement, service, slot)
      if (staying[n] === null && place.node === null && service.spec.mode === 'replicated') full = place
      if (slot.node !== place.node || slot.others !== place.others) changed.add(slot)
      Object.assign(slot, place)
    })
  }

  #circumstances(service: ServiceFact): Circumstances {
    return { service, rollout: this.#rollouts.get(service.id), drained: this.#drained,
      hasStandby: this.#older.size === 0 }
  }
}

function include<T>(set: Set<T>, member: T, isIncluded: boolean): void {
  if (isIncluded) set.add(member)
  else set.delete(member)
}

type Place = Pick<NextTask, 'node' | 'others' | 'reason'>

const NOTHING: NextTask = { isVacant: false, node: null, others: [], delayMs: 0, reason: '' }

/** Null when another node has to be found. */
function nextPlace(decider: Decider, { drained, hasStandby, rollout, service }: Circumstances, state: SlotState,
): Place | null {
  const { placement } = decider
  const { handover, holder } = state
  const wait = holder === null || drained.has(holder.node) ? null : placement.waitFor(holder.node)
  if (wait !== null) return { ...wait, others: NOTHING.others }
  if (holder === null || !hasStandby) return stay(decider, service, state, false)
  const mayMove = isCurrent(holder, service) ? rollout?.moving?.includes(holder.id) === true : service.spreads === true
  const moves = mayMove && placement.isCrowded(service, holder.node)
  placement.recount(holder, -1, handover === 'standby')
  const next = stay(decider, service, state, moves) ?? spread(placement, service, state)
  if (next.node === null) placement.recount(holder, 1, handover === 'standby')
  return next
}

/** Without a majority a slot stays on its node or waits, and then takes no room from the slots that stay. */
function minorityPlace(decider: Decider, plan: SlotPlan, reason: string): Place {
  const { placement } = decider
  const { handover, holder, service, slot } = plan
  const keeper = keeperOf(plan)
  const tied = placement.tentatively(() => decider.volumeMap.place(service, plan, false))
  if (tied?.node === null) return { ...tied, others: NOTHING.others }
  if (keeper === null || (tied !== null && tied.node !== keeper)) return { node: null, others: NOTHING.others, reason }
  if (holder !== null) placement.recount(holder, -1, handover === 'standby')
  const chosen = placement.choose(service, slot, new Set([keeper]))
  if (holder !== null && chosen.node === null) placement.recount(holder, 1, handover === 'standby')
  const isLacking = chosen.node === null && service.spec.mode === 'replicated'
  return { node: chosen.node, others: NOTHING.others, reason: isLacking ? reason : chosen.reason }
}

/** @param moves only a volume keeps the slot on its node */
function stay(decider: Decider, service: ServiceFact, state: SlotState, moves: boolean): Place | null {
  const { placement } = decider
  const tied = decider.volumeMap.place(service, state, moves)
  if (tied !== null) return { ...tied, others: NOTHING.others }
  const home = moves ? null : homeOf(service, state)
  // The data of such a slot may be in a bind mount, so a node that is slow or restarting keeps it.
  const isFromElsewhere = home !== null && state.holder === null && state.lost.length === 0
    && service.origins?.[state.slot] !== undefined && !state.ended.some(hasBegun)
  const wait = isFromElsewhere ? placement.waitFor(home) : null
  if (wait !== null) return { ...wait, others: NOTHING.others }
  const node = placement.stay(service, home)
  if (node === null) return null
  return { node, others: isFromElsewhere ? NOTHING.others : placement.othersFor(service, node), reason: '' }
}

function spread(placement: Placement, service: ServiceFact, { slot }: SlotState): Place {
  const chosen = placement.choose(service, slot)
  return { ...chosen, others: chosen.node === null ? NOTHING.others : placement.othersFor(service, chosen.node) }
}

function isVacant({ handover, holder, leaving, successor }: SlotState): boolean {
  return leaving.length === 0 && (holder === null || (handover !== null && successor === null))
}
