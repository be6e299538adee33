// Asks another node for parts of its tasks' logs, one at a time, over a connection that is renewed as needed.
import { JoinError } from '../../cluster/identity/join-error.ts'
import type { LogPart } from '../../cluster/identity/join-authority.ts'
import type { AskLog } from '../../cluster/identity/log-client.ts'

/** One connection is used for so long; the other side ends it after CONNECTION_TIMEOUT_MS. */
const SESSION_MS = 5000

/** Connects, and keeps the connection until `talk` settles. */
export type CallNode = (talk: (ask: AskLog) => Promise<void>) => Promise<void>

export class NodeLogs {
  readonly #call: CallNode
  #session: Readonly<{ ask: Promise<AskLog>; end: () => void }> | null = null
  #timer: NodeJS.Timeout | undefined
  #last: Promise<unknown> = Promise.resolve()
  #failures = 0
  #failure: unknown

  constructor(call: CallNode) {
    this.#call = call
  }

  /**
   * @returns null: the node no longer has the task
   * @throws JoinError the node cannot be asked; the questions that are waiting then fail with it
   */
  read(container: string, from: number | null, tail: number | null): Promise<LogPart | null> {
    const failures = this.#failures
    return this.#inTurn(async () => {
      if (failures !== this.#failures) throw this.#failure
      try {
        return await (await this.#connect())(container, from, tail)
      } catch (error) {
        this.#disconnect() // a refusal ends the connection, too
        if (error instanceof JoinError && error.reason === 'no-log') return null
        this.#failures += 1
        this.#failure = error
        throw error
      }
    })
  }

  close(): void {
    void this.#inTurn(async () => this.#disconnect())
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work)
    this.#last = result.catch(() => {})
    return result
  }

  #connect(): Promise<AskLog> {
    if (this.#session !== null) return this.#session.ask
    const ask = Promise.withResolvers<AskLog>()
    const ended = Promise.withResolvers<void>()
    this.#call(given => {
      ask.resolve(given)
      return ended.promise
    }).catch(ask.reject)
    this.#session = { ask: ask.promise, end: ended.resolve }
    this.#timer = setTimeout(() => this.close(), SESSION_MS)
    return ask.promise
  }

  #disconnect(): void {
    clearTimeout(this.#timer)
    this.#session?.end()
    this.#session = null
  }
}
