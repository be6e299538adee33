// hot: what a worker's bulk sockets have queued in the host's qdisc and NIC.
//
// A TAP releases a packet from its socket at once, so neither TCP Small Queues nor a send buffer limits a task. The
// kernel does charge our own socket until the packet has left, so a socket for each flow measures that flow's queue.
import { BULK_SENDERS, type Underlay } from '../../kernel/io/port.ts'
import type { SocketSource } from './bulk-flows.ts'
import { Codel, elapsedMs } from './codel.ts'

/** It must exceed the round-trip time, or a flow is slowed several times for one excess. */
export const SEND_INTERVAL_MS = 100
/** A socket may keep this much of its own traffic queued, but at least TARGET_BYTES_MIN. */
export const TARGET_MS = 3
export const TARGET_BYTES_MIN = 48 << 10
/** A socket's rate is measured over this time. */
const WINDOW_MS = 32
/** A frame that is still charged to its socket after this time shows that the link has a queue. */
const PROBE_MS = 2
const QUEUE_MEMORY_MS = 500
/** A socket that has not been used for this long is free for another flow. */
const FREE_MS = 200

class SendQueue {
  destination = -1
  assignedNumber = 0
  sampledMs = -FREE_MS
  queuedBytes = 0
  targetBytes = TARGET_BYTES_MIN
  windowMs = -WINDOW_MS
  windowBytes = 0
  /** The first frame of the window has been sent through the socket, and has not been looked for yet. */
  isProbing = false
  /** When the link last had a queue. */
  queuedMs = -QUEUE_MEMORY_MS
}

export class SendQueues implements SocketSource {
  readonly codel = new Codel(BULK_SENDERS, SEND_INTERVAL_MS)
  /** Set by assign(), for the caller to clear. */
  hasNewFlow = false
  readonly #queues: readonly SendQueue[]
  #assigned = 0

  constructor() {
    this.#queues = Array.from({ length: BULK_SENDERS }, () => new SendQueue())
  }

  /**
   * Chooses the socket of a new bulk flow, in turn among the free ones. Flows that must share one get each other's
   * signals, so they should have the same destination.
   */
  assign(destination: number, nowMs: number): number {
    let best = 0
    let bestScore = -1
    for (let socket = 0; socket < BULK_SENDERS; socket++) {
      const queue = this.#queues[socket]!
      const rank = elapsedMs(queue.sampledMs, nowMs) >= FREE_MS ? 3
        : queue.destination === destination ? 2 : queue.queuedBytes === 0 ? 1 : 0
      const score = rank << 16 | this.#assigned - queue.assignedNumber & 0xffff
      if (score <= bestScore) continue
      best = socket
      bestScore = score
    }
    this.#queues[best]!.destination = destination
    this.#queues[best]!.assignedNumber = this.#assigned = this.#assigned + 1 & 0xffff
    this.hasNewFlow = true
    return best
  }

  /** Measures the socket's queue, at most once a millisecond. @param flow as for Underlay.queue() */
  sample(socket: number, underlay: Underlay, destination: number, flow: number, nowMs: number): void {
    const queue = this.#queues[socket]!
    if (queue.sampledMs === nowMs) return
    queue.sampledMs = nowMs
    queue.queuedBytes = underlay.queuedBytes?.(destination, flow) ?? 0
    if (queue.isProbing && (queue.queuedBytes === 0 || elapsedMs(queue.windowMs, nowMs) >= PROBE_MS)) {
      queue.isProbing = false
      if (queue.queuedBytes > 0) queue.queuedMs = nowMs
    }
    if (queue.queuedBytes <= queue.targetBytes) return this.codel.observeBelow(socket)
    queue.queuedMs = nowMs
    this.codel.observeAbove(socket, nowMs)
  }

  /** Whether the socket's queue is far above its target although it has been signaled. */
  isOverrun(socket: number): boolean {
    const queue = this.#queues[socket]!
    return queue.queuedBytes > 3 * queue.targetBytes && this.codel.isSignaling(socket)
  }

  /**
   * Accounts for a frame, and returns whether it may use tunnel GSO. No socket is charged for such a frame, so they
   * are allowed only while the first frame of each window finds no queue.
   */
  noteSent(socket: number, bytes: number, nowMs: number): boolean {
    const queue = this.#queues[socket]!
    const windowMs = elapsedMs(queue.windowMs, nowMs)
    const hasQueue = elapsedMs(queue.queuedMs, nowMs) < QUEUE_MEMORY_MS
    if (windowMs < WINDOW_MS) {
      queue.windowBytes += bytes
      return !hasQueue
    }
    queue.targetBytes = Math.max(TARGET_BYTES_MIN, (queue.windowBytes / windowMs | 0) * TARGET_MS)
    queue.windowMs = nowMs
    queue.windowBytes = bytes
    queue.isProbing = !hasQueue
    return false
  }
}
