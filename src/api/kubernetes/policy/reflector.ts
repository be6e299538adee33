// A copy of one Kubernetes resource, kept current by a list and then watches. It stays as it is during a failure.
import { isDeepStrictEqual } from 'node:util'
import { type Clock, sleep } from '../../../base/clock.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { KubernetesError } from '../api.ts'
import { type ApiObject, keyOf } from './objects.ts'
import type { Get, Query } from './requests.ts'

export const RETRY_MS_MIN = 250
export const RETRY_MS_MAX = 5000
const PAGE_OBJECTS = '500'
/** The server ends each watch after this time, which reveals a connection that has silently failed. */
const WATCH_SECONDS = '60'
const GONE = 410

type Page<T> = Readonly<
  { items: readonly T[] | null; metadata: Readonly<{ resourceVersion: string; continue?: string }> }
>
type WatchEvent<T> =
  | Readonly<{ type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; object: T }>
  | Readonly<{ type: 'ERROR'; object: Readonly<{ code: number; message: string }> }>

export type ReflectorParts = Readonly<{
  get: Get
  clock: Clock
  signal: AbortSignal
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
  readonly #waiting: (() => void)[] = []
  #attempt: AbortController | undefined

  /** @param reduce returns undefined to leave an object out */
  constructor(parts: ReflectorParts, path: string, reduce: (object: T) => Value | undefined, filter: Query = {}) {
    this.#parts = parts
    this.#path = path
    this.#reduce = reduce
    this.#filter = filter
    parts.signal.addEventListener('abort', () => this.#attempt?.abort())
  }

  /** Starts or restarts it. Resolves when `values` has every change from before this call; never, once it is stopped. */
  refresh(): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(resolve)
      if (this.#attempt === undefined) void this.#run()
      else this.#attempt.abort()
    })
  }

  /** A consistent read that leaves `values` alone. */
  async list(path: string, signal: AbortSignal): Promise<{ values: Map<string, Value>; version: string }> {
    const values = new Map<string, Value>()
    let last: Page<T>['metadata'] | undefined
    do {
      const query: Query = { ...this.#filter, limit: PAGE_OBJECTS, ...last && { continue: last.continue! } }
      let page: Page<T> | undefined
      for await (const value of this.#parts.get(path, query, signal)) page = value as Page<T>
      if (!page?.metadata?.resourceVersion) throw new KubernetesError(`Kubernetes API: GET ${path} returned no list`)
      for (const object of page.items ?? []) {
        const value = this.#reduce(object)
        if (value !== undefined) values.set(keyOf(object), value)
      }
      last = page.metadata
    } while (last.continue)
    return { values, version: last.resourceVersion }
  }

  /** Every failure leads to a new list, because a server that was restored from a backup has gone back in versions. */
  async #run(): Promise<void> {
    const { clock, report } = this.#parts
    let retryMs = RETRY_MS_MIN
    while (!this.#parts.signal.aborted) {
      const { signal } = this.#attempt = new AbortController()
      try {
        let version = await this.#replace(signal)
        while (!signal.aborted) {
          const startMs = clock.nowMs()
          version = await this.#watch(version, signal)
          retryMs = RETRY_MS_MIN
          await sleep(clock, Math.max(0, startMs + RETRY_MS_MIN - clock.nowMs()), signal)
        }
      } catch (error) {
        if (signal.aborted) continue
        if (!(error instanceof KubernetesError && error.facts['status'] === GONE)) report(this.#path, error)
        // At random, so that the nodes do not all list at once.
        await sleep(clock, retryMs * (1 + Math.random()) / 2, signal)
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)
      }
    }
  }

  async #replace(signal: AbortSignal): Promise<string> {
    const { values, version } = await this.list(this.#path, signal)
    signal.throwIfAborted()
    for (const key of new Set([...this.values.keys(), ...values.keys()])) this.#put(key, values.get(key))
    for (const resolve of this.#waiting.splice(0)) resolve()
    this.#parts.report(this.#path, null)
    return version
  }

  /** Returns the last version that it has seen. */
  async #watch(resourceVersion: string, signal: AbortSignal): Promise<string> {
    const query = { ...this.#filter, resourceVersion, watch: 'true', allowWatchBookmarks: 'true',
      timeoutSeconds: WATCH_SECONDS }
    let version = resourceVersion
    for await (const { object, type } of this.#parts.get(this.#path, query, signal) as AsyncIterable<WatchEvent<T>>) {
      if (type === 'ERROR') {
        throw new KubernetesError(`Kubernetes API: the watch of ${this.#path} failed: ${object.message}`, object.code)
      }
      if (type !== 'BOOKMARK') this.#put(keyOf(object), type === 'DELETED' ? undefined : this.#reduce(object))
      version = object.metadata.resourceVersion
    }
    return version
  }

  #put(key: string, value: Value | undefined): void {
    if (!isDeepStrictEqual(value, this.values.get(key))) this.values.put(key, value)
  }
}
