// hot: writes records of frames into the worker's ring
import { IPV6_ADDRESS_BYTES, isUnknownSender, unknownSenderAt } from '../../kernel/io/port.ts'
import type { Frame } from '../frame.ts'
import type { Plane } from '../plane.ts'
import {
  INGRESS, OUTCOME_DIRECTION, OUTCOME_POLICY, OUTCOME_VERDICT, OUTCOME_WORDS, VERDICT_DENIED,
} from '../policy/state.ts'
import {
  CHECK_BITS, CHECK_IS_REPLY, HEAD_OCTETS, RECORD_COPIES, RECORD_FLAGS, RECORD_GENERATION, RECORD_HEAD, RECORD_LENGTH,
  RECORD_NUMBER, RECORD_PLACE, RECORD_POLICY_IN, RECORD_POLICY_OUT, RECORD_TIME, RECORD_TRACE, RECORD_VNI, RECORD_WORDS,
  FLAG_SENDER_IN_HEAD, HOP_FROM_TUNNEL, SENDER_AT, SHIFT_CHECKS, SHIFT_COUNTER, SHIFT_HOP,
} from './memory.ts'

/**
 * Writes the next record, with the time of STAMP_BATCH or STAMP_FRAME. publishRecord() makes it visible to readers; an
 * unpublished record is overwritten. The last fields are 0 until setOutcome().
 */
export function writeRecord(plane: Plane, hop: number, stamp: number, trace: number, place: number, vni: number,
  frame: Frame): void {
  const { records, stampMs, times, view, mask, written } = plane.trace
  const number = written[0]!
  const row = (number & mask) * RECORD_WORDS
  // The number is a sequence lock. An atomic store only releases, so on arm64 the stores below could become visible
  // before it. An exchange also acquires, and pairs with the compareExchange of reader.ts.
  Atomics.exchange(records, row + RECORD_NUMBER, ~number)
  times[(row + RECORD_TIME) >> 1] = stampMs[stamp]!
  records[row + RECORD_TRACE] = trace
  records[row + RECORD_PLACE] = place
  records[row + RECORD_LENGTH] = frame.lengthOctets
  records[row + RECORD_VNI] = vni
  records[row + RECORD_GENERATION] = plane.tables.generation
  records[row + RECORD_COPIES] = 0
  records[row + RECORD_FLAGS] = hop << SHIFT_HOP
  const from = plane.ring.view
  const to = (row + RECORD_HEAD) * 4
  // The reader discards the bytes after a shorter frame: see reader.ts.
  for (let at = 0; at < HEAD_OCTETS; at += 4) view.setInt32(to + at, from.getInt32(frame.at + at))
  if (hop !== HOP_FROM_TUNNEL || !isUnknownSender(place) || plane.trace.senderNames[0] === 0) return
  const sender = unknownSenderAt(plane.trace.senderNames[0]!, place)
  for (let at = 0; at < IPV6_ADDRESS_BYTES; at += 4) view.setInt32(to + SENDER_AT + at, from.getInt32(sender + at))
  records[row + RECORD_FLAGS]! |= FLAG_SENDER_IN_HEAD
}

/** Sets the outcome of the last written record, which is not published yet. */
export function setOutcome(plane: Plane, counter: number, copies: number, flags: number): void {
  const { records, mask, written } = plane.trace
  const row = (written[0]! & mask) * RECORD_WORDS
  records[row + RECORD_COPIES] = copies
  records[row + RECORD_FLAGS]! |= flags | counter << SHIFT_COUNTER
}

/**
 * Adds the policy check of the packet in one direction to that record, if it explains the record: a flooded frame may
 * be both delivered and denied.
 */
export function setCheck(plane: Plane, way: number, isDenied: boolean): void {
  const { records, mask, written } = plane.trace
  const { outcomes } = plane.policy
  const at = way * OUTCOME_WORDS
  const verdict = outcomes[at + OUTCOME_VERDICT]!
  if (outcomes[at + OUTCOME_POLICY] === 0 || (verdict === VERDICT_DENIED) !== isDenied) return
  const row = (written[0]! & mask) * RECORD_WORDS
  const check = verdict | (outcomes[at + OUTCOME_DIRECTION] === way ? 0 : CHECK_IS_REPLY)
  records[row + RECORD_FLAGS]! |= check << SHIFT_CHECKS + way * CHECK_BITS
  records[row + (way === INGRESS ? RECORD_POLICY_IN : RECORD_POLICY_OUT)] = outcomes[at + OUTCOME_POLICY]!
}

export function publishRecord(plane: Plane): void {
  const { records, mask, written } = plane.trace
  const number = written[0]!
  Atomics.store(records, (number & mask) * RECORD_WORDS + RECORD_NUMBER, number)
  Atomics.store(written, 0, (number + 1) | 0)
}
