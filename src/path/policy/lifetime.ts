// hot: how long a connection stays in the table
//
// Only a connection that both sides use is protected. Closed ones, and those without a reply, are evicted for new ones,
// so neither a SYN flood nor a high rate of short connections fills the table.
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { TCP_FIN, TCP_RST, TCP_SYN } from '../../wire/tcp.ts'
import { CLOSED_SECONDS, DATAGRAMS_SECONDS, ESTABLISHED_SECONDS, OPENING_SECONDS } from '../conntrack/memory.ts'
import { type Connections, directionOf, KEY_KIND, leaseOf, renewConnection, ROW_PROGRESS, rowOf } from './connections.ts'

// Bits of ROW_PROGRESS.
/** The server has replied; the client has sent more after that. */
const ANSWERED = 1
const CONFIRMED = 2
/** Two bits each, shifted by the direction of the packet. */
const FINISHED = 4
const RESET = 16
const BOTH_FINISHED = FINISHED | FINISHED << 1
const ANY_RESET = RESET | RESET << 1
/** It was first seen in mid-stream, and either side may have opened it. */
export const AMBIGUOUS = 64

/** For so long after a packet, a reply is likely. */
const REPLY_SECONDS = 3

/** Notes a packet that passes. @param way its direction @param flags of TCP, or 0 */
export function noteProgress(t: Connections, connection: number, way: number, flags: number): void {
  const at = rowOf(connection) + ROW_PROGRESS
  const progress = t.rows[at]!
  let bits = way !== directionOf(connection) ? ANSWERED
    : (progress & ANSWERED) !== 0 && (flags & TCP_SYN) === 0 ? CONFIRMED : 0
  if ((flags & TCP_FIN) !== 0) bits |= FINISHED << way
  if ((flags & TCP_RST) !== 0) bits |= RESET << way
  // A side that goes on sending has not reset the connection.
  else if ((progress & RESET << way) !== 0) Atomics.and(t.rows, at, ~(RESET << way))
  if ((progress & bits) !== bits) Atomics.or(t.rows, at, bits)
}

/** Whether a SYN in the direction `way` repeats the one that opened this connection. */
export function isRepeatedSyn(t: Connections, connection: number, way: number): boolean {
  return way === directionOf(connection) && (t.rows[rowOf(connection) + ROW_PROGRESS]! & ~ANSWERED) === 0
}

/** @param isPublished its UDP rows are not protected: clients that get one source port in turn look like one conversation */
export function extendLifetime(t: Connections, connection: number, protocol: number, nowSeconds: number,
  isPublished = false): void {
  const lease = leaseOf(t, connection)
  const progress = t.rows[rowOf(connection) + ROW_PROGRESS]!
  const isClosed = (progress & ANY_RESET) !== 0 || (progress & BOTH_FINISHED) === BOTH_FINISHED
  const isInUse = !isClosed && (progress & CONFIRMED) !== 0
  const seconds = isClosed ? CLOSED_SECONDS : !isInUse ? OPENING_SECONDS
    : protocol === PROTOCOL_TCP ? ESTABLISHED_SECONDS : DATAGRAMS_SECONDS
  renewConnection(t, connection, lease, nowSeconds + seconds, isInUse && (protocol === PROTOCOL_TCP || !isPublished))
}

/** Whether the unprotected row at `at` is a handshake in progress, or a recent request without a reply. */
export function isPending(t: Connections, at: number, secondsLeft: number): boolean {
  if (Math.abs(OPENING_SECONDS - secondsLeft) >= REPLY_SECONDS) return false
  return t.rows[at + KEY_KIND]! >>> 24 === PROTOCOL_TCP || (t.rows[at + ROW_PROGRESS]! & ANSWERED) === 0
}

/** Whether the protected row at `at` is not TCP, and expects no reply. */
export function isIdleDatagram(t: Connections, at: number, secondsLeft: number): boolean {
  return t.rows[at + KEY_KIND]! >>> 24 !== PROTOCOL_TCP && DATAGRAMS_SECONDS - secondsLeft >= REPLY_SECONDS
}
