// Polls a condition. A wait that ends without it is a failure, and never permits the next step.
import { setTimeout as delay } from 'node:timers/promises'
import { ConflictError } from '../../../base/errors.ts'

/** Services are down during most waits, so a short one is polled often. */
export const pollMsAfter = (waitedMs: number): number => Math.min(200, 25 + waitedMs / 40)
/** For a step that only needs daemons to react. */
export const REACTION_MS_MAX = 60_000
/** For the tasks of a service to become ready. */
export const START_MS_MAX = 600_000

/** @param obstacle describes what is still missing, or returns undefined @throws ConflictError with that text */
export async function waitFor(obstacle: () => Promise<string | undefined>, timeoutMs = REACTION_MS_MAX): Promise<void> {
  const startMs = performance.now()
  for (let text = await obstacle(); text !== undefined; text = await obstacle()) {
    const waitedMs = performance.now() - startMs
    if (waitedMs > timeoutMs) throw new ConflictError(`${text} after ${Math.round(timeoutMs / 1000)} s`)
    await delay(pollMsAfter(waitedMs))
  }
}
