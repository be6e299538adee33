// hot: what a worker's bulk sockets have queued in the host's qdisc and NIC, and how much they may queue.
//
// A TAP releases a packet from its socket at once, so neither TCP Small Queues nor a send buffer limits a task. The
// kernel does charge our own socket until the packet has left, so a socket for each flow measures that flow's queue.
import { BULK_SENDERS, type Underlay } from '../../kernel/io/port.ts'
import { type Backlogs, IDLE_MS, NO_SOCKET } from './bulk-flows.ts'
import { Codel, elapsedMs } from './codel.ts'

/** On a long path it is two round trips, because a window that fits the path drains once in each. */
export const SEND_INTERVAL_MS = 100
/** A socket may keep at least this much of its own traffic queued. */
export const TARGET_MS = 3
export const TARGET_BYTES_MIN = 48 << 10
/** Above this, a longer round trip changes nothing. */
export const ROUND_TRIP_MS_MAX = 400
/** What datagrams may keep queued above the target: about the default send buffer of a UDP socket. */
export const DATAGRAM_BYTES = 256 << 10
/** Datagrams may queue k times their limit for 1/k of this time, which is the usual distance of two key frames. */
export const BURST_MS = 2000
/** The socket of all owners for which no other is free. */
export const SHARED_SOCKET = BULK_SENDERS - 1
/** The `source` of all TCP flows. That of other flows stands for their task, and is not negative. */
export const TCP_SOURCE = -1

/** Time below the limit cancels this many times as much time above it. */
const RECOVERY_FACTOR = 8
/** Until a sender has noticed a signal, halved its window and drained its queue. */
const REACTION_ROUND_TRIPS = 4
/**
 * The target in 256ths of the round trip, by the number of queues. One CUBIC flow keeps a link full if about 3/8 of a
 * round trip is queued when it is signaled, and n flows need 1/√n of that.
 */
const TARGET_PARTS = makeTargetParts()
/** One byte in so many selects the frame that gets a due signal. It is a power of two. */
const SIGNAL_STRIDE_BYTES = 32 << 10
/** A socket's rate is measured over this time. */
const WINDOW_MS = 64
/** A frame that is still charged to its socket after this time shows that the link has a queue. */
const PROBE_MS = 2
const QUEUE_MEMORY_MS = 500
/** A measured queue is assumed to be gone after this time. */
const BACKLOG_MS = 10_000
/** An owner that has a socket leaves this many free for others. */
const RESERVED_SOCKETS = 3

/** Whole milliseconds, by the peer's address as the tables store it. Nearby and unmeasured peers are absent. */
export type RoundTrips = ReadonlyMap<number, number>

function makeTargetParts(): Int32Array {
  return Int32Array.from({ length: BULK_SENDERS + 1 }, (_, queues) => Math.round(96 / Math.sqrt(queues || 1)))
}

function makeOrder(): Int32Array {
  return Int32Array.from({ length: SHARED_SOCKET }, (_, n) => SHARED_SOCKET - 1 - n)
}

class SendQueue {
  /** With `source`, the socket's owner. */
  peer = 0
  source = TCP_SOURCE
  roundTripMs = 0
  sampledMs = -IDLE_MS
  queuedBytes = 0
  targetBytes = TARGET_BYTES_MIN
  /** How long datagrams have been above their limit, up to BURST_MS. */
  excessMs = 0
  isOverrun = false
  windowMs = -WINDOW_MS
  windowBytes = 0
  /** What it has sent, modulo SIGNAL_STRIDE_BYTES. */
  strideBytes = 0
  /** The first frame of the window has been sent through the socket, and has not been checked for yet. */
  isProbing = false
  /** When the link last had a queue. */
  queuedMs = -QUEUE_MEMORY_MS
}

export class SendQueues implements Backlogs {
  readonly codel = new Codel(BULK_SENDERS, SEND_INTERVAL_MS)
  roundTrips: RoundTrips | null = null
  readonly #queues: readonly SendQueue[]
  readonly #workers: number
  /** The unshared sockets, by the time at which they last got a flow. */
  readonly #newestFirst = makeOrder()

  constructor(workers = 1) {
    this.#workers = workers
    this.#queues = Array.from({ length: BULK_SENDERS }, () => new SendQueue())
  }

  /**
   * Chooses the socket of a bulk flow: a free one, or else the one of the same owner that got a flow longest ago. Flows
   * that share a socket are charged for each other's queue, so TCP shares one only with TCP to the same peer, and
   * datagrams only with those of the same task.
   */
  assign(peer: number, source: number, nowMs: number): number {
    let own = -1
    let free = -1
    let freeCount = 0
    const order = this.#newestFirst
    for (let n = 0; n < SHARED_SOCKET; n++) {
      const socket = order[n]!
      if (this.#isFree(socket, nowMs)) {
        free = socket
        freeCount += 1
      } else if (this.belongsTo(socket, peer, source, nowMs)) own = socket
    }
    let socket = own < 0 || freeCount > RESERVED_SOCKETS ? free : own
    if (socket < 0 && this.#mustLeaveShared(source)) socket = this.#evictShortest()
    if (socket < 0) return SHARED_SOCKET
    this.#queues[socket]!.peer = peer
    this.#queues[socket]!.source = source
    order.copyWithin(1, 0, order.indexOf(socket))
    order[0] = socket
    return socket
  }

  /** Whether a flow may go on using its socket, which can have been given away while the flow paused. */
  belongsTo(socket: number, peer: number, source: number, nowMs: number): boolean {
    if (socket === NO_SOCKET) return false
    if (socket === SHARED_SOCKET) return !this.#isFree(socket, nowMs) && !this.#mustLeaveShared(source)
    const queue = this.#queues[socket]!
    return queue.peer === peer && queue.source === source
  }

  isBacklogged(socket: number, nowMs: number): boolean {
    const queue = this.#queues[socket]!
    return queue.queuedBytes > 0 && elapsedMs(queue.sampledMs, nowMs) < BACKLOG_MS
  }

  /** Measures the socket's queue, at most once a millisecond. @param flow as for Underlay.queue() */
  sample(socket: number, underlay: Underlay, destination: number, flow: number, nowMs: number): void {
    const queue = this.#queues[socket]!
    if (queue.sampledMs === nowMs) return
    const stepMs = Math.min(elapsedMs(queue.sampledMs, nowMs), BURST_MS)
    queue.sampledMs = nowMs
    queue.queuedBytes = underlay.queuedBytes?.(destination, flow) ?? 0
    if (queue.isProbing && (queue.queuedBytes === 0 || elapsedMs(queue.windowMs, nowMs) >= PROBE_MS)) {
      queue.isProbing = false
      if (queue.queuedBytes > 0) queue.queuedMs = nowMs
    }
    this.#checkLimit(queue, stepMs, nowMs)
    if (queue.queuedBytes <= queue.targetBytes) return this.codel.observeBelow(socket)
    queue.queuedMs = nowMs
    this.codel.observeAbove(socket, nowMs)
  }

  /** Whether the socket's datagrams must be dropped. The shared socket's queue may be another owner's, so it never is. */
  isOverrun(socket: number): boolean {
    const queue = this.#queues[socket]!
    return queue.source !== TCP_SOURCE && queue.isOverrun
  }

  /**
   * Whether the next frame gets a signal. Its chance follows its size: a flow that has just had a loss sends smaller frames,
   * and would otherwise go on getting the signals for the other flows of its socket.
   */
  isSignalDue(socket: number, bytes: number): boolean {
    return this.codel.isDue(socket) && this.#queues[socket]!.strideBytes + bytes >= SIGNAL_STRIDE_BYTES
  }

  /** How long a flow on this socket needs to respond to a signal. */
  reactionMs(socket: number): number {
    return REACTION_ROUND_TRIPS * this.#queues[socket]!.roundTripMs
  }

  /**
   * Accounts for a frame, and returns whether it may use tunnel GSO. No socket is charged for such a frame, so they
   * are allowed only while the first frame of each window finds no queue.
   */
  noteSent(socket: number, peer: number, bytes: number, nowMs: number): boolean {
    const queue = this.#queues[socket]!
    queue.strideBytes = queue.strideBytes + bytes & SIGNAL_STRIDE_BYTES - 1
    const windowMs = elapsedMs(queue.windowMs, nowMs)
    const hasQueue = elapsedMs(queue.queuedMs, nowMs) < QUEUE_MEMORY_MS
    if (windowMs < WINDOW_MS) {
      queue.windowBytes += bytes
      return !hasQueue
    }
    queue.roundTripMs = Math.min(this.roundTrips?.get(peer) ?? 0, ROUND_TRIP_MS_MAX)
    this.codel.setInterval(socket, Math.max(SEND_INTERVAL_MS, 2 * queue.roundTripMs))
    queue.targetBytes = Math.max(TARGET_BYTES_MIN, (queue.windowBytes / windowMs | 0) * this.#targetMs(queue, nowMs))
    queue.windowMs = nowMs
    queue.windowBytes = bytes
    queue.isProbing = !hasQueue
    return false
  }

  #isFree(socket: number, nowMs: number): boolean {
    return elapsedMs(this.#queues[socket]!.sampledMs, nowMs) >= IDLE_MS && !this.isBacklogged(socket, nowMs)
  }

  /** Only a socket of their own shows whether these datagrams are the cause of the shared socket's queue. */
  #mustLeaveShared(source: number): boolean {
    return source !== TCP_SOURCE && this.#queues[SHARED_SOCKET]!.isOverrun
  }

  /** Returns the socket with the shortest queue. Its flows may be reordered, so the next eviction needs a new overrun. */
  #evictShortest(): number {
    const queues = this.#queues
    let shortest = 0
    for (let socket = 1; socket < SHARED_SOCKET; socket++) {
      if (queues[socket]!.queuedBytes < queues[shortest]!.queuedBytes) shortest = socket
    }
    queues[SHARED_SOCKET]!.excessMs = 0
    queues[SHARED_SOCKET]!.isOverrun = false
    return shortest
  }

  /**
   * In a FIFO all sockets wait equally long, and one with a lower target would get all the signals. So the target
   * follows the mean round trip of this socket and the TCP ones that have a queue.
   */
  #targetMs(own: SendQueue, nowMs: number): number {
    let count = 0
    let sumMs = 0
    for (let socket = 0; socket < BULK_SENDERS; socket++) {
      const queue = this.#queues[socket]!
      if (queue !== own && !hasTcpQueue(queue, nowMs)) continue
      count += 1
      sumMs += queue.roundTripMs
    }
    return Math.max(TARGET_MS, (sumMs / count | 0) * TARGET_PARTS[count]! >> 8)
  }

  /**
   * In a FIFO, datagrams also wait for TCP's queue. While they hold less than TCP does, they are not its cause. A hash
   * spreads the flows over the workers, so each of the others is taken to have as much TCP queued as this one.
   */
  #checkLimit(own: SendQueue, stepMs: number, nowMs: number): void {
    let tcpBytes = 0
    for (let socket = 0; socket < BULK_SENDERS; socket++) {
      const queue = this.#queues[socket]!
      if (queue !== own && hasTcpQueue(queue, nowMs)) tcpBytes += queue.queuedBytes
    }
    const limitBytes = Math.max(DATAGRAM_BYTES + own.targetBytes, this.#workers * tcpBytes)
    if (own.queuedBytes > limitBytes) own.excessMs = Math.min(own.excessMs + stepMs, BURST_MS)
    else own.excessMs = Math.max(own.excessMs - RECOVERY_FACTOR * stepMs, 0)
    // In KiB, because larger numbers would be allocated.
    own.isOverrun = (own.queuedBytes >> 10) * own.excessMs > (limitBytes >> 10) * BURST_MS
  }
}

function hasTcpQueue(queue: SendQueue, nowMs: number): boolean {
  return queue.source === TCP_SOURCE && queue.queuedBytes > 0 && elapsedMs(queue.sampledMs, nowMs) < IDLE_MS
}
