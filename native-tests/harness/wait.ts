// Waiting for what must come true, with a deadline; never for time to pass.
import { setTimeout as pause } from 'node:timers/promises'

const LOOK_EVERY_MS = 20
/** The polling interval grows with the wait, which leaves the CPU to what is being waited for. */
const LOOK_EVERY_MAX_MS = 250
const LOOKS_PER_AGE = 8
/** Detects a hang. It is no bound on speed: benchmarks check those. */
export const DEADLINE_MS = 60_000

/**
 * Look again and again until `look` answers something that is not false, null or undefined.
 * @throws Error that says what did not come, and what was seen last
 */
export async function until<T>(what: string, look: () => T | false | null | undefined
  | Promise<T | false | null | undefined>, timeoutMs = DEADLINE_MS): Promise<T> {
  const beganMs = performance.now()
  for (;;) {
    const seen = await look()
    if (seen !== false && seen !== null && seen !== undefined) return seen
    const ageMs = performance.now() - beganMs
    if (ageMs > timeoutMs) throw new Error(`not within ${timeoutMs} ms: ${what}`)
    await pause(Math.min(Math.max(ageMs / LOOKS_PER_AGE, LOOK_EVERY_MS), LOOK_EVERY_MAX_MS))
  }
}

/** Settles as `promise` does, or throws when the time is over. */
export async function within<T>(
  what: string, promise: Promise<T>, timeoutMs = DEADLINE_MS,
): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(
    () => late.reject(new Error(`not within ${timeoutMs} ms: ${what}`)), timeoutMs)
  try {
    return await Promise.race([promise, late.promise])
  } finally {
    clearTimeout(timer)
  }
}

/** Wait until `count` has not changed for `quietMs`: nothing that was under way is left. */
export async function quiet(what: string, count: () => number, quietMs: number): Promise<void> {
  let last = count()
  let sinceMs = performance.now()
  await until(`${what} is quiet for ${quietMs} ms`, () => {
    if (count() !== last) {
      last = count()
      sinceMs = performance.now()
    }
    return performance.now() - sinceMs >= quietMs
  }, DEADLINE_MS + quietMs)
}

/** Wait until two looks in a row see the same. @returns what they saw */
export async function settled<T>(what: string, look: () => Promise<T>): Promise<T> {
  let last = ''
  return until(`${what} stays as it is`, async () => {
    const seen = { value: await look() }
    const before = last
    last = JSON.stringify(seen)
    return before === last && seen
  }).then(({ value }) => value)
}
