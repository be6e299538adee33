// hot: what the segments of a connection say about it
//
// A segment with a made-up number ends a connection for nobody, so it must not end the bookkeeping:
// a reset or a FIN counts when it stands where its receiver is, by what that one has acknowledged
// (as in RFC 5961 section 3, but not to the octet). And who goes on speaking was not reset.
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN } from '../../wire/tcp.ts'
import {
  FLOW_HEARD, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, PHASE_CLOSED, PHASE_CLOSING,
  PHASE_DATAGRAMS, PHASE_ESTABLISHED, PHASE_MASK, PHASE_OPENING, type Shard, STATE_RETIRED,
} from './memory.ts'
import {
  changePhase, type Flows, flowWord, isOwnFlow, removeFlow, renewFlow, ROW_MASK, SHARD_SHIFT,
} from './table.ts'

/** The backend has answered the first segment; the client has confirmed that. */
export const ANSWERED = 0x10
const CONFIRMED = 0x20
/** Each side has said that it sends no more. */
const CLIENT_DONE = 0x40
const BACKEND_DONE = 0x80
/** Each side has reset the connection. */
const CLIENT_RESET = 0x100
const BACKEND_RESET = 0x200
/** Each side has acknowledged something, which stands in its half of FLOW_HEARD. */
const CLIENT_HEARD = 0x400
const BACKEND_HEARD = 0x800
const HEARD = CLIENT_HEARD | BACKEND_HEARD
const CLIENT_HALF = 0
const BACKEND_HALF = 16

/**
 * How far the end of a connection may be from what was acknowledged last: 32 MiB ahead, more than
 * Linux has under way by default (tcp_wmem, tcp_rmem); or behind, by the half that is not kept.
 */
const AHEAD_OCTETS_MAX = 1 << 25
const BEHIND_OCTETS_MAX = 1 << 16

/** State of a connection that was found in its middle. */
export const STATE_IN_MIDDLE = PHASE_ESTABLISHED | ANSWERED | CONFIRMED

/**
 * Note a segment of the client. Answers false when it begins another connection, for which the flow
 * has made room: nobody waits for the end of TIME-WAIT here.
 */
export function trackForward(t: Flows, flow: number, flags: number, sequence: number,
  acknowledgment: number, nowSeconds: number): boolean {
  const { rows } = t.shards[flow >>> SHARD_SHIFT]!
  const at = (flow & ROW_MASK) << FLOW_SHIFT
  const state = rows[at + FLOW_STATE]!
  let bits = 0
  if ((flags & (TCP_FIN | TCP_RST)) !== 0) {
    const isTrue = (state & BACKEND_HEARD) === 0 || isNear(rows, at, BACKEND_HALF, sequence)
    if (isTrue) bits = (flags & TCP_RST) !== 0 ? CLIENT_RESET : CLIENT_DONE
  } else if ((flags & TCP_ACK) !== 0) {
    if ((state & CLIENT_RESET) !== 0) Atomics.and(rows, at + FLOW_STATE, ~CLIENT_RESET)
    bits = CLIENT_HEARD
    noteHeard(rows, at, CLIENT_HALF, acknowledgment)
  } else if ((flags & TCP_SYN) !== 0) {
    if (isOver(phaseOf(state))) {
      discardFlow(t, flow, nowSeconds)
      return false
    }
    // Its numbers are new, if it is true; if not, the next segments bring the old ones back.
    if ((state & HEARD) !== 0) Atomics.and(rows, at + FLOW_STATE, ~HEARD)
  }
  if ((flags & TCP_ACK) !== 0 && (state & ANSWERED) !== 0) bits |= CONFIRMED
  note(t, flow, bits, nowSeconds)
  return true
}

/** Note a segment of the backend. Answers false when it is of a connection that is not this one. */
export function trackReply(t: Flows, flow: number, flags: number, sequence: number,
  acknowledgment: number, nowSeconds: number): boolean {
  const { rows } = t.shards[flow >>> SHARD_SHIFT]!
  const at = (flow & ROW_MASK) << FLOW_SHIFT
  const state = rows[at + FLOW_STATE]!
  let bits = 0
  if ((flags & (TCP_FIN | TCP_RST)) !== 0) {
    const isTrue = (state & CLIENT_HEARD) === 0 || isNear(rows, at, CLIENT_HALF, sequence)
    if (isTrue) bits = (flags & TCP_RST) !== 0 ? BACKEND_RESET : BACKEND_DONE
  } else {
    if ((flags & TCP_SYN) !== 0 && isOver(phaseOf(state))) {
      // A direct connection has the ports of one that is over.
      discardFlow(t, flow, nowSeconds)
      return false
    }
    if ((flags & TCP_ACK) !== 0) {
      if ((state & BACKEND_RESET) !== 0) Atomics.and(rows, at + FLOW_STATE, ~BACKEND_RESET)
      bits = (flags & TCP_SYN) !== 0 ? BACKEND_HEARD | ANSWERED : BACKEND_HEARD
      noteHeard(rows, at, BACKEND_HALF, acknowledgment)
    }
  }
  note(t, flow, bits, nowSeconds)
  return true
}

/** Whether both sides have closed the connection, or one has reset it. */
export function isFlowOver(t: Flows, flow: number): boolean {
  return isOver(phaseOf(flowWord(t, flow, FLOW_STATE)))
}

/** Whether the backend has sent segments but never a SYN, as it does if it has another connection with the same ports. */
export function isMistakenByBackend(t: Flows, flow: number): boolean {
  const state = flowWord(t, flow, FLOW_STATE)
  return (state & ANSWERED) === 0 && (state & (BACKEND_HEARD | BACKEND_DONE)) !== 0
}

/** Frees the flow's addresses and ports at once, whichever worker owns it. */
export function discardFlow(t: Flows, flow: number, nowSeconds: number): void {
  if (isOwnFlow(t, flow)) removeFlow(t, flow & ROW_MASK)
  else note(t, flow, STATE_RETIRED | CLIENT_RESET, nowSeconds)
}

/** Restarts the flow's idle time. */
export function touchFlow(t: Flows, flow: number, nowSeconds: number): void {
  note(t, flow, 0, nowSeconds)
}

/**
 * Put a row that is silent for too long where it belongs, if another worker has heard more of it.
 * Answers whether there was need.
 */
export function settlePhase(shard: Shard, row: number, nowSeconds: number): boolean {
  const state = shard.rows[(row << FLOW_SHIFT) + FLOW_STATE]!
  const phase = phaseOf(state)
  if (phase === (state & PHASE_MASK)) return false
  changePhase(shard, row, phase, nowSeconds)
  return true
}

/** Keep the upper half of what one side has acknowledged: it changes once in 64 KiB. */
function noteHeard(rows: Int32Array, at: number, half: number, acknowledgment: number): void {
  const change = (rows[at + FLOW_HEARD]! >> half ^ acknowledgment >> 16) & 0xffff
  if (change !== 0) Atomics.xor(rows, at + FLOW_HEARD, change << half)
}

/** Whether the sequence number is near what the other side, whose half it is, has acknowledged. */
function isNear(rows: Int32Array, at: number, half: number, sequence: number): boolean {
  const ahead = sequence - (rows[at + FLOW_HEARD]! >> half << 16) | 0
  return ahead >= -BEHIND_OCTETS_MAX && ahead < AHEAD_OCTETS_MAX
}

function isOver(state: number): boolean {
  const phase = state & PHASE_MASK
  return phase === PHASE_CLOSING || phase === PHASE_CLOSED
}

function note(t: Flows, flow: number, bits: number, nowSeconds: number): void {
  const shard = t.shards[flow >>> SHARD_SHIFT]!
  const { rows } = shard
  const row = flow & ROW_MASK
  const at = row << FLOW_SHIFT
  let state = rows[at + FLOW_STATE]!
  if ((state & bits) !== bits) {
    Atomics.or(rows, at + FLOW_STATE, bits)
    state = rows[at + FLOW_STATE]!
  }
  const phase = phaseOf(state)
  if (phase !== (state & PHASE_MASK)) {
    if (isOwnFlow(t, flow)) changePhase(shard, row, phase, nowSeconds)
    return
  }
  // Once it is over, its time runs out whatever still comes.
  if (rows[at + FLOW_SEEN_SECONDS] === nowSeconds || isOver(state) || (state & STATE_RETIRED) !== 0) return
  if (isOwnFlow(t, flow)) renewFlow(shard, row, nowSeconds)
  else rows[at + FLOW_SEEN_SECONDS] = nowSeconds
}

/** What the bits amount to. */
export function phaseOf(state: number): number {
  if ((state & PHASE_MASK) === PHASE_DATAGRAMS) return PHASE_DATAGRAMS
  if ((state & (CLIENT_RESET | BACKEND_RESET)) !== 0) return PHASE_CLOSED
  if ((state & (CLIENT_DONE | BACKEND_DONE)) === (CLIENT_DONE | BACKEND_DONE)) return PHASE_CLOSING
  return (state & (ANSWERED | CONFIRMED)) === (ANSWERED | CONFIRMED) ? PHASE_ESTABLISHED
    : PHASE_OPENING
}
