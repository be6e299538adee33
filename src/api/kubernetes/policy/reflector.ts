// A copy of one Kubernetes resource, kept current by a list and then watches. It stays as it is during a failure.
import { isDeepStrictEqual } from 'node:util'
import { WatchedMap } from '../../../base/watched-map.ts'
import { isTransient, KubernetesError, type Query, statusOf, TOO_MANY_REQUESTS } from '../http-client.ts'
import { Backoff, type Page, pagesOf, type RetryParts } from '../retries.ts'
import { type ApiObject, keyOf } from './objects.ts'
import type { Get } from './requests.ts'

/** The server ends each watch after this time, which reveals a connection that has silently failed. */
const WATCH_SECONDS = '60'
/** A watch that ends sooner counts as a failure. */
const WATCH_MS_MIN = 1000
const GONE = 410

type Status = Readonly<{ code: number; message: string; details?: Readonly<{ retryAfterSeconds?: number }> }>
type WatchEvent<T> =
  | Readonly<{ type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; object: T }>
  | Readonly<{ type: 'ERROR'; object: Status }>

export type ReflectorParts = RetryParts & Readonly<{
  get: Get
  /** @param error null after a success */
  report(subject: string, error: unknown): void
}>

export class Reflector<T extends ApiObject, Value> {
  /** By keyOf(). */
  readonly values = new WatchedMap<Value>()
  readonly #parts: ReflectorParts
  readonly #path: string
  readonly #reduce: (object: T) => Value | undefined
  readonly #filter: Query
  readonly #backoff: Backoff
  readonly #waiting: (() => void)[] = []
  /** The resourceVersion of `values`, or undefined if no watch can resume from it. */
  #version: string | undefined
  #wasUnavailable = false
  #wasWatchEmpty = false
  #watching: AbortController | undefined
  #isStarted = false

  /** @param reduce returns undefined to leave an object out */
  constructor(parts: ReflectorParts, path: string, reduce: (object: T) => Value | undefined, filter: Query = {}) {
    this.#parts = parts
    this.#path = path
    this.#reduce = reduce
    this.#filter = filter
    this.#backoff = new Backoff(parts)
    parts.signal.addEventListener('abort', () => this.#watching?.abort())
  }

  /**
   * Starts it, or makes it list again, but cuts no backoff short. Resolves when `values` has every change from before
   * this call; never, once it is stopped.
   */
  refresh(): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(resolve)
      this.#watching?.abort()
      if (!this.#isStarted) void this.#run()
    })
  }

  /** A consistent read that leaves `values` alone. */
  async list(path: string,
    onRetry?: (error: unknown) => void): Promise<{ values: Map<string, Value>; version: string }> {
    const values = new Map<string, Value>()
    let version = ''
    for await (const { items, metadata } of pagesOf(this.#parts, query => this.#getPage(path, query), onRetry)) {
      for (const object of items ?? []) {
        const value = this.#reduce(object)
        if (value !== undefined) values.set(keyOf(object), value)
      }
      version = metadata.resourceVersion
    }
    return { values, version }
  }

  async #getPage(path: string, query: Query): Promise<Page<T>> {
    const { get, signal } = this.#parts
    let page: Page<T> | undefined
    for await (const value of get(path, { ...this.#filter, ...query }, signal)) page = value as Page<T>
    if (page?.metadata?.resourceVersion) return page
    throw new KubernetesError(`Kubernetes API: GET ${path} returned no list; check KUBERNETES_SERVICE_HOST`)
  }

  async #run(): Promise<void> {
    const { report, signal } = this.#parts
    this.#isStarted = true
    while (!signal.aborted) {
      if (this.#waiting.length > 0) this.#version = undefined
      try {
        if (this.#version === undefined) await this.#replace()
        else if (this.#wasUnavailable) await this.#checkVersion()
        else await this.#watch(this.#version)
      } catch (error) {
        if (signal.aborted) return
        const hasWatchExpired = statusOf(error) === GONE && this.#version !== undefined
        if (!hasWatchExpired) report(this.#path, error)
        if (!isTransient(error)) this.#version = undefined
        else if (error.status !== TOO_MANY_REQUESTS) this.#wasUnavailable = true
        await this.#backoff.wait(error)
      }
    }
  }

  async #replace(): Promise<void> {
    const { report, signal } = this.#parts
    const earlierCalls = this.#waiting.length
    const { values, version } = await this.list(this.#path, error => report(this.#path, error))
    signal.throwIfAborted()
    for (const key of new Set([...this.values.keys(), ...values.keys()])) this.#put(key, values.get(key))
    this.#version = version
    this.#wasUnavailable = false
    for (const resolve of this.#waiting.splice(0, earlierCalls)) resolve()
    report(this.#path, null)
  }

  /** A server that was restored from a backup has gone back in versions, and a resumed watch would miss its changes. */
  async #checkVersion(): Promise<void> {
    const { metadata } = await this.#getPage(this.#path, { limit: '1' })
    const canResume = Number(metadata.resourceVersion) >= Number(this.#version)
    if (!canResume) this.#version = undefined
    this.#wasUnavailable = false
  }

  async #watch(resourceVersion: string): Promise<void> {
    const { clock, get, report } = this.#parts
    const { signal } = this.#watching = new AbortController()
    const query = { ...this.#filter, resourceVersion, watch: 'true', allowWatchBookmarks: 'true',
      timeoutSeconds: WATCH_SECONDS }
    const startMs = clock.nowMs()
    try {
      for await (const event of get(this.#path, query, signal)) this.#apply(event as WatchEvent<T>)
    } catch (error) {
      if (!signal.aborted) throw error
    }
    if (signal.aborted) return
    const isShort = clock.nowMs() - startMs < WATCH_MS_MIN
    const isEmpty = isShort && this.#version === resourceVersion
    if (!isEmpty) report(this.#path, null)
    else if (this.#wasWatchEmpty) {
      report(this.#path, new KubernetesError(`Kubernetes API: each watch of ${this.#path} ends immediately; `
        + 'check the API server and any proxy in front of it'))
    }
    this.#wasWatchEmpty = isEmpty
    if (isShort) await this.#backoff.wait()
  }

  #apply({ object, type }: WatchEvent<T>): void {
    if (type === 'ERROR') {
      // Any other error may recur at the same version, so it leads to a new list.
      throw new KubernetesError(`Kubernetes API: the watch of ${this.#path} failed: ${object.message}`,
        { status: object.code, isTransient: object.code === TOO_MANY_REQUESTS,
          retryAfterMs: 1000 * (Number(object.details?.retryAfterSeconds) || 0) })
    }
    if (type !== 'BOOKMARK') this.#put(keyOf(object), type === 'DELETED' ? undefined : this.#reduce(object))
    this.#version = object.metadata.resourceVersion
    this.#parts.report(this.#path, null)
  }

  #put(key: string, value: Value | undefined): void {
    if (!isDeepStrictEqual(value, this.values.get(key))) this.values.put(key, value)
  }
}
