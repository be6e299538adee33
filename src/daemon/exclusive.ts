// One change at a time: what is asked while another change is under way waits for its turn. What a
// change waits for must not itself wait for a turn, or both wait for ever.
//
// There are two queues. What a person waits for comes before what the daemon does by itself, such as
// the start of a thousand tasks of a service; now and then one of the latter has its turn all the
// same, so that none waits for ever. Within each queue the order is that in which it was asked.
//
// A change may hold the thread from its beginning to its end, so the event loop has a turn after each.
import { setImmediate as nextTurn, setTimeout as delay } from 'node:timers/promises'
import { LimitError, TapmeshError } from '../base/errors.ts'
import type { Pace } from './pace.ts'

/** Requests of people that may wait for their turn. */
export const WAITING_MAX = 1024
/** After so many changes for people in a row, one of the daemon's own has its turn. */
export const PEOPLE_IN_A_ROW_MAX = 8
/** So soon a rest ends for a person. */
const REST_LOOK_MS = 10

type Waiting = Readonly<{ key: string | null; run: () => Promise<void> }>

export class Exclusive {
  readonly #people: Waiting[] = []
  readonly #own: Waiting[] = []
  readonly #pace: Pace | undefined
  #inARow = 0
  #isBusy = false
  #closed = false
  #last: Waiting | undefined

  /** @param pace of the daemon's own changes; without one they follow each other at once */
  constructor(pace?: Pace) {
    this.#pace = pace
  }

  /**
   * A change for which somebody waits.
   * @throws LimitError when WAITING_MAX wait already, TapmeshError TM_STOPPING after close()
   */
  run<T>(change: () => Promise<T> | T): Promise<T> {
    if (this.#people.length >= WAITING_MAX) {
      return Promise.reject(new LimitError(`${WAITING_MAX} changes are already queued; try again later`))
    }
    return this.#wait(this.#people, change, null)
  }

  /**
   * A change that the daemon makes by itself. It is not refused; who calls it bounds how often.
   * @param key by which hurry() finds it
   * @throws TapmeshError TM_STOPPING after close()
   */
  runSurely<T>(change: () => Promise<T> | T, key: string | null = null): Promise<T> {
    return this.#wait(this.#own, change, key)
  }

  /** Somebody waits for this change of the daemon now. It need not be there. */
  hurry(key: string): void {
    const at = this.#own.findIndex(waiting => waiting.key === key)
    if (at >= 0) this.#people.push(...this.#own.splice(at, 1))
  }

  /** The last change of all; those that wait already come before it. */
  close<T>(change: () => Promise<T> | T): Promise<T> {
    if (this.#closed) return Promise.reject(stoppingError())
    this.#closed = true
    const { promise, waiting } = taskOf(change, null)
    this.#last = waiting
    this.#begin()
    return promise
  }

  get isClosed(): boolean {
    return this.#closed
  }

  #wait<T>(queue: Waiting[], change: () => Promise<T> | T, key: string | null): Promise<T> {
    if (this.#closed) return Promise.reject(stoppingError())
    const { promise, waiting } = taskOf(change, key)
    const pace = queue === this.#own ? this.#pace : undefined
    queue.push(pace === undefined ? waiting : { key, run: () => pace.run(waiting.run) })
    this.#begin()
    return promise
  }

  #begin(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    // Not at once: who asks goes on first, as with any promise.
    queueMicrotask(() => void this.#work())
  }

  async #work(): Promise<void> {
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      await next.run()
      await nextTurn()
      while (this.#restMs >= 1) await delay(Math.min(this.#restMs, REST_LOOK_MS))
    }
    this.#isBusy = false
  }

  get #restMs(): number {
    const isOwnNext = this.#people.length === 0 && this.#own.length > 0 && !this.#closed
    return isOwnNext ? this.#pace?.restMs ?? 0 : 0
  }

  #next(): Waiting | undefined {
    const isTurnOfOwn = this.#people.length === 0
      || (this.#inARow >= PEOPLE_IN_A_ROW_MAX && this.#own.length > 0)
    this.#inARow = isTurnOfOwn ? 0 : this.#inARow + 1
    const next = (isTurnOfOwn ? this.#own : this.#people).shift()
    if (next !== undefined) return next
    const last = this.#last
    this.#last = undefined
    return last
  }
}

/** A change that tells who asked how it ended, and never fails itself. */
function taskOf<T>(change: () => Promise<T> | T, key: string | null,
): { promise: Promise<T>; waiting: Waiting } {
  const { promise, reject, resolve } = Promise.withResolvers<T>()
  const run = async (): Promise<void> => {
    try {
      resolve(await change())
    } catch (error) {
      reject(error)
    }
  }
  return { promise, waiting: { key, run } }
}

function stoppingError(): TapmeshError {
  return new TapmeshError('TM_STOPPING', 'the daemon is shutting down')
}
