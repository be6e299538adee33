// What this node does for the services: it claims slots that fall to it, has tasks started when
// they have their addresses, stops those that are not wanted, and keeps a row of each. A machine
// without clock, chance and processes: step() takes what is known and answers what is to be done.
import { oncePer } from '../../base/memo.ts'
import { isHeld } from '../leases/allocator.ts'
import { claimRow, SLOT_TAKEN } from './claims.ts'
import { meetsAll } from './constraints.ts'
import { Decider, type PlanOf, type Plans, type SlotPlan, slotIndex } from './decide.ts'
import { mayStop } from './disruption.ts'
import { type DrainCounters, Drains } from './drains.ts'
import type { NodeFact, ServiceFact } from './facts.ts'
import { Majority } from './majority.ts'
import type {
  LocalEvent, Now, Orders, RestoredTask, ServiceFacts, StartOrder,
} from './orders.ts'
import type { OwnTask } from './own-task.ts'
import { OwnTasks } from './own-tasks.ts'
import { TombstoneSweeper } from './removals.ts'
import { RolloutDriver } from './rollout.ts'
import { leaseKey, previousKey } from './rows.ts'
import { isMoving, leaseSlot, policyIn, replaceOrder } from './slots.ts'
import { isCurrent, isOutdated, listensBefore, templateOf } from './templates.ts'
import { APART_LOOK_MS, Terms } from './terms.ts'
import { Vacancies, VANISHED_MS } from './vacancies.ts'

/** Between a claim and the start: another claim that is under way is heard of within this time. */
const SETTLE_MS = 100
/** An address that has not been given by then is told as missing. It is waited for all the same. */
const LEASE_WAIT_MS = 5000
/** A node that has just started hears first what the others have; after this it goes on alone. */
const START_PATIENCE_MS = 5000
/** A slot that its node does not take by then is taken by any other. */
const OTHERS_WAIT_MS = 10_000
/** For so long a task on a drained node waits for one that is to take over: older versions start none. */
export const SUCCESSOR_WAIT_MS = OTHERS_WAIT_MS + 5000
/** And so long, beside its start period, until that one is in service. */
export const MOVE_MS = 120_000
/** How often it looks whether it has heard that. */
const CAUGHT_UP_LOOK_MS = 100

type OrchestratorOptions = Readonly<{
  node: string
  /** 25 digits */
  makeId: () => string
  restored: readonly RestoredTask[]
  drainCounters: DrainCounters
}>

export class Orchestrator {
  readonly #node: string
  readonly #makeId: () => string
  readonly #beganMs: number
  readonly #own: OwnTasks
  readonly #drains: Drains
  readonly #decider = new Decider()
  readonly #driver: RolloutDriver
  readonly #sweeper: TombstoneSweeper
  readonly #vacancies = new Vacancies()
  readonly #terms: Terms
  #isCaughtUp = false
  #now: Now
  #wakeAtMs = Infinity
  /** When the task that got its addresses last was claimed, and when it got them. Of many they come bit by bit. */
  #served = { sinceMs: -1, atMs: 0 }

  constructor(options: OrchestratorOptions, now: Now) {
    this.#node = options.node
    this.#makeId = options.makeId
    this.#beganMs = now.nowMs
    this.#now = now
    this.#driver = new RolloutDriver(options.node)
    this.#sweeper = new TombstoneSweeper(options.node)
    this.#terms = new Terms(options.node)
    this.#own = new OwnTasks(options.node, options.restored, now)
    this.#drains = new Drains(options.node, this.#own, options.drainCounters)
  }

  /**
   * Another node has said something about tasks that are about to stop. Answers whether to step.
   * @param from its id; null when nobody is known where the message came from
   */
  hear(nowMs: number, from: string | null, octets: Uint8Array): boolean {
    return this.#drains.hear(nowMs, from, octets)
  }

  /** Whether a task of this node has not ended, and was not taken back before it began. */
  isLive(task: string): boolean {
    return this.#own.get(task)?.isLive === true
  }

  /** Whether a standby task may start. */
  isReleased(task: string): boolean {
    return this.#own.get(task)?.isReleased === true
  }

  /** @param events in the order in which they happened */
  step(now: Now, facts: ServiceFacts, events: readonly LocalEvent[]): Orders {
    this.#now = now
    this.#wakeAtMs = Infinity
    this.#isCaughtUp ||= facts.isCaughtUp
    for (const event of events) this.#own.hear(event, now)
    const others = facts.tasks.filter(task => task.node !== this.#node)
    // Of its own tasks the machine knows more than their rows say.
    const plans = this.#decider.decide({ ...facts, tasks: [...others, ...this.#own.facts()] })
    const planOf = slotIndex(plans)
    this.#vacancies.follow(now.nowMs, plans)
    const self = facts.nodes.find(node => node.id === this.#node)
    const majority = new Majority(facts.nodes, this.#node, now.nowMs)
    this.#judge(facts, plans, planOf, majority, self)
    if (self !== undefined) this.#claim(majority, plans)
    if (this.#isCaughtUp) {
      this.#terms.step(this.#own, planOf, majority, now.nowMs, atMs => this.#wake(atMs))
    } else this.#wake(now.nowMs + APART_LOOK_MS)
    const starts = self === undefined ? [] : this.#advance(facts, self)
    this.#release(planOf)
    const stops = this.#drains.takeStops(facts, now.nowMs, atMs => this.#wake(atMs))
    const words = this.#drains.takeWords(facts, now.nowMs, atMs => this.#wake(atMs))
    const forgets = this.#own.takeForgotten(planOf)
    const driven = this.#driver.step(now, facts, plans)
    const swept = this.#sweeper.step(now, facts)
    this.#wake(Math.min(driven.wakeAtMs, swept.wakeAtMs))
    return {
      writes: [...this.#own.writes(facts.tasks), ...driven.writes, ...swept.writes], words, starts,
      stops: [...stops.keys()],
      unheard: new Map([...stops].filter(([, nodes]) => nodes.length > 0)), forgets,
      isCalling: this.#terms.isCalling,
      wakeAtMs: this.#wakeAtMs,
    }
  }

  /** What was written last may have got nowhere. */
  doubt(): void {
    for (const own of this.#own) own.written = ''
  }

  #judge(facts: ServiceFacts, plans: Plans, planOf: PlanOf, majority: Majority,
    self: NodeFact | undefined): void {
    const { nowMs, wallMs } = this.#now
    for (const own of this.#own) {
      if (!own.isLive || own.row.desired === 'shutdown') continue
      const plan = planOf(own.row)
      if (plan === undefined) {
        own.leave(nowMs, wallMs, 'service was removed', true)
        continue
      }
      // It will be started with the spec as it is now.
      if (!own.isStarted && !isCurrent(own.row, plan.service)) {
        own.row.template = templateOf(plan.service)
        own.row.attempt = 0
      }
      // An update that was rolled back before it reached this task is none for it.
      if (isCurrent(own.row, plan.service)) own.row.generation = plan.service.generation
      const hasLost = plan.losers.some(task => task.id === own.id)
        && !(isCurrent(own.row, plan.service) && this.#terms.outbids(own, plan, majority, nowMs))
      const why = this.#whyNot(facts, plan, own, hasLost, self)
        ?? (isReplacedNow(facts, plan, plans.get(own.row.service)!, own) ? '' : null)
      if (why !== null) own.leave(nowMs, wallMs, why)
    }
  }

  /** Why this task is not to run any more; empty when that needs no words, null when it is. */
  #whyNot(facts: ServiceFacts, plan: SlotPlan, own: OwnTask, hasLost: boolean, self?: NodeFact,
  ): string | null {
    const { service, isWanted } = plan
    if (!isWanted) return ''
    const isDrained = self?.availability === 'drain'
    if (hasLost) {
      return isDrained || isOutdated(own.factOf(this.#node), service, facts.rollouts.get(service.id)) ? '' : SLOT_TAKEN
    }
    if (!isDrained) own.drainedMs = null
    else if (!this.#isAwaiting(plan, own)) return ''
    if (self === undefined || meetsAll(service.spec.task.constraints, self)) return null
    // New constraints reach a task through the rollout, like any other change. Its own apply at once.
    const started = [service, facts.rows.get(previousKey(service.id))].find(row => row && isCurrent(own.row, row))
    return started === undefined || meetsAll(started.spec.task.constraints, self) ? null
      : 'assigned node no longer meets constraints'
  }

  /** This node is drained: whether the task stays until another one is in service in its place. */
  #isAwaiting(plan: SlotPlan, own: OwnTask): boolean {
    const { service, successor } = plan
    if (!isMoving(service, own.factOf(this.#node), new Set([this.#node]))) return false
    if (plan.isVacant && plan.node === null) return false
    const { nowMs } = this.#now
    own.drainedMs ??= nowMs
    own.hasSuccessor ||= successor !== null
    const untilMs = own.drainedMs + (own.hasSuccessor ? MOVE_MS + (service.spec.health?.startPeriodMs ?? 0)
      : SUCCESSOR_WAIT_MS)
    if (untilMs <= nowMs) return false
    this.#wake(untilMs)
    return true
  }

  #claim(majority: Majority, plans: Plans): void {
    const { nowMs, wallMs } = this.#now
    const patientUntilMs = this.#isCaughtUp ? nowMs : this.#beganMs + START_PATIENCE_MS
    for (const plan of [...plans.values()].flat()) {
      const isOurs = plan.node === this.#node
      if (plan.delayMs === null || !(isOurs || plan.others.includes(this.#node))) continue
      const atMs = Math.max(patientUntilMs,
        this.#vacancies.freeAtMs(plan) + (isOurs ? 0 : OTHERS_WAIT_MS))
      if (atMs > nowMs) {
        this.#wake(this.#isCaughtUp ? atMs : Math.min(atMs, nowMs + CAUGHT_UP_LOOK_MS))
        continue
      }
      const row = claimRow(plan.service, plan, wallMs)
      this.#own.add(this.#makeId(), row, nowMs, majority.isAnyMissing)
    }
  }

  #advance(facts: ServiceFacts, self: NodeFact): StartOrder[] {
    const { nowMs, wallMs } = this.#now
    const isAlone = facts.nodes.every(node => node.id === this.#node || !node.isAlive)
    const starts: StartOrder[] = []
    const listensOf = oncePer((service: ServiceFact) => listensBefore(service, facts.tasks))
    for (const own of this.#own) {
      const { row } = own
      if (row.desired !== 'running' || own.isStarted || own.isHeldBack) continue
      const settledMs = own.sinceMs + (isAlone ? 0 : SETTLE_MS)
      if (settledMs > nowMs) {
        this.#wake(settledMs)
        continue
      }
      if (row.state === 'assigned') own.enter('preparing', wallMs)
      const service = facts.services.find(one => one.id === row.service)
      if (service === undefined || row.state !== 'preparing') continue
      const networks = this.#addresses(facts, service, own)
      if (networks === null) continue
      own.isStarted = true
      this.#served = { sinceMs: own.sinceMs, atMs: nowMs }
      // An image may have to be pulled first.
      const isStandby = row.standby !== undefined
      if (service.spec.image === undefined && !isStandby) own.enter('starting', wallMs)
      else row.error = ''
      starts.push({ task: own.id, service, slot: row.slot, node: self, networks, listens: listensOf(service),
        isStandby })
    }
    return starts
  }

  /** Releases the standby tasks that are ready and have their slots to themselves. */
  #release(planOf: PlanOf): void {
    const { nowMs, wallMs } = this.#now
    for (const own of this.#own) {
      if (own.row.standby !== 'ready' || own.row.state !== 'preparing' || own.isReleased) continue
      const plan = planOf(own.row)
      own.orphanedMs = plan?.lost.some(({ id }) => id === own.row.replaces) ? own.orphanedMs ?? nowMs : null
      if (plan?.holder?.id !== own.id || plan.leaving.length > 0 || own.isHeldBack) continue
      if (own.orphanedMs !== null && own.orphanedMs + VANISHED_MS > nowMs) {
        this.#wake(own.orphanedMs + VANISHED_MS)
        continue
      }
      own.isReleased = true
      own.enter('starting', wallMs)
    }
  }

  /** Null while one of them has not been given. */
  #addresses(facts: ServiceFacts, service: ServiceFact, own: OwnTask,
  ): StartOrder['networks'] | null {
    const slot = leaseSlot(own.row.slot, own.row.side)
    const networks: { network: string; address: string }[] = []
    for (const { id: network } of service.spec.task.networks) {
      const known = facts.networks.get(network)
      const key = leaseKey(network, { kind: 'slot', service: service.id, slot })
      const lease = facts.leases.get(key)
      const address = isHeld(lease) ? lease.address : undefined
      if (known !== undefined && address !== undefined) {
        networks.push({ network, address })
        continue
      }
      const lateMs = (own.sinceMs === this.#served.sinceMs ? this.#served.atMs : own.sinceMs) + LEASE_WAIT_MS
      if (lateMs > this.#now.nowMs) this.#wake(lateMs)
      else {
        own.row.error = known === undefined ? `network ${network} not found`
          : facts.lackOf?.(network, key)
            ?? `waiting for an IP address on network ${known.name}`
      }
      return null
    }
    return networks
  }

  #wake(atMs: number): void {
    this.#wakeAtMs = Math.min(this.#wakeAtMs, atMs)
  }
}

/** Whether a task stops now because a stop-first rollout replaces it. @param slots all of its service */
function isReplacedNow({ rollouts }: ServiceFacts, plan: SlotPlan, slots: readonly SlotPlan[], own: OwnTask): boolean {
  const { handover, holder, service, slot, successor } = plan
  const rollout = rollouts.get(service.id)
  if (rollout === undefined || holder?.id !== own.id) return false
  if (handover === null) return replaceOrder(service, rollout, slot) === 'stop-first' && !isCurrent(holder, service)
  return successor?.standby === 'ready' && mayStop(plan, slots, policyIn(service.spec, rollout))
}
