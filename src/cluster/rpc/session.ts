// Repeated requests to one node share a connection, because the TLS handshake costs more than a request. Responses
// carry no id, so requests go one at a time.
import { type Alarm, makeAlarm } from '../../base/alarm.ts'
import type { RpcClient } from './client.ts'
import type { Line } from './dial.ts'
import { isRoutine, RpcError } from './error.ts'
import { LASTING_IDLE_MS } from './protocol.ts'

/** How long a connection takes new requests; the server ends it after CONNECTION_TIMEOUT_MS. */
export const SESSION_MS = 5000

/** The client ends a lasting connection before the server does. */
const IDLE_MS = LASTING_IDLE_MS - 10_000

type Connection = { line: Promise<Line>; end: AbortController; isExpired: boolean; isKept: boolean; expiry: Alarm }

export class RpcSession {
  readonly #client: Pick<RpcClient, 'clock' | 'node'>
  readonly #nodeId: string
  readonly #signal: AbortSignal
  readonly #isLasting: boolean
  #connection: Connection | null = null
  #last: Promise<unknown> = Promise.resolve()
  #failure: Readonly<{ error: unknown }> | null = null

  /**
   * @param signal ends the session
   * @param isLasting it makes only calls with that property, and the caller limits their time
   */
  constructor(client: Pick<RpcClient, 'clock' | 'node'>, nodeId: string, signal: AbortSignal, isLasting = false) {
    this.#isLasting = isLasting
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
        const connection = this.#connection ??= this.#connect()
        const line = await connection.line
        const value = await use(line)
        if (this.#isLasting && line.hello.keepsConnections === true) this.#keep(connection, line)
        return value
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

  #keep(connection: Connection, line: Line): void {
    if (connection.isExpired || connection.end.signal.aborted || this.#signal.aborted) return
    this.#expireIn(connection, IDLE_MS)
    if (!connection.isKept) line.keep(() => this.#expireIn(connection, 0))
    connection.isKept = true
  }

  #expireIn(connection: Connection, ms: number): void {
    const expire = (): void => {
      connection.isExpired = true
      void this.#last.then(() => connection.end.abort())
    }
    if (ms === 0) expire()
    else connection.expiry.set(ms, expire)
  }

  #connect(): Connection {
    const line = Promise.withResolvers<Line>()
    const expiry = makeAlarm(this.#client.clock)
    const connection = { line: line.promise, end: new AbortController(), isExpired: false, isKept: false, expiry }
    const signal = AbortSignal.any([this.#signal, connection.end.signal])
    const ended = new Promise(resolve => signal.addEventListener('abort', resolve))
    const cancel = (): void => expiry.clear()
    this.#expireIn(connection, SESSION_MS)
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
