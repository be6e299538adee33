// hot: records what a traced frame does not show itself: its outer headers, and the choice of the load balancer
//
// They are collected in plane.trace.pending while the frame is processed, and then attached to one of its records.
import { OPENED_FLAGS } from '../../wire/sealed.ts'
import { FLOW_MARK } from '../conntrack/memory.ts'
import { flowWord, NO_FLOW } from '../conntrack/table.ts'
import { MEMBER_PORT, MEMBER_SEALED } from '../fib/image.ts'
import { BACKEND_ADDRESS, SERVICE_AT_TURNS, SERVICE_MARK, SERVICE_SCHEDULER, SERVICE_TURNS } from '../fib/services.ts'
import { backendWord, memberWord, serviceWord } from '../fib/tables.ts'
import { pickedTurn } from '../lb/scheduler.ts'
import { destinationOf, type Plane } from '../plane.ts'
import { DETAIL_BACKENDS, DETAIL_BACKENDS_MAX, DETAIL_FLOW_HASH, DETAIL_IS_ENCRYPTED, DETAIL_MARK, DETAIL_NUMBER,
  DETAIL_PEER, DETAIL_PEER_PORT, DETAIL_ROWS, DETAIL_SCHEDULER, DETAIL_TURN, DETAIL_TURNS, DETAIL_WORDS, RECORD_TRACE,
  RECORD_WORDS, SHIFT_DETAILS } from './memory.ts'

/** Starts to collect the details of plane.frame. */
export function startDetails(plane: Plane): void {
  plane.frame.isDetailed = true
  plane.trace.pending.fill(0)
}

/** @param at the VXLAN header, which forwarding may overwrite */
export function recordReceived(plane: Plane, at: number): void {
  const { pending } = plane.trace
  const source = plane.privatePeers === null ? plane.frame.vtep : plane.privatePeers.wireSource
  pending[DETAIL_PEER] = source
  pending[DETAIL_PEER_PORT] = plane.underlay.sourcePortOf?.(source, at) ?? 0
  pending[DETAIL_IS_ENCRYPTED] = plane.ring.octets[at] === OPENED_FLAGS ? 1 : 0
}

/** @param flow as for Underlay.queue() */
export function recordSent(plane: Plane, member: number, flow: number): void {
  const { pending } = plane.trace
  pending[DETAIL_PEER] = destinationOf(plane, member)
  pending[DETAIL_PEER_PORT] = memberWord(plane.tables, member, MEMBER_PORT)
  pending[DETAIL_IS_ENCRYPTED] = memberWord(plane.tables, member, MEMBER_SEALED)
  pending[DETAIL_FLOW_HASH] = flow
}

/** @param backend the result of pickBackend() */
export function recordChoice(plane: Plane, service: number, backend: number): void {
  const { tables } = plane
  const { pending } = plane.trace
  const turns = serviceWord(tables, service, SERVICE_TURNS)
  const turn = pickedTurn(plane.flows, tables, service, backend)
  pending[DETAIL_MARK] = serviceWord(tables, service, SERVICE_MARK)
  pending[DETAIL_SCHEDULER] = serviceWord(tables, service, SERVICE_SCHEDULER)
  pending[DETAIL_TURN] = turn
  pending[DETAIL_TURNS] = turns
  const first = turn - turn % DETAIL_BACKENDS_MAX
  const at = serviceWord(tables, service, SERVICE_AT_TURNS) + first
  for (let n = 0; n < DETAIL_BACKENDS_MAX && first + n < turns; n++) {
    pending[DETAIL_BACKENDS + n] = backendWord(tables, tables.words[at + n]!, BACKEND_ADDRESS)
  }
}

/** Attaches the details to the record that was written last and is not yet published. */
export function attachDetails(plane: Plane): void {
  const { frame } = plane
  if (!frame.isDetailed) return
  const { details, mask, nextDetails, pending, records, written } = plane.trace
  if (frame.flow !== NO_FLOW) pending[DETAIL_MARK] = flowWord(plane.flows, frame.flow, FLOW_MARK)
  const number = written[0]!
  const row = nextDetails[0]!
  const at = row * DETAIL_WORDS
  nextDetails[0] = (row + 1) % DETAIL_ROWS
  // A sequence lock, as in writeRecord().
  Atomics.exchange(details, at + DETAIL_NUMBER, ~number)
  for (let n = DETAIL_NUMBER + 1; n < DETAIL_WORDS; n++) details[at + n] = pending[n]!
  Atomics.store(details, at + DETAIL_NUMBER, number)
  records[(number & mask) * RECORD_WORDS + RECORD_TRACE]! |= (row + 1) << SHIFT_DETAILS
}
