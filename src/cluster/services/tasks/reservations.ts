// Holds back a claim until the arbiter of its service has reserved the slot for it: see arbiter.ts. Meanwhile the task
// counts in this node's placement, but has no row. So a claim that loses costs the cluster nothing.
import type { TaskFact } from '../facts.ts'
import type { Word } from '../orders.ts'
import { SLOT_TAKEN } from '../placement/claims.ts'
import { keeperOf } from '../placement/minority.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { Arbiter, arbiterOf, rivalsOf } from './arbiter.ts'
import type { OwnTask } from './own-task.ts'
import { lagSince, type Moment, momentOf } from './patience.ts'
import { claimTimeOf, decodeReservation, encodeReservation, RESERVATION_SLOTS_MAX, type ReservationMessage,
  type SlotRequest } from './reservation-message.ts'
import type { Step, TaskAgenda } from './step.ts'

/** A node claims a slot without a reservation when the arbiter has not responded for so long. */
export const ARBITER_WAIT_MS = 2000
/** The same if it was heard after the first request. It is then probably busy: it handles the requests of all nodes. */
export const BUSY_ARBITER_WAIT_MS = 10_000
/** And when it has refused for so long, but no rival's row has arrived: then its own tables are probably outdated. */
export const REFUSED_MAX_MS = 60_000
/** The interval between two requests doubles, within these bounds. */
const RETRY_MIN_MS = 100
const RETRY_MAX_MS = 1000
/** Messages that wait for a step. Further ones are dropped, and the requests are repeated. */
const INBOX_MAX = 4096

type Wait = {
  readonly own: OwnTask
  /** As in SlotRequest, at the time of the claim. */
  readonly knownAt: number
  readonly since: Moment
  arbiter: string | null
  /** The first request to this arbiter. */
  firstRequestMs: number
  /** That request, or the last refusal. */
  silentSince: Moment
  requestAtMs: number
}

type Outgoing = Readonly<{ kind: ReservationMessage['kind']; to: string; service: string; request: SlotRequest }>

export class Reservations {
  readonly #node: string
  readonly #due: TaskAgenda
  readonly #arbiter = new Arbiter()
  /** By task id. */
  readonly #waits = new Map<string, Wait>()
  readonly #announcedMs = new WeakMap<OwnTask, number>()
  /** By service id, for one step. */
  readonly #arbiters = new Map<string, string | null>()
  readonly #inbox: Readonly<{ from: string; message: ReservationMessage }>[] = []
  readonly #outbox: Outgoing[] = []

  constructor(node: string, due: TaskAgenda) {
    this.#node = node
    this.#due = due
  }

  /** Returns whether to step. @param from the node at whose address the message originated */
  hear(from: string | null, bytes: Uint8Array): boolean {
    const message = decodeReservation(bytes)
    if (message === null || from === null || this.#inbox.length >= INBOX_MAX) return false
    this.#inbox.push({ from, message })
    return true
  }

  /** Must be called for each change of a task's row. */
  follow(task: TaskFact): void {
    this.#arbiter.follow(task)
  }

  /** Must be called when the plans are up to date, and before the step takes its tasks from the agenda. */
  begin(step: Step): void {
    this.#arbiters.clear()
    this.#arbiter.expire(step)
    for (const { own, knownAt } of this.#waits.values()) {
      if (own.isLive && rivalsOf(step.decider.planOf(own.row), this.#node, knownAt).length > 0) {
        own.apply({ type: 'dismissed', error: SLOT_TAKEN }, step.now)
        this.#due.mark(own.id)
      } else if (!own.isLive) this.#waits.delete(own.id)
    }
    for (const { from, message } of this.#inbox.splice(0)) this.#take(step, from, message)
    for (const wait of this.#waits.values()) if (wait.own.isLive) this.#advance(step, wait)
  }

  /** Must be called for each claim. @param plan of its slot before the claim */
  add(step: Step, own: OwnTask, plan: SlotPlan): void {
    // Other nodes take this node's own slot only if it is late.
    const isUncontested = keeperOf(plan) === this.#node && step.lag?.isLagging !== true
    if (isUncontested || plan.service.spec.mode === 'global') return
    const wait: Wait = {
      own,
      knownAt: knownAtOf(plan, own),
      since: momentOf(step),
      arbiter: null,
      firstRequestMs: step.now.nowMs,
      silentSince: momentOf(step),
      requestAtMs: -Infinity,
    }
    this.#waits.set(own.id, wait)
    this.#advance(step, wait)
  }

  /** Whether a task must have no row yet. */
  holdsBack(task: string): boolean {
    return this.#waits.get(task)?.own.isLive === true
  }

  /** When the other nodes were first sent the claim. */
  announcedMs(own: OwnTask): number {
    return this.#announcedMs.get(own) ?? own.sinceMs
  }

  /** When to step again. A task that ends without a row causes no other step, but frees its place. */
  wakeAtMs(nowMs: number): number {
    let atMs = Infinity
    for (const { own, requestAtMs } of this.#waits.values()) atMs = Math.min(atMs, own.isLive ? requestAtMs : nowMs)
    return atMs
  }

  takeWords(): Word[] {
    const words: Word[] = []
    const groups = Map.groupBy(this.#outbox.splice(0), ({ kind, service, to }) => `${kind} ${to} ${service}`)
    for (const all of groups.values()) {
      const { kind, service, to } = all[0]!
      for (let at = 0; at < all.length; at += RESERVATION_SLOTS_MAX) {
        const slots = all.slice(at, at + RESERVATION_SLOTS_MAX).map(({ request }) => request)
        words.push({ to, octets: encodeReservation({ kind, service, slots }) })
      }
    }
    return words
  }

  #take(step: Step, from: string, { kind, service, slots }: ReservationMessage): void {
    for (const request of slots) {
      if (kind === 'request') {
        const isGranted = this.#arbiter.grants(step, from, service, request)
        this.#outbox.push({ kind: isGranted ? 'grant' : 'refusal', to: from, service, request })
        continue
      }
      const wait = this.#waits.get(request.task)
      if (wait?.arbiter !== from || !wait.own.isLive) continue
      if (kind === 'grant') this.#announce(step, wait)
      else wait.silentSince = momentOf(step)
    }
  }

  #advance(step: Step, wait: Wait): void {
    const { nowMs } = step.now
    const { own } = wait
    const { service, slot } = own.row
    if (!this.#arbiters.has(service)) this.#arbiters.set(service, arbiterOf(service, step.facts))
    const arbiter = this.#arbiters.get(service) ?? null
    if (arbiter !== wait.arbiter) {
      Object.assign(wait, { arbiter, firstRequestMs: nowMs, silentSince: momentOf(step), requestAtMs: -Infinity })
    }
    const isOverdue = nowMs >= wait.since.atMs + REFUSED_MAX_MS + lagSince(wait.since, step)
    if (arbiter === null || isOverdue || (arbiter !== this.#node && isSilent(step, arbiter, wait))) {
      return this.#announce(step, wait)
    }
    if (nowMs < wait.requestAtMs) return
    wait.requestAtMs = nowMs + Math.min(Math.max(nowMs - own.sinceMs, RETRY_MIN_MS), RETRY_MAX_MS)
    const request = { slot, task: own.id, knownAt: knownAtOf(step.decider.planOf(own.row), own) }
    if (arbiter !== this.#node) this.#outbox.push({ kind: 'request', to: arbiter, service, request })
    else if (this.#arbiter.grants(step, arbiter, service, request)) this.#announce(step, wait)
  }

  #announce({ now }: Step, { own }: Wait): void {
    this.#waits.delete(own.id)
    this.#announcedMs.set(own, now.nowMs)
    this.#due.mark(own.id)
  }
}

/** Whether to go on without the arbiter. One that has been out of contact for the whole time gets no further wait. */
function isSilent(step: Step, arbiter: string, { firstRequestMs, silentSince: since }: Wait): boolean {
  const contact = step.contact(arbiter)
  if (contact === null) return true
  const nowMs = step.now.nowMs - lagSince(since, step)
  if (contact.heardMs > firstRequestMs) return nowMs >= since.atMs + BUSY_ARBITER_WAIT_MS
  const isAbsent = contact.isDoubtful && step.lag?.isLagging !== true
  const sinceMs = isAbsent ? Math.min(contact.heardMs, since.atMs) : since.atMs
  return nowMs >= sinceMs + ARBITER_WAIT_MS
}

function knownAtOf(plan: SlotPlan | undefined, own: OwnTask): number {
  if (plan === undefined) return 0
  const tasks = [plan.holder ?? [], plan.successor ?? [], plan.losers, plan.leaving, plan.lost, plan.ended].flat()
  return Math.max(0, ...tasks.map(task => task.id === own.id ? 0 : claimTimeOf(task)))
}
