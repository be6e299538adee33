// Waits for a condition that has no event of its own, by polling it.
import { type Clock, sleep } from './clock.ts'

type Wait = Readonly<{ pollMs: number; timeoutMs: number; signal?: AbortSignal }>

/**
 * Returns the first result of `attempt` other than false and null, or null after the timeout or once `signal` aborts.
 * The last attempt starts after the timeout, so a stalled process does not give up on what has happened meanwhile.
 */
export async function until<T>(clock: Clock, attempt: () => T | false | null,
  { pollMs, signal, timeoutMs }: Wait): Promise<T | null> {
  const endMs = clock.nowMs() + timeoutMs
  for (;;) {
    const isLast = clock.nowMs() >= endMs || signal?.aborted === true
    const result = attempt()
    if (result !== false && result !== null) return result
    if (isLast) return null
    await sleep(clock, pollMs, signal)
  }
}
