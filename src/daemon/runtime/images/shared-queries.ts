// Runs one query at a time, and gives one result to all callers that ask the same while it waits for its turn. A caller
// never joins a query that has started, so a result reflects every change that was complete at the time of the call.
import { LimitError } from '../../../base/errors.ts'

/** Distinct queries that wait. A client that disconnects leaves its query behind. */
export const WAITING_QUERIES_MAX = 1024

export class SharedQueries<T> {
  readonly #query: (key: string) => Promise<T>
  readonly #waiting = new Map<string, Promise<T>>()
  #last: Promise<unknown> = Promise.resolve()

  constructor(query: (key: string) => Promise<T>) {
    this.#query = query
  }

  /** Callers must not modify the result. @throws LimitError, or what the query throws */
  async get(key = ''): Promise<T> {
    const waiting = this.#waiting.get(key)
    if (waiting !== undefined) return waiting
    if (this.#waiting.size >= WAITING_QUERIES_MAX) {
      throw new LimitError(`cannot inspect ${key}: ${WAITING_QUERIES_MAX} others are waiting; try again later`)
    }
    const result = this.#last.then(() => {
      this.#waiting.delete(key)
      return this.#query(key)
    })
    this.#waiting.set(key, result)
    this.#last = result.catch(() => {})
    return result
  }
}
