// hot: the queues in front of a worker that is the bottleneck: TAPs, or the underlay's receiving sockets.
//
// Their length is unknown. One is above its target while every poll iteration reads a full batch from it.
import { Codel } from './codel.ts'

/** A longer time between two reads is a stall of the worker, which slower senders would not prevent. */
const STEP_MS_MAX = 4

/** Part of the plane itself, so that a worker that keeps up touches nothing else. */
export type ReadState = {
  /** Counts the poll iterations that read the sockets. It wraps around. */
  iteration: number
  /**
   * After a full read the worker must poll without sleeping, or it could not distinguish a persistent queue from the
   * next burst.
   */
  hadFullRead: boolean
  /** Whether the next frame of the current batch gets a congestion signal. */
  isSignalDue: boolean
}

export class ReadQueues {
  readonly #codel: Codel
  /** By queue: the iteration of its last full read. */
  readonly #fullAt: Int32Array

  constructor(queues: number, intervalMs: number) {
    this.#codel = new Codel(queues, intervalMs, STEP_MS_MAX)
    this.#fullAt = new Int32Array(queues)
  }

  noteFullRead(state: ReadState, queue: number, nowMs: number): void {
    const codel = this.#codel
    if (Math.abs(state.iteration - this.#fullAt[queue]!) > 1) codel.observeBelow(queue)
    codel.observeAbove(queue, nowMs)
    this.#fullAt[queue] = state.iteration
    state.hadFullRead = true
    state.isSignalDue = codel.isDue(queue)
    if (state.isSignalDue) codel.noteSignal(queue)
  }
}
