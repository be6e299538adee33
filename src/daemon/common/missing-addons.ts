// Logs a missing optional addon once, however many components need it.
import { AbsentError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'

/** An addon is missing for the whole process. */
const logged = new Set<unknown>()

/** @returns false if the error has another cause, which the caller then logs */
export function logIfMissingAddon(log: Log, error: unknown): boolean {
  if (!(error instanceof AbsentError) || !('addon' in error.facts)) return false
  const { addon } = error.facts
  if (!logged.has(addon)) {
    log.warn({ addon, reason: error.message }, 'optional addon is missing; all features that require it are disabled')
  }
  logged.add(addon)
  return true
}
