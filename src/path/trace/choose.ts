// hot: selects the frames to record: by the filters in the control block, or as the reply to a traced frame
import { ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST, ICMPV6_ECHO_REPLY, ICMPV6_ECHO_REQUEST } from '../../wire/icmp.ts'
import { PROTOCOL_ICMP, PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { PROTOCOL_ICMPV6 } from '../../wire/ipv6.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { isInitialSyn } from '../../wire/tcp.ts'
import { COUNT_TRACE_LIMITED } from '../counters.ts'
import type { Frame } from '../frame.ts'
import { hash3 } from '../hash.ts'
import type { Plane } from '../plane.ts'
import { destinationKey, sourceKey } from './address-key.ts'
import {
  ANSWER_DESTINATION, ANSWER_PORTS, ANSWER_PROTOCOL, ANSWER_SECONDS, ANSWER_SOURCE, ANSWER_TRACE,
  ANSWER_UNTIL, ANSWER_WORDS, ANSWERS, ANSWERS_AT, CONTROL_ANSWERS_UNTIL, CONTROL_ON, FILTER_FROM, FILTER_KIND,
  FILTER_LEFT, FILTER_PORT, FILTER_PROTOCOL, FILTER_TO, FILTER_VNI, FILTER_WORDS, FILTERS_AT, FILTERS_END, IS_ANSWER,
  KIND_CAPTURE, KIND_NONE, KIND_TRACE, ON_ANSWERS, STAMP_BATCH, TRACE_MAX,
} from './memory.ts'

/**
 * How many frames a worker traces per second, from its own filters and from other nodes' marks. Each traced frame is
 * sent alone, so a peer must not be able to slow this node down by marking all its frames.
 */
export const FOLLOWED_PER_SECOND = 1000

/** The lowest KIND_ of the filters that match plane.frame. Its records include those that the higher kinds need. */
export function chooseFilter(plane: Plane, vni: number, mayTrace: boolean): number {
  const { frame } = plane
  const { control } = plane.trace
  const view = plane.ring.view
  const source = sourceKey(view, frame)
  const destination = destinationKey(view, frame)
  const port = hasPorts(frame) ? view.getUint16(frame.l4At + 2) : -2
  let chosen = KIND_NONE
  let chosenAt = 0
  for (let at = FILTERS_AT; at < FILTERS_END; at += FILTER_WORDS) {
    const kind = control[at + FILTER_KIND]!
    if (kind === KIND_NONE || control[at + FILTER_LEFT] === 0 || (chosen !== KIND_NONE && kind >= chosen)) continue
    if (kind === KIND_TRACE && !(mayTrace && beginsFlow(view, frame))) continue
    if (control[at + FILTER_VNI] !== -1 && control[at + FILTER_VNI] !== vni) continue
    if (!fitsProtocol(control[at + FILTER_PROTOCOL]!, frame.protocol, kind === KIND_CAPTURE)) continue
    if (control[at + FILTER_FROM] !== 0 && control[at + FILTER_FROM] !== source) continue
    if (control[at + FILTER_TO] !== 0 && control[at + FILTER_TO] !== destination) continue
    if (control[at + FILTER_PORT] !== -1 && control[at + FILTER_PORT] !== port) continue
    chosen = kind
    chosenAt = at
  }
  // Two workers may both take the last one, and then one frame too many is traced.
  if (chosen !== KIND_NONE && control[chosenAt + FILTER_LEFT]! > 0) Atomics.sub(control, chosenAt + FILTER_LEFT, 1)
  return chosen
}

/**
 * ICMP also matches ICMPv6, except in a capture.
 * @param wanted -1 for any protocol
 */
export function fitsProtocol(wanted: number, protocol: number, isCapture: boolean): boolean {
  return wanted === -1 || wanted === protocol || (!isCapture && wanted === PROTOCOL_ICMP && isIcmp(protocol))
}

function isIcmp(protocol: number): boolean {
  return protocol === PROTOCOL_ICMP || protocol === PROTOCOL_ICMPV6
}

/** Whether an ICMP or ICMPv6 message has the type for its protocol. */
function hasType(view: DataView, frame: Frame, icmp: number, icmpv6: number): boolean {
  return frame.l4Octets >= 8 && view.getUint8(frame.l4At) === (frame.protocol === PROTOCOL_ICMP ? icmp : icmpv6)
}

/**
 * Whether a reply to the frame can be recognized: the first segment of a connection, an echo request, or any datagram.
 */
function beginsFlow(view: DataView, frame: Frame): boolean {
  if (isIcmp(frame.protocol)) return hasType(view, frame, ICMP_ECHO_REQUEST, ICMPV6_ECHO_REQUEST)
  if (frame.protocol !== PROTOCOL_TCP) return frame.protocol === PROTOCOL_UDP
  return isInitialSyn(frame.tcpFlags)
}

function hasPorts(frame: Frame): boolean {
  return (frame.protocol === PROTOCOL_TCP || frame.protocol === PROTOCOL_UDP) && frame.l4Octets >= 4
}

/** Whether one more frame may be traced in this second. */
export function mayFollow(plane: Plane): boolean {
  const { followed } = plane.trace
  if (followed[0] !== plane.nowSeconds) {
    followed[0] = plane.nowSeconds
    followed[1] = 0
  }
  if (followed[1]! >= FOLLOWED_PER_SECOND) {
    plane.counters[COUNT_TRACE_LIMITED]! += 1
    return false
  }
  followed[1]! += 1
  return true
}

/** An ID for a frame that is to be traced. It is random, so that two nodes rarely choose the same. */
export function drawTrace(plane: Plane): number {
  const { chance } = plane.trace
  let x = chance[0]!
  x ^= x << 13
  x ^= x >>> 17
  x ^= x << 5
  chance[0] = x
  return 1 + (x >>> 8) % TRACE_MAX
}

/** Call when plane.frame is delivered to a task: the first frame in the reverse direction counts as its reply. */
export function awaitAnswer(plane: Plane, trace: number): void {
  const { frame } = plane
  const { control } = plane.trace
  const view = plane.ring.view
  if (frame.protocol < 0 || frame.l4Octets < 8) return
  const source = destinationKey(view, frame)
  const destination = sourceKey(view, frame)
  const ports = flowWord(view, frame, true)
  const at = answerRow(frame.protocol, source, destination, ports)
  const until = nowSeconds(plane) + ANSWER_SECONDS
  Atomics.store(control, at + ANSWER_TRACE, 0)
  control[at + ANSWER_PROTOCOL] = frame.protocol
  control[at + ANSWER_SOURCE] = source
  control[at + ANSWER_DESTINATION] = destination
  control[at + ANSWER_PORTS] = ports
  control[at + ANSWER_UNTIL] = until
  Atomics.store(control, at + ANSWER_TRACE, trace)
  Atomics.store(control, CONTROL_ANSWERS_UNTIL, until)
  Atomics.or(control, CONTROL_ON, ON_ANSWERS)
}

/** The trace that plane.frame replies to, with IS_ANSWER added, or 0. Only the first reply counts. */
export function takeAnswer(plane: Plane): number {
  const { frame } = plane
  const { control } = plane.trace
  const view = plane.ring.view
  if (frame.protocol < 0 || frame.l4Octets < 8) return 0
  if (isIcmp(frame.protocol) && !hasType(view, frame, ICMP_ECHO_REPLY, ICMPV6_ECHO_REPLY)) return 0
  const source = sourceKey(view, frame)
  const destination = destinationKey(view, frame)
  const ports = flowWord(view, frame, false)
  const at = answerRow(frame.protocol, source, destination, ports)
  if (control[at + ANSWER_TRACE] === 0 || control[at + ANSWER_PROTOCOL] !== frame.protocol
    || control[at + ANSWER_SOURCE] !== source || control[at + ANSWER_DESTINATION] !== destination
    || control[at + ANSWER_PORTS] !== ports || control[at + ANSWER_UNTIL]! < nowSeconds(plane)) return 0
  const trace = Atomics.exchange(control, at + ANSWER_TRACE, 0)
  return trace === 0 ? 0 : trace | IS_ANSWER
}

/** Stops checking frames for replies once none can arrive any more. */
export function endAnswers(plane: Plane): void {
  const { control } = plane.trace
  if (Atomics.load(control, CONTROL_ANSWERS_UNTIL) >= nowSeconds(plane)) return
  Atomics.and(control, CONTROL_ON, ~ON_ANSWERS)
  // Another worker may have started to wait meanwhile: it writes the time first, and then the bit.
  if (Atomics.load(control, CONTROL_ANSWERS_UNTIL) >= nowSeconds(plane)) Atomics.or(control, CONTROL_ON, ON_ANSWERS)
}

/** By the machine's clock, which all workers share. */
function nowSeconds(plane: Plane): number {
  return Math.floor(plane.trace.stampMs[STAMP_BATCH]! / 1000)
}

/** Both ports, or the identifier and sequence number of an echo, which are the same in both directions. */
function flowWord(view: DataView, frame: Frame, isReverse: boolean): number {
  if (isIcmp(frame.protocol)) return view.getInt32(frame.l4At + 4)
  const ports = view.getInt32(frame.l4At)
  return isReverse ? swapPorts(ports) : ports
}

function answerRow(protocol: number, source: number, destination: number, ports: number): number {
  return ANSWERS_AT + (hash3(protocol, source, destination, ports) & (ANSWERS - 1)) * ANSWER_WORDS
}
