// hot: the queues in front of a worker that is the bottleneck: TAPs, or the underlay's receiving sockets.
//
// Their length is unknown. One is above its target while every poll iteration reads a full batch from it.
import { Codel } from './codel.ts'

/** A longer time between two reads is a stall of the worker, which slower senders would not prevent. */
const STEP_MS_MAX = 4

export class ReadQueues {
  readonly codel: Codel
  /** The queue that was read last, if it is due for a signal; otherwise -1. */
  due = -1
  /** The worker must then poll without sleeping, or it could not tell a standing queue from the next burst. */
  hadFullRead = false
  /** By queue: the iteration of its last full read. */
  readonly #fullAt: Int32Array
  #iteration = 0

  constructor(queues: number, intervalMs: number) {
    this.codel = new Codel(queues, intervalMs, STEP_MS_MAX)
    this.#fullAt = new Int32Array(queues)
  }

  beginIteration(): void {
    this.#iteration = this.#iteration + 1 & 0x3fff_ffff
    this.hadFullRead = false
  }

  noteRead(queue: number, isFull: boolean, nowMs: number): void {
    this.due = -1
    if (!isFull) return
    if (this.#fullAt[queue] !== this.#iteration - 1) this.codel.observeBelow(queue)
    this.codel.observeAbove(queue, nowMs)
    this.#fullAt[queue] = this.#iteration
    this.hadFullRead = true
    if (this.codel.isDue(queue)) this.due = queue
  }

  noteSignal(): void {
    this.codel.noteSignal(this.due)
    this.due = -1
  }
}
