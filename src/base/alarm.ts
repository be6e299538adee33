// One timer for what is to happen later.
import type { Cancel, Clock } from './clock.ts'

/** Setting it again moves it. */
export interface Alarm {
  set(inMs: number, ring: () => void): void
  clear(): void
}

/**
 * setTimeout cannot wait longer than 2^31 - 1 ms, and the wall clock may jump meanwhile: whoever
 * waits for longer is woken after this, and finds out what is due.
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
