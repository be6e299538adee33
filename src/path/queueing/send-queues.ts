// hot: what a worker's bulk sockets have queued in the host's qdisc and NIC.
//
// A TAP releases a packet from its socket at once, so neither TCP Small Queues nor a send buffer limits a task. The
// kernel does charge our own socket until the packet has left, so a socket for each flow measures that flow's queue.
import { BULK_SENDERS, type Underlay } from '../../kernel/io/port.ts'
import { BACKLOG_MS, IDLE_MS, type SocketSource } from './bulk-flows.ts'
import { Codel, elapsedMs } from './codel.ts'

/** It must exceed the round-trip time, or a flow is slowed several times for one excess. */
export const SEND_INTERVAL_MS = 100
/** A socket may keep this much of its own traffic queued, but at least TARGET_BYTES_MIN. */
export const TARGET_MS = 3
export const TARGET_BYTES_MIN = 48 << 10
/** A socket's rate is measured over this time. */
const WINDOW_MS = 64
/** A frame that is still charged to its socket after this time shows that the link has a queue. */
const PROBE_MS = 2
const QUEUE_MEMORY_MS = 500
/** The socket of all peers for which no other is free. */
export const SHARED_SOCKET = BULK_SENDERS - 1
/** A peer that has a socket leaves this many free for others. */
const RESERVED_SOCKETS = 3

class SendQueue {
  peer = 0
  sampledMs = -IDLE_MS
  queuedBytes = 0
  targetBytes = TARGET_BYTES_MIN
  windowMs = -WINDOW_MS
  windowBytes = 0
  /** The first frame of the window has been sent through the socket, and has not been checked for yet. */
  isProbing = false
  /** When the link last had a queue. */
  queuedMs = -QUEUE_MEMORY_MS
}

export class SendQueues implements SocketSource {
  readonly codel = new Codel(BULK_SENDERS, SEND_INTERVAL_MS)
  /** Set by assign(), for the caller to clear. */
  hasNewFlow = false
  readonly #queues: readonly SendQueue[]
  #lastAssigned = -1

  constructor() {
    this.#queues = Array.from({ length: BULK_SENDERS }, () => new SendQueue())
  }

  /**
   * Chooses the socket of a new bulk flow: a free one, or else the next one of the same peer. Flows that share a socket
   * get each other's signals, so a slow or dead peer must not share one with a healthy peer.
   */
  assign(peer: number, nowMs: number): number {
    let own = -1
    let free = -1
    let freeCount = 0
    for (let step = SHARED_SOCKET; step > 0; step--) {
      const socket = (this.#lastAssigned + step) % SHARED_SOCKET
      if (elapsedMs(this.#queues[socket]!.sampledMs, nowMs) >= IDLE_MS && !this.isBacklogged(socket, nowMs)) {
        free = socket
        freeCount += 1
      } else if (this.#queues[socket]!.peer === peer) own = socket
    }
    this.hasNewFlow = true
    const socket = own < 0 || freeCount > RESERVED_SOCKETS ? free : own
    if (socket < 0) return SHARED_SOCKET
    this.#queues[socket]!.peer = peer
    this.#lastAssigned = socket
    return socket
  }

  isBacklogged(socket: number, nowMs: number): boolean {
    const queue = this.#queues[socket]!
    return queue.queuedBytes > 0 && elapsedMs(queue.sampledMs, nowMs) < BACKLOG_MS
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
