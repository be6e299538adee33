// Waits for a promise, with a timeout or an abort signal.
import { type Clock, systemClock } from './clock.ts'

/** Whether the promise settles within the timeout. */
export async function settlesWithin(settles: Promise<unknown>, timeoutMs: number, clock: Clock = systemClock,
): Promise<boolean> {
  const late = Promise.withResolvers<boolean>()
  const cancel = clock.after(timeoutMs, () => late.resolve(false))
  try {
    return await Promise.race([settles.then(() => true), late.promise])
  } finally {
    cancel()
  }
}

type Waiter = () => void

/** The waiters of each pending promise that untilAborted() has seen. */
const waitersOf = new WeakMap<Promise<unknown>, Set<Waiter>>()

/**
 * Settles as `promise` does, or rejects with the reason of `signal`. Either may outlive any number of waits. With
 * Promise.race(), a promise keeps each wait and its result in memory for as long as it is pending.
 */
export function untilAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  const waiters = waitersOf.get(promise) ?? subscribe(promise)
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const settle = (): void => {
      signal.removeEventListener('abort', abort)
      resolve(promise)
    }
    const abort = (): void => {
      waiters.delete(settle)
      reject(signal.reason)
    }
    waiters.add(settle)
    signal.addEventListener('abort', abort, { once: true })
  })
}

/** A separate function, so that the reaction does not capture the signal of the first waiter. */
function subscribe(promise: Promise<unknown>): Set<Waiter> {
  const waiters = new Set<Waiter>()
  const notify = (): void => {
    waitersOf.delete(promise)
    for (const waiter of waiters) waiter()
  }
  waitersOf.set(promise, waiters)
  promise.then(notify, notify)
  return waiters
}
