// Polls a condition. A wait that ends without it is a failure, and never permits the next step.
import { setTimeout as delay } from 'node:timers/promises'
import { ConflictError } from '../../../base/errors.ts'

export const POLL_MS = 200
/** For a step that only needs daemons to react. */
export const REACTION_MS_MAX = 60_000
/** For the tasks of a service to become ready. */
export const START_MS_MAX = 600_000

/** @param obstacle describes what is still missing, or returns undefined @throws ConflictError with that text */
export async function waitFor(obstacle: () => Promise<string | undefined>, timeoutMs = REACTION_MS_MAX): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs
  for (let text = await obstacle(); text !== undefined; text = await obstacle()) {
    if (performance.now() > deadlineMs) throw new ConflictError(`${text} after ${Math.round(timeoutMs / 1000)} s`)
    await delay(POLL_MS)
  }
}
