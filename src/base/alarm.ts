// A single timer that can be rescheduled.
import type { Cancel, Clock } from './clock.ts'

/** Setting it again replaces the earlier time. */
export interface Alarm {
  set(inMs: number, ring: () => void): void
  clear(): void
}

/**
 * setTimeout cannot wait longer than 2^31 - 1 ms, and the wall clock may jump meanwhile. So a longer wait ends after
 * this time, and the caller checks what is due.
 */
const ALARM_MAX_MS = 60_000

export function makeAlarm(clock: Clock): Alarm {
  let cancel: Cancel | undefined
  return {
    set(inMs, ring) {
      cancel?.()
      cancel = clock.after(Math.min(ALARM_MAX_MS, inMs), ring)
    },
    clear: () => cancel?.(),
  }
}
