// Time and timers are injected, so that tests and the simulation control them.
import { performance } from 'node:perf_hooks' // the global one is looked up anew in each call

/** Stops a timer. It does nothing if the timer has fired or is already stopped. */
export type Cancel = () => void

export interface Clock {
  /** Monotonic milliseconds; only differences mean something. */
  nowMs(): number
  /** Milliseconds since 1970-01-01 UTC, for people. */
  wallMs(): number
  /** Calls `run` once. `ms` must be below 2^31. */
  after(ms: number, run: () => void): Cancel
  /** Calls `run` every `ms`. This timer does not keep the process alive. */
  every(ms: number, run: () => void): Cancel
}

export const systemClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(ms, run) {
    // setTimeout truncates fractions of a millisecond, and would fire early.
    const timer = setTimeout(run, Math.ceil(Math.max(0, ms)))
    return () => clearTimeout(timer)
  },
  every(ms, run) {
    const timer = setInterval(run, ms).unref()
    return () => clearInterval(timer)
  },
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    if (signal?.aborted) return resolve()
    const wake = () => {
      cancel()
      signal?.removeEventListener('abort', wake)
      resolve()
    }
    const cancel = clock.after(ms, wake)
    signal?.addEventListener('abort', wake)
  })
}

/**
 * From systemClock, which counts from the start of its thread, to a clock that all threads share, in
 * microseconds. Of both only the lower 32 bits count.
 */
export function sharedClockOffsetMicros(): number {
  return monotonicOffsetMs() * 1000 | 0
}

/**
 * How far CLOCK_MONOTONIC is ahead of this thread's systemClock. Preemption between the two reads makes a sample too
 * small, so the largest of several is used.
 */
export function monotonicOffsetMs(monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6,
  nowMs = (): number => performance.now()): number {
  return Math.max(...Array.from({ length: 8 }, () => monotonicMs() - nowMs()))
}
