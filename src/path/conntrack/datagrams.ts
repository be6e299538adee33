// hot: the states of a UDP flow, and which flow gives up its source port first
//
// UDP has no end, so time distinguishes a single exchange from a conversation, as in Linux's nf_conntrack_proto_udp.c.
// The flow of a published port is brief until a datagram passes at least STREAM_SECONDS after its first one. Until
// then, FLOW_SEEN_SECONDS is the time of the first one.
import { FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, PHASE_DATAGRAMS, RESPONSE_SECONDS, STATE_BRIEF,
  STATE_CONTINUED } from './memory.ts'
import { type Flows, flowWord, isOwnFlow, promoteFlow, ROW_MASK, SHARD_SHIFT } from './table.ts'
import { ANSWERED, touchFlow } from './tracking.ts'

export const STATE_FIRST_DATAGRAM = PHASE_DATAGRAMS | STATE_BRIEF
export const STREAM_SECONDS = 2
/** The default of net.netfilter.nf_conntrack_udp_timeout_stream. Keepalive intervals are shorter. */
const ABANDONED_SECONDS = 120

/** Ranks of flows whose port a new flow wants. Between these two are the conversations that may only be pausing. */
export const RANK_IN_USE = 0
export const RANK_ENDED = 1 << 16

export function trackDatagram(t: Flows, flow: number, isReply: boolean, nowSeconds: number): void {
  const shard = t.shards[flow >>> SHARD_SHIFT]!
  const { rows } = shard
  const at = (flow & ROW_MASK) << FLOW_SHIFT
  const state = rows[at + FLOW_STATE]!
  if (isBrief(state)) {
    if (nowSeconds - rows[at + FLOW_SEEN_SECONDS]! < STREAM_SECONDS) {
      if (isReply && (state & ANSWERED) === 0) Atomics.or(rows, at + FLOW_STATE, ANSWERED)
      return
    }
    Atomics.or(rows, at + FLOW_STATE, STATE_CONTINUED)
  }
  if ((state & STATE_BRIEF) !== 0 && isOwnFlow(t, flow)) promoteFlow(shard, flow & ROW_MASK)
  touchFlow(t, flow, nowSeconds)
}

/** The flow with the highest rank gives up its port. One that may await a response keeps it: the next client would get that. */
export function datagramRank(t: Flows, flow: number, nowSeconds: number): number {
  const state = flowWord(t, flow, FLOW_STATE)
  const idleSeconds = nowSeconds - flowWord(t, flow, FLOW_SEEN_SECONDS)
  const endSeconds = !isBrief(state) ? ABANDONED_SECONDS : (state & ANSWERED) !== 0 ? STREAM_SECONDS : RESPONSE_SECONDS
  if (idleSeconds >= endSeconds) return RANK_ENDED + idleSeconds
  return idleSeconds >= RESPONSE_SECONDS ? idleSeconds : RANK_IN_USE
}

function isBrief(state: number): boolean {
  return (state & (STATE_BRIEF | STATE_CONTINUED)) === STATE_BRIEF
}
