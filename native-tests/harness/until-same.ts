// An assertion about state that changes asynchronously.
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { until } from './wait.ts'

/** Asserts that `look` returns `expected` before the deadline. A failure shows the last value that it returned. */
export async function untilSame<T>(t: Test, what: string, look: () => Promise<T>, expected: T): Promise<void> {
  let seen: T | undefined
  try {
    await until(what, async () => isDeepStrictEqual(seen = await look(), expected))
  } finally {
    t.strictSame(seen, expected, what)
  }
}
