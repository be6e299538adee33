// Waiting for a promise, but not for ever.
import { type Clock, systemClock } from './clock.ts'

/** Whether `settles` does so within the time. */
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
