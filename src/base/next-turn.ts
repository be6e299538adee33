// Splits long work on the main thread.
import { setImmediate } from 'node:timers/promises'

/** Resolves after timers and I/O have had a turn. One immediate is not enough: it can run in the current turn. */
export async function nextTurn(): Promise<void> {
  await setImmediate()
  await setImmediate()
}
