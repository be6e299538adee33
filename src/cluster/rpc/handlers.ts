// The table in which components register the calls that they serve. A handler runs only after the access check of
// its call has passed.
import { TapmeshError } from '../../base/errors.ts'
import type { Member } from '../identity/member.ts'
import type { CallName, CALLS, Request, Response } from './calls.ts'
import { refuse, type Refused } from './protocol.ts'

export type Caller<K extends CallName> = Readonly<{
  /** From the client's certificate. */
  member: (typeof CALLS)[K]['access'] extends 'token' ? null : Member
  /** The client's IP address. */
  source: string
  /** Its tapmesh version. */
  version: string
  /** Keying material that only the two ends of this connection know. */
  exporter: Uint8Array
  /** Repeats the access check; null if it still passes. */
  checkAgain: () => Refused | null
}>

export type Handler<K extends CallName> =
  (request: Request<K>, caller: Caller<K>) => Response<K> | Refused | Promise<Response<K> | Refused>

/** Returns JSON of at most OBSERVED_OCTETS_MAX. `body` has not been validated. */
type Observer = (body: unknown) => Promise<unknown>

export class RpcHandlers {
  readonly #parent: RpcHandlers | undefined
  readonly #handlers = new Map<CallName, unknown>()
  readonly #observers = new Map<string, Observer>()

  /** @param parent serves the calls that are not registered here, and outlives this table */
  constructor(parent?: RpcHandlers) {
    this.#parent = parent
    if (parent === undefined) this.register('observe', request => this.#observe(request))
  }

  register<K extends CallName>(name: K, handler: Handler<K>): void {
    this.#handlers.set(name, handler)
  }

  /** Makes the responses of a registered call wait. */
  holdResponses<K extends CallName>(name: K, until: () => Promise<void> | null): void {
    const handler = this.get(name)!
    this.#handlers.set(name, async (request: Request<K>, caller: Caller<K>) => {
      const response = await handler(request, caller)
      await until()
      return response
    })
  }

  /** Serves one subject of the `observe` call, in a table without a parent. */
  observe(subject: string, observer: Observer): void {
    this.#observers.set(subject, observer)
  }

  get<K extends CallName>(name: K): Handler<K> | undefined {
    return this.#handlers.get(name) as Handler<K> | undefined ?? this.#parent?.get(name)
  }

  async #observe({ body, subject }: Request<'observe'>): Promise<Response<'observe'> | Refused> {
    try {
      const observed = await this.#observers.get(subject)?.(body)
      if (observed !== undefined) return { body: observed }
      return refuse('bad-request', `the remote node does not support ${subject} queries`)
    } catch (error) {
      if (error instanceof TapmeshError) return refuse('not-observed', error.message)
      throw error
    }
  }
}
