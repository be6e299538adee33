// Waiting for a condition in real time.
import { setTimeout as delay } from 'node:timers/promises'

/** Only detects hangs. On a starved machine, loading the daemon alone can block the process for a minute. */
export const DEADLINE_MS = 240_000

export async function until(holds: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const endMs = performance.now() + DEADLINE_MS
  while (!await holds()) {
    if (performance.now() > endMs) throw new Error(`timed out waiting for: ${what}`)
    await delay(5)
  }
}
