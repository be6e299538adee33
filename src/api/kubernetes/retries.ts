// When requests to the Kubernetes API are repeated. The figures are those of client-go's reflector and pager.
import { type Clock, sleep } from '../../base/clock.ts'
import { isTransient, type Query, RETRY_AFTER_MS_MAX } from './http-client.ts'

const BACKOFF_MS_MIN = 800
const BACKOFF_MS_MAX = 30_000
/** One success does not reset the delay, because an overloaded server still serves some requests. */
const BACKOFF_RESET_MS = 120_000
export const ATTEMPTS_MAX = 10
const PAGE_OBJECTS = '500'

export type RetryParts = Readonly<{ clock: Clock; signal: AbortSignal; random?: () => number }>

export type Page<T> = Readonly<
  { items: readonly T[] | null; metadata: Readonly<{ resourceVersion: string; continue?: string }> }
>

export class Backoff {
  readonly #parts: RetryParts
  #delayMs = BACKOFF_MS_MIN
  #lastWaitEndMs = -Infinity

  constructor(parts: RetryParts) {
    this.#parts = parts
  }

  /** Waits at least as long as the server requested. Jitter keeps the nodes from retrying at the same moment. */
  async wait(error?: unknown): Promise<void> {
    const { clock, random = Math.random, signal } = this.#parts
    if (clock.nowMs() - this.#lastWaitEndMs >= BACKOFF_RESET_MS) this.#delayMs = BACKOFF_MS_MIN
    const requestedMs = isTransient(error) ? Math.min(error.retryAfterMs, RETRY_AFTER_MS_MAX) : 0
    await sleep(clock, Math.max(requestedMs, this.#delayMs) + random() * this.#delayMs, signal)
    this.#delayMs = Math.min(2 * this.#delayMs, BACKOFF_MS_MAX)
    this.#lastWaitEndMs = clock.nowMs()
  }
}

/** Repeats `attempt` after a transient failure. @throws any other failure, or that of the last attempt */
export async function retry<T>(parts: RetryParts, attempt: () => Promise<T>,
  onRetry?: (error: unknown) => void): Promise<T> {
  const backoff = new Backoff(parts)
  for (let attempts = 1;; attempts++) {
    try {
      return await attempt()
    } catch (error) {
      if (!isTransient(error) || attempts === ATTEMPTS_MAX) throw error
      onRetry?.(error)
      await backoff.wait(error)
      if (parts.signal.aborted) throw error
    }
  }
}

/** A failure of the first page loses nothing, so it is left to the backoff of the caller. */
export async function* pagesOf<T>(parts: RetryParts, getPage: (query: Query) => Promise<Page<T>>,
  onRetry?: (error: unknown) => void): AsyncGenerator<Page<T>> {
  let page = await getPage({ limit: PAGE_OBJECTS })
  yield page
  while (page.metadata.continue) {
    const query = { limit: PAGE_OBJECTS, continue: page.metadata.continue }
    yield page = await retry(parts, () => getPage(query), onRetry)
  }
}
