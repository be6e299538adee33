// Who knows that a task is about to stop. Each node tells the node of the task that its packet path
// leads nothing new to it any more, and the task is stopped when all have told that; or after a
// while without, for a node that does not answer must not keep it for ever. What is lost is asked
// for.
import { zeroCounters } from '../../swim/context.ts'
import { DRAINED_TOLD_MAX, decodeDrain, type DrainMessage, encodeDrain } from './drain-message.ts'
import type { NodeFact, TaskFact } from '../facts.ts'
import type { Word } from '../orders.ts'

/** At least for so long a task that is about to stop serves those that it has. */
export const DRAIN_LEAST_MS = 1000
/** For so long, at most, it is waited until all nodes have said that they know. */
export const DRAIN_MOST_MS = 3000
/** Between two questions to a node that has not, from DRAIN_LEAST_MS on. */
export const DRAIN_ASK_MS = 200
/** Between two looks whether the packet path has followed. */
const FOLLOW_LOOK_MS = 5

export const DRAIN_COUNTERS = [
  'toldOut', 'toldIn', 'askedOut', 'askedIn', 'ignored', 'strangers', 'malformed',
] as const
export type DrainCounters = Record<(typeof DRAIN_COUNTERS)[number], number>

export const makeDrainCounters = (): DrainCounters => zeroCounters(DRAIN_COUNTERS)

export type DrainFacts = Readonly<{
  nodes: ReadonlyMap<string, NodeFact>
  /** This node's packet path does what the facts say. */
  isFollowed: boolean
}>

/** When a task is to be stopped: if all nodes know of it, and if not. */
export type StopTime = Readonly<{ soonestMs: number; latestMs: number }>

export const isImmediate = ({ latestMs, soonestMs }: StopTime): boolean => soonestMs === latestMs

/** A task of this node, as far as it matters who knows that it stops. */
export type StoppingTask = Readonly<{
  id: string
  /** Null when it is not about to stop, or was told to already. */
  waits: StopTime | null
}>
type Acknowledgments = {
  /** Ids of other nodes that send the task no new connections. */
  readonly knownBy: Set<string>
  /** When the others were last asked. */
  askedMs: number
}
type StoppingTasks = Readonly<{ get(id: string): StoppingTask | undefined }>

/** Calls for another step at this time. */
type Wake = (atMs: number) => void

export class Drains {
  readonly #node: string
  readonly #own: StoppingTasks
  readonly #counters: DrainCounters
  readonly #onTold: (task: string) => void
  /** Draining tasks of other nodes, each with its node; and the ids of those whose node is still to be told. */
  readonly #draining = new Map<string, string>()
  readonly #untold = new Set<string>()
  readonly #questions: { id: string; node: string }[] = []
  readonly #acknowledgments = new WeakMap<StoppingTask, Acknowledgments>()

  /** @param onTold called with the id of an own task when another node has confirmed that it knows */
  constructor(node: string, own: StoppingTasks, counters: DrainCounters, onTold: (task: string) => void) {
    this.#onTold = onTold
    this.#node = node
    this.#own = own
    this.#counters = counters
  }

  /**
   * A message has come. Answers whether something is to be done about it.
   * @param from id of the node at whose address it began, null where there is none
   */
  hear(nowMs: number, from: string | null, octets: Uint8Array): boolean {
    const message = decodeDrain(octets)
    if (message === null) {
      this.#counters.malformed += 1
      return false
    }
    if (message.from !== from) {
      this.#counters.strangers += 1
      return false
    }
    this.#counters[`${message.kind}In` as const] += 1
    const isUrgent = message.tasks.map(task => message.kind === 'told'
      ? this.#hearTold(nowMs, from, task) : this.#hearAsked(from, task))
    return isUrgent.includes(true)
  }

  /** The row of a task of another node has changed. */
  follow(after: TaskFact | undefined, before: TaskFact | undefined): void {
    const { id, node } = (after ?? before)!
    if (after?.state !== 'draining' || after.isHidden) {
      this.#draining.delete(id)
      this.#untold.delete(id)
    } else if (!this.#draining.has(id)) {
      this.#draining.set(id, node)
      this.#untold.add(id)
    }
  }

  /** If the time of a task has come: the names of the nodes that have not told that they know. Otherwise null. */
  dueStop(own: StoppingTask, facts: DrainFacts, nowMs: number, wake: Wake): string[] | null {
    if (own.waits === null) return null
    const { soonestMs, latestMs } = own.waits
    if (soonestMs > nowMs) {
      wake(soonestMs)
      return null
    }
    const missing = isImmediate(own.waits) ? [] : this.#missing(facts, own)
    if (missing.length > 0 && latestMs > nowMs) {
      this.#ask(own, missing, nowMs)
      const { askedMs } = this.#acknowledgmentsOf(own)
      wake(facts.isFollowed ? Math.min(latestMs, askedMs + DRAIN_ASK_MS) : nowMs + FOLLOW_LOOK_MS)
      return null
    }
    return missing.map(({ name }) => name)
  }

  /** What is to be said to other nodes now. */
  takeWords(isFollowed: boolean, nowMs: number, wake: Wake): Word[] {
    const asked = this.#words('asked', this.#questions.splice(0))
    if (this.#untold.size === 0) return asked
    if (!isFollowed) {
      wake(nowMs + FOLLOW_LOOK_MS)
      return asked
    }
    const untold = [...this.#untold].map(id => ({ id, node: this.#draining.get(id)! }))
    this.#untold.clear()
    return [...asked, ...this.#words('told', untold)]
  }

  /** It is urgent when the task has waited for nothing else. */
  #hearTold(nowMs: number, from: string, task: string): boolean {
    const own = this.#own.get(task)
    if (own === undefined || own.waits === null) {
      this.#counters.ignored += 1
      return false
    }
    this.#acknowledgmentsOf(own).knownBy.add(from)
    this.#onTold(task)
    return own.waits.soonestMs <= nowMs
  }

  /** Of what was not told yet nothing is to be told again: it is when it is known here. */
  #hearAsked(from: string, task: string): boolean {
    const wasTold = this.#draining.get(task) === from && !this.#untold.has(task)
    if (wasTold) this.#untold.add(task)
    else this.#counters.ignored += 1
    return wasTold
  }

  /** Nodes that are here and have not told, this one while its own packet path is behind. */
  #missing({ isFollowed, nodes }: DrainFacts, own: StoppingTask): NodeFact[] {
    const { knownBy } = this.#acknowledgmentsOf(own)
    return [...nodes.values()].filter(({ id, isAlive }) =>
      isAlive && (id === this.#node ? !isFollowed : !knownBy.has(id)))
  }

  #ask(own: StoppingTask, missing: readonly NodeFact[], nowMs: number): void {
    const acknowledgments = this.#acknowledgmentsOf(own)
    if (nowMs < acknowledgments.askedMs + DRAIN_ASK_MS) return
    acknowledgments.askedMs = nowMs
    const others = missing.filter(({ id }) => id !== this.#node)
    this.#questions.push(...others.map(({ id: node }) => ({ id: own.id, node })))
  }

  #acknowledgmentsOf(own: StoppingTask): Acknowledgments {
    if (!this.#acknowledgments.has(own)) this.#acknowledgments.set(own, { knownBy: new Set(), askedMs: -Infinity })
    return this.#acknowledgments.get(own)!
  }

  #words(kind: DrainMessage['kind'], about: readonly Pick<TaskFact, 'id' | 'node'>[]): Word[] {
    const words: Word[] = []
    for (const [to, tasks] of Map.groupBy(about, ({ node }) => node)) {
      for (let at = 0; at < tasks.length; at += DRAINED_TOLD_MAX) {
        const named = tasks.slice(at, at + DRAINED_TOLD_MAX).map(({ id }) => id)
        words.push({ to, octets: encodeDrain({ kind, from: this.#node, tasks: named }) })
      }
    }
    this.#counters[`${kind}Out` as const] += words.length
    return words
  }
}
