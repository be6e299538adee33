// hot: a timer on the CPU time of this thread. It measures that time, and raises SIGXCPU if the thread uses too much
// between two measurements. Unlike RLIMIT_RTTIME, it is not inherited by tasks.
import { constants } from 'node:os'
import { KernelError } from '../../base/errors.ts'
import { CLOCK_THREAD_CPUTIME_ID } from '../constants.ts'
import { timerCreate, timerDelete, timerGettime, timerSettime } from '../syscalls.ts'

const LIMIT_MICROS = 100_000
/** The 32-bit words of struct sigevent, and the index of its signal. */
const EVENT_WORDS = 16
const SIGNAL = 2
/** The same for struct itimerspec, and the nanoseconds until it expires. */
const TIME_WORDS = 8
const NANOS_LEFT = 6

export class CpuAlarm {
  readonly id: number
  readonly #limit = new Int32Array(TIME_WORDS)
  readonly #previous = new Int32Array(TIME_WORDS)

  constructor() {
    const event = new Int32Array(EVENT_WORDS)
    const id = new Int32Array(1)
    event[SIGNAL] = constants.signals.SIGXCPU
    const result = timerCreate(CLOCK_THREAD_CPUTIME_ID, event, id)
    if (result < 0) throw new KernelError('timer_create', -result)
    this.id = id[0]!
    this.#limit[NANOS_LEFT] = LIMIT_MICROS * 1000
  }

  /** Returns the microseconds of CPU time since the last call, or -1 if the timer was not running or has expired. */
  restart(): number {
    timerSettime(this.id, this.#limit, this.#previous)
    const nanosLeft = this.#previous[NANOS_LEFT]!
    return nanosLeft === 0 ? -1 : LIMIT_MICROS - (nanosLeft - nanosLeft % 1000) / 1000
  }

  close(): void {
    timerDelete(this.id)
  }
}

/** For the thread that handles the signal. */
export function makeExpiryCheck(id: number): () => boolean {
  const time = new Int32Array(TIME_WORDS)
  return () => timerGettime(id, time) === 0 && time[NANOS_LEFT] === 0
}
