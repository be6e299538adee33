// What this node does for the services: it claims slots that fall to it, has tasks started when
// they have their addresses, stops those that are not wanted, and keeps a row of each. A machine
// without clock, chance and processes: it watches the facts, and step() answers what is to be done.
// A step looks only at the slots, own tasks and services that a change or a deadline has marked.
import { Agenda } from '../../../base/agenda.ts'
import { compareText } from '../../../base/text.ts'
import type { Write } from '../../tables/events.ts'
import { claimRow, SLOT_TAKEN } from '../placement/claims.ts'
import { fits } from '../spec/constraints.ts'
import { isExclusive } from '../spec/node-loss.ts'
import { Decider } from '../placement/decide.ts'
import { mayStop } from '../rollout/disruption.ts'
import { type DrainCounters, Drains, isImmediate } from './drains.ts'
import { Evacuation } from './evacuation.ts'
import { changesManagers, type ClusterFacts, isRunning, type NodeFact } from '../facts.ts'
import { JobRecorder } from '../rollout/job-recorder.ts'
import { isJob } from '../jobs.ts'
import { Majority } from '../placement/majority.ts'
import { MajorityGate } from './majority-gate.ts'
import type { JudgePurpose, LocalEvent, Now, Orders, RestoredTask, StartOrder, Surroundings } from '../orders.ts'
import type { OwnTask } from './own-task.ts'
import { OwnTasks } from './own-tasks.ts'
import { decodePermit, PERMIT_MESSAGE } from './permit-message.ts'
import { Permits } from './permits.ts'
import { serviceOfKey, tombstoneKey, TombstoneSweeper } from '../removals.ts'
import { RESERVATION_MESSAGE } from './reservation-message.ts'
import { Reservations } from './reservations.ts'
import { RolloutDriver } from '../rollout/rollout.ts'
import { previousKey } from '../rows.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { compareSlots, policyIn, replaceOrder } from '../slots.ts'
import { SharedWriters, suspendedWriters } from './shared-writers.ts'
import { Starts } from './starts.ts'
import { type Step, TaskAgenda } from './step.ts'
import { Takeovers } from './takeovers.ts'
import { isCurrent, isOutdated } from '../templates.ts'
import { APART_LOOK_MS, Terms } from './terms.ts'
import { slotKey } from '../placement/vacancies.ts'

/** How often a node checks whether it may judge slots, or hears a majority. */
const CAUGHT_UP_LOOK_MS = 100
/** How often a node that accepts no tasks checks whether it does again. */
const ACCEPT_POLL_MS = 500
/** How often a task that waits for a floating address to move checks whether it has. */
const STOP_POLL_MS = 100

type OrchestratorOptions = Readonly<{
  node: string
  /** 25 digits */
  makeId: () => string
  facts: ClusterFacts
  restored: readonly RestoredTask[]
  drainCounters: DrainCounters
}>

export class Orchestrator {
  readonly #node: string
  readonly #makeId: () => string
  readonly #facts: ClusterFacts
  readonly #beganMs: number
  readonly #own: OwnTasks
  readonly #drains: Drains
  readonly #driver: RolloutDriver
  readonly #sweeper: TombstoneSweeper
  readonly #recorder: JobRecorder
  readonly #takeovers: Takeovers
  readonly #terms = new Terms()
  /** By slotKey(), by the ids of own tasks, and by service id. */
  readonly #due = { slots: new Agenda(), tasks: new TaskAgenda(), services: new Agenda() }
  readonly #permits: Permits
  readonly #writers: SharedWriters
  readonly #reservations: Reservations
  readonly #gate: MajorityGate
  readonly #starts: Starts
  readonly #evacuation = new Evacuation(this.#due.tasks)
  #decider = new Decider()
  #unwatch: (() => void)[] = []
  #mayJudge = false
  #hasNodeChanged = false

  constructor(options: OrchestratorOptions, now: Now) {
    this.#node = options.node
    this.#makeId = options.makeId
    this.#facts = options.facts
    this.#beganMs = now.nowMs
    this.#driver = new RolloutDriver(options.node)
    this.#sweeper = new TombstoneSweeper(options.node)
    this.#recorder = new JobRecorder(options.node)
    this.#own = new OwnTasks(options.node, options.restored, now)
    for (const own of this.#own) this.#terms.add(own, true)
    this.#permits = new Permits(options.node, this.#own, this.#due.tasks)
    this.#writers = new SharedWriters(options.node, this.#own, this.#due.tasks)
    this.#gate = new MajorityGate(options.node, this.#due.tasks)
    this.#takeovers = new Takeovers(options.node)
    this.#reservations = new Reservations(options.node, this.#due.tasks)
    this.#starts = new Starts(this.#due.tasks, this.#terms, this.#permits, this.#gate, this.#reservations, this.#writers)
    this.#drains = new Drains(options.node, this.#own, options.drainCounters, id => this.#due.tasks.mark(id))
    this.recompute()
  }

  /**
   * Another node has said something about tasks that are about to stop or start. Answers whether to step.
   * @param from its id; null when nobody is known where the message came from
   */
  hear(nowMs: number, from: string | null, octets: Uint8Array): boolean {
    if (octets[0] === RESERVATION_MESSAGE) return this.#reservations.hear(from, octets)
    if (octets[0] !== PERMIT_MESSAGE) return this.#drains.hear(nowMs, from, octets)
    const message = decodePermit(octets)
    if (message === null || message.from !== from) return false
    return ['stop', 'stopped'].includes(message.kind) ? this.#writers.hear(message) : this.#permits.hear(message)
  }

  /** Whether a task of this node has not ended, and was not taken back before it began. */
  isLive(task: string): boolean {
    return this.#own.get(task)?.isLive === true
  }

  /** Whether a task that has no process yet may get one. */
  maySpawn(task: string): boolean {
    return this.isLive(task) && this.#own.get(task)!.row.desired === 'running'
  }

  /** Whether a task has been kept as history of a service that was scaled to 0. */
  isRetired(task: string): boolean {
    return this.#own.get(task)?.isRetired === true
  }

  /** Whether a standby task may start. */
  isReleased(task: string): boolean {
    const own = this.#own.get(task)
    return own?.isLive === true && ['starting', 'running', 'draining'].includes(own.row.state)
  }

  /** Discards what was derived from the facts, so that the next step looks at everything. */
  recompute(): void {
    const { slots, services, tasks } = this.#due
    const facts = this.#facts
    const decider = this.#decider = new Decider()
    for (const unwatch of this.#unwatch) unwatch()
    for (const key of this.#takeovers.keys()) slots.mark(key)
    for (const id of this.#driver.driven) services.mark(id)
    this.#hasNodeChanged = true
    this.#unwatch = [
      facts.nodes.watch((id, after, before) => {
        decider.setNode(id, after)
        this.#hasNodeChanged = true
        if (!changesManagers(after, before)) return
        for (const key of facts.rows.keys()) services.mark(serviceOfKey(key))
      }),
      facts.settings.watch(() => decider.setOnPartition(facts.onPartition)),
      facts.rows.watch(key => services.mark(serviceOfKey(key))),
      facts.services.watch((id, after) => {
        decider.setService(id, after)
        services.mark(id)
      }),
      facts.rollouts.watch((id, after) => {
        decider.setRollout(id, after)
        services.mark(id)
      }),
      facts.tasks.watch((_, after, before) => {
        const { id, node, service } = (after ?? before)!
        services.mark(service)
        this.#reservations.follow((after ?? before)!)
        // Of its own tasks the machine knows more than their rows say.
        if (node === this.#node) return tasks.mark(id)
        decider.setTask(after, before)
        this.#drains.follow(after, before)
      }),
      this.#own.facts.watch((_, after, before) => decider.setTask(after, before)),
      facts.volumes.watch((key, after, before) => {
        decider.setVolume(key, after)
        if (after !== undefined || before?.node !== this.#node) return
        // The rows of its other volumes still hold the slot.
        for (const own of Object.keys(before.uses).flatMap(slot => this.#own.inSlot(slot))) {
          own.noteVolumeRemoval()
          tasks.mark(own.id)
        }
      }),
      facts.leases.watch(key => tasks.markWaiters(key)),
      facts.networks.watch(id => tasks.markWaiters(id)),
      facts.policyStamps.watch(id => tasks.markWaiters(id)),
    ]
  }

  /** The last step has failed, or what it wrote may have got nowhere. */
  doubt(): void {
    this.#own.doubt()
    this.recompute()
  }

  /** @param events in the order in which they happened */
  step(now: Now, surroundings: Surroundings, events: readonly LocalEvent[]): Orders {
    const { nowMs } = now
    const facts = this.#facts
    const step: Step = { ...surroundings, now, facts, decider: this.#decider, self: facts.nodes.get(this.#node),
      majority: new Majority(this.#nodesAsHeard(surroundings), this.#node, nowMs) }
    for (const event of events) {
      this.#own.get(event.task)?.apply(event, now)
      this.#own.publish(event.task)
      this.#due.tasks.mark(event.task)
    }
    const { services, slots } = this.#takeChanges(step)
    this.#permits.answer(step)
    this.#writers.answer(step)
    this.#reservations.begin(step)
    this.#gate.begin(step)
    this.#evacuation.begin(step, this.#own)
    const ids = this.#due.tasks.take(nowMs)
    const tasks = [...ids].flatMap(id => this.#own.get(id) ?? []).sort((a, b) => a.serial - b.serial)
    for (const own of tasks) this.#judge(step, own)
    const termIds = this.#mayJudge ? this.#terms.begin(step.majority, facts.awayCount > 0, nowMs) : []
    for (const id of [...termIds, ...this.#claim(step, slots)]) ids.add(id)
    // Before own tasks are published: the placement does not count a changed slot until the next step.
    const managed = [...services].sort().flatMap(id => this.#manage(step, id))
    const orders = this.#advanceAll(step, ids)
    let wakeAtMs = nowMs + (this.#mayJudge ? this.#terms.lookInMs : APART_LOOK_MS)
    wakeAtMs = Math.min(wakeAtMs, this.#reservations.wakeAtMs(nowMs))
    const words = this.#drains.takeWords(step.isFollowed, nowMs, atMs => { wakeAtMs = Math.min(wakeAtMs, atMs) })
    words.push(...this.#permits.takeWords(step), ...this.#writers.takeWords(), ...this.#reservations.takeWords())
    return { ...orders, writes: [...orders.writes, ...managed], words,
      calls: [...new Set([...this.#terms.rollCall.take(nowMs), ...this.#gate.rollCall.take(nowMs)])],
      wakeAtMs: Math.min(wakeAtMs, ...Object.values(this.#due).map(agenda => agenda.nextMs)) }
  }

  *#nodesAsHeard(surroundings: Surroundings): Iterable<NodeFact> {
    for (const node of this.#facts.nodes.values()) {
      const contact = node.id === this.#node ? null : surroundings.contact(node.id)
      yield contact === null ? node : { ...node, contact }
    }
  }

  /** Updates the plans, and marks the own tasks that are affected. Returns the services and the slots to look at. */
  #takeChanges(step: Step): { services: Set<string>; slots: SlotPlan[] } {
    const { mayJudge, now: { nowMs } } = step
    const due = this.#due
    if (this.#hasNodeChanged || (mayJudge && !this.#mayJudge)) {
      for (const own of this.#own) due.tasks.mark(own.id)
      for (const id of this.#driver.driven) due.services.mark(id)
    }
    this.#hasNodeChanged = false
    this.#mayJudge = mayJudge
    for (const { group, slot, tasks } of this.#decider.update()) {
      due.slots.mark(slotKey(group.id, slot))
      due.services.mark(group.id)
      for (const task of tasks) if (task.node === this.#node) due.tasks.mark(task.id)
    }
    const slots = [...due.slots.take(nowMs)].flatMap(key => {
      const service = serviceOfKey(key)
      const plan = this.#decider.planOf({ service, slot: key.slice(service.length + 1) })
      this.#takeovers.follow(step, key, plan)
      return plan ?? []
    })
    const services = due.services.take(nowMs)
    for (const id of services) due.tasks.markWaiters(id)
    return { services, slots }
  }

  /** What one of the managers does for a service. */
  #manage(step: Step, id: string): Write[] {
    const wake = (atMs: number): void => this.#due.services.markAt(id, atMs)
    const writes = [...this.#driver.step(id, step, wake), ...this.#recorder.step(id, step),
      ...this.#sweeper.step(id, step.now, step.facts, wake)]
    if (writes.length > 0) this.#due.services.mark(id)
    return writes
  }

  /** Makes a task leave if it is not to run any more. */
  #judge(step: Step, own: OwnTask): void {
    const { now } = step
    this.#due.tasks.awaited.delete(own.id)
    const plan = this.#decider.planOf(own.row)
    if (plan !== undefined) own.followId(plan.service)
    if (plan !== undefined && !isExclusive(plan.service)) own.setOwnsSlot(false)
    // A restore brings back the ownership of a slot that has moved since.
    if (!own.isLive && plan?.holder?.ownsSlot && plan.holder.node !== this.#node) own.setOwnsSlot(false)
    if (!own.isLive || own.row.desired === 'shutdown') return
    if (plan === undefined) return own.apply({ type: 'dismissed', error: 'service was removed', isAtOnce: true }, now)
    if (step.self?.isRestarting === true && ['assigned', 'preparing'].includes(own.row.state)) {
      return own.apply({ type: 'dismissed', error: 'node restarted before the task started' }, now)
    }
    own.followSpec(plan.service)
    const hasLost = plan.losers.some(task => task.id === own.id)
      && !(isCurrent(own.row, plan.service) && this.#terms.outbids(own, plan, step.majority, now.nowMs))
    const why = this.#whyNot(step, plan, own, hasLost) ?? (this.#isReplacedNow(plan, own) ? '' : null)
    if (why === null) return
    // A draining task gets no new connections, so the wait comes first. A task that has lost its slot to a duplicate never waits.
    const mustWait = own.state.phase === 'running' && why !== SLOT_TAKEN && step.mayStop?.(own.id, own.row.service) === false
    if (mustWait) this.#due.tasks.markAt(own.id, now.nowMs + STOP_POLL_MS)
    else own.apply({ type: 'dismissed', error: why }, now)
  }

  /** Why this task is not to run any more; empty when that needs no words, null when it is. */
  #whyNot(step: Step, plan: SlotPlan, own: OwnTask, hasLost: boolean): string | null {
    const { facts, self } = step
    const { service, isWanted } = plan
    if (!isWanted) return ''
    const isDrained = self?.availability === 'drain'
    if (hasLost) return isDrained || isOutdated(own.fact, service, facts.rollouts.get(service.id)) ? '' : SLOT_TAKEN
    const informedMs = this.#judgesFromMs(step, 'judge slots')
    const whyKept = isDrained ? this.#evacuation.whyKept(step, plan, own, informedMs) : ''
    if (whyKept === null) return ''
    if (own.state.phase === 'running') own.apply({ type: 'delayed', error: whyKept }, step.now)
    if (self === undefined || fits(service.spec.task, self)) return null
    // New constraints reach a task through the rollout, like any other change. Its own apply at once.
    this.#due.tasks.awaited.set(own.id, service.id)
    const started = [service, facts.rows.get(previousKey(service.id))].find(row => row && isCurrent(own.row, row))
    return started === undefined || fits(started.spec.task, self) ? null
      : 'assigned node no longer meets constraints'
  }

  /** Whether a task stops now because a stop-first rollout replaces it. */
  #isReplacedNow(plan: SlotPlan, own: OwnTask): boolean {
    const { handover, holder, service, slot, successor } = plan
    const rollout = this.#facts.rollouts.get(service.id)
    if (rollout === undefined || holder?.id !== own.id || this.#facts.restarting.length > 0) return false
    if (handover === null) return replaceOrder(service, rollout, slot) === 'stop-first' && !isCurrent(holder, service)
    if (isExclusive(service) && successor !== null) {
      // The successor would wait for the node that is down, with the slot empty.
      if (this.#facts.awayCount > 0 && !(successor.node === own.node && own.row.ownsSlot)) return false
      // It was claimed without knowledge of this task, and cannot start beside it.
      if (successor.standby === undefined) return true
    }
    if (successor?.standby !== 'ready') return false
    this.#due.tasks.awaited.set(own.id, service.id)
    return mayStop(plan, this.#decider.slotsOf(service.id)!.ordered, policyIn(service.spec, rollout))
  }

  #judgesFromMs({ mayJudge, timeoutMsOf }: Step, purpose: JudgePurpose): number {
    return mayJudge ? -Infinity : this.#beganMs + (timeoutMsOf?.(purpose) ?? Infinity)
  }

  /** Returns the ids of the new tasks. */
  #claim(step: Step, plans: readonly SlotPlan[]): string[] {
    const { facts, majority, now: { nowMs, wallMs }, self } = step
    const waitsLong = ({ service }: SlotPlan): boolean => isJob(service) ? facts.nodes.size > 1
      : isExclusive(service) && [...facts.nodes.values()].some(node => node !== self && isRunning(node))
    const patientUntilMs = (plan: SlotPlan): number =>
      this.#judgesFromMs(step, waitsLong(plan) ? 'judge jobs and owned slots' : 'judge slots')
    const offered = plans.filter(plan => plan.node === this.#node || plan.others.includes(this.#node))
      .sort((a, b) => compareText(a.service.id, b.service.id) || compareSlots(a.slot, b.slot))
    // Another node takes the slot meanwhile, if one may.
    const acceptsAtMs = offered.length > 0 && step.acceptsTasks?.() === false ? nowMs + ACCEPT_POLL_MS : nowMs
    const claimed = (self === undefined ? [] : offered).flatMap(plan => {
      const atMs = Math.max(patientUntilMs(plan), acceptsAtMs, this.#takeovers.claimAtMs(step, plan, this.#gate.refusedMs))
      if (atMs > nowMs || step.mustNotClaim === true || !this.#gate.mayClaim(step, plan)) {
        const key = slotKey(plan.service.id, plan.slot)
        const isPolled = !this.#mayJudge || atMs <= nowMs
        if (isPolled) this.#due.slots.mark(key)
        if (isPolled) this.#due.slots.markAt(key, nowMs + CAUGHT_UP_LOOK_MS)
        if (atMs > nowMs) this.#due.slots.markAt(key, atMs)
        return []
      }
      const row = claimRow(plan.service, plan, wallMs)
      const standsBy = suspendedWriters(step, plan).length > 0
      const own = this.#own.add(this.#makeId(), standsBy ? { ...row, standby: 'preparing' } : row, nowMs)
      this.#reservations.add(step, own, plan)
      this.#gate.add(step, own, plan)
      this.#terms.add(own, majority.isAnyMissing)
      return [own]
    })
    this.#starts.add(claimed, nowMs)
    return claimed.map(({ id }) => id)
  }

  /** Takes own tasks as far as they can go. @param ids may include those of rows without a task */
  #advanceAll(step: Step, ids: ReadonlySet<string>): Omit<Orders, 'calls' | 'wakeAtMs' | 'words'> {
    const { facts, majority, now } = step
    const starts: StartOrder[] = []
    const stops = new Map<string, readonly string[]>()
    const forgets: string[] = []
    for (const own of [...ids].flatMap(id => this.#own.get(id) ?? []).sort((a, b) => a.serial - b.serial)) {
      const plan = this.#decider.planOf(own.row)
      if (this.#mayJudge) this.#terms.step(own, plan, majority, now.nowMs)
      const start = plan === undefined ? null : this.#starts.launch(step, own, plan)
      if (start !== null) starts.push(start)
      if (plan !== undefined) this.#starts.release(step, own, plan)
      // It may have started before the service got the option.
      if (plan !== undefined && own.state.phase === 'running') this.#permits.acquire(step, own, plan)
      const unheard = this.#stop(step, own, plan)
      if (unheard !== null) stops.set(own.id, unheard)
      // A node that was away for long fetches the services again, and must still know what it has completed.
      const mayReturn = own.row.isJob && plan === undefined && !this.#mayJudge
        && !facts.rows.has(tombstoneKey(own.row.service))
      if (!mayReturn && this.#own.forget(own, plan, now)) forgets.push(own.id)
      if (!own.isLive) this.#due.tasks.awaited.delete(own.id)
    }
    const surplus = [...this.#own.takeSurplusLogs(own => this.#decider.planOf(own.row), now),
      ...this.#own.takeSurplusHistory(facts.nodes.size)]
    forgets.push(...surplus)
    const writes = [...new Set([...ids, ...surplus])].flatMap(id => {
      this.#own.publish(id)
      const write = this.#reservations.holdsBack(id) ? null : this.#own.write(id, facts)
      if (write !== null) this.#due.tasks.mark(id) // to check that the row has changed
      return write ?? []
    })
    return { writes, starts, forgets, stops: [...stops.keys()],
      unheard: new Map([...stops].filter(([, nodes]) => nodes.length > 0)) }
  }

  /** If a draining task is to be stopped now: the names of the nodes that have not acknowledged that. Otherwise null. */
  #stop({ facts, isFollowed, now }: Step, own: OwnTask, plan: SlotPlan | undefined): string[] | null {
    const { state } = own
    if (state.phase !== 'draining') return null
    // A restarting node cannot learn that a task is draining, so the task serves until that node is back, unless its
    // slot waits for it to end.
    const isSpared = !isImmediate(state.stop) && state.illness === null && facts.restarting.length > 0
      && plan !== undefined && (!plan.isWanted || plan.holder?.state === 'running')
    own.apply({ type: 'spared', isSpared }, now)
    if (isSpared) return null
    const wake = (atMs: number): void => this.#due.tasks.markAt(own.id, atMs)
    const unheard = this.#drains.dueStop(own, { nodes: facts.nodes, isFollowed }, now.nowMs, wake)
    if (unheard !== null) own.apply({ type: 'signalled' }, now)
    return unheard
  }
}
