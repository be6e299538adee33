// Repeated requests to one node share a connection, because the TLS handshake costs more than a request. Responses
// carry no id, so requests go one at a time.
import type { RpcClient } from './client.ts'
import type { Line } from './dial.ts'
import { isRoutine, RpcError } from './error.ts'

/** How long a connection takes new requests; the server ends it after CONNECTION_TIMEOUT_MS. */
export const SESSION_MS = 5000

type Connection = { line: Promise<Line>; end: AbortController; isExpired: boolean }

export class RpcSession {
  readonly #client: Pick<RpcClient, 'clock' | 'node'>
  readonly #nodeId: string
  readonly #signal: AbortSignal
  #connection: Connection | null = null
  #last: Promise<unknown> = Promise.resolve()
  #failure: Readonly<{ error: unknown }> | null = null

  /** @param signal ends the session */
  constructor(client: Pick<RpcClient, 'clock' | 'node'>, nodeId: string, signal: AbortSignal) {
    this.#client = client
    this.#nodeId = nodeId
    this.#signal = signal
  }

  /** @throws what `use` or the connection throws; unless it is a routine refusal, waiting requests fail with it */
  request<T>(use: (line: Line) => Promise<T>): Promise<T> {
    const earlier = this.#failure
    const result = this.#last.then(async () => {
      if (this.#failure !== earlier) throw this.#failure!.error
      try {
        if (this.#connection?.isExpired === true) this.disconnect()
        return await use(await (this.#connection ??= this.#connect()).line)
      } catch (error) {
        this.disconnect() // the server closes the connection after a refusal, too
        if (!(error instanceof RpcError && isRoutine(error.reason))) this.#failure = { error }
        throw error
      }
    })
    this.#last = result.catch(() => {})
    return result
  }

  /** A request in progress fails. */
  disconnect(): void {
    this.#connection?.end.abort()
    this.#connection = null
  }

  #connect(): Connection {
    const line = Promise.withResolvers<Line>()
    const connection = { line: line.promise, end: new AbortController(), isExpired: false }
    const signal = AbortSignal.any([this.#signal, connection.end.signal])
    const ended = new Promise(resolve => signal.addEventListener('abort', resolve))
    const cancel = this.#client.clock.after(SESSION_MS, () => {
      connection.isExpired = true
      void this.#last.then(() => connection.end.abort())
    })
    void ended.then(cancel)
    this.#client.node(this.#nodeId, given => {
      line.resolve(given)
      return ended
    }, { signal }).catch(error => {
      cancel()
      line.reject(error)
    })
    return connection
  }
}
