// The scheduling policy of a single thread: sched_setattr(2).
import { schedGetattr, schedSetattr } from '../syscalls.ts'

const SCHED_OTHER = 0
const SCHED_FIFO = 1
/** Threads and processes that the thread starts get the default policy. */
const SCHED_FLAG_RESET_ON_FORK = 1
/** The lowest: every other real-time thread, such as an interrupt thread, comes first. */
const REALTIME_PRIORITY = 1
/** The shortest that Linux accepts. */
const SHORT_SLICE_NS = 100_000

// The 32-bit words of struct sched_attr.
const WORDS = 12
const SIZE = 0
const POLICY = 1
const FLAGS = 2
const NICE = 4
const PRIORITY = 5
const RUNTIME = 6

/** A struct sched_attr. */
export type Schedule = Int32Array

export function realtimeSchedule(): Schedule {
  return scheduleOf({ [POLICY]: SCHED_FIFO, [PRIORITY]: REALTIME_PRIORITY })
}

export function normalSchedule(nice: number): Schedule {
  return scheduleOf({ [POLICY]: SCHED_OTHER, [NICE]: nice })
}

/**
 * Requests a short time slice for this thread, with which it usually preempts others when it wakes. Returns whether
 * it has one: before Linux 6.12 the kernel ignores the request.
 */
export function takeShortSlice(nice: number): boolean {
  const schedule = scheduleOf({ [POLICY]: SCHED_OTHER, [NICE]: nice, [RUNTIME]: SHORT_SLICE_NS })
  return schedSetattr(0, schedule) === 0 && schedGetattr(0, schedule) === 0 && schedule[RUNTIME] === SHORT_SLICE_NS
}

function scheduleOf(words: Readonly<Record<number, number>>): Schedule {
  return Object.assign(new Int32Array(WORDS), { [SIZE]: WORDS * 4, [FLAGS]: SCHED_FLAG_RESET_ON_FORK }, words)
}
