// Warms up the tracing code. The first traced packets would otherwise run cold code, and show its milliseconds as their
// latency. So a few synthetic packets take the same path first; they go nowhere, and are recorded separately.
import { ETHERTYPE_IPV4, writeEtherHeader } from '../../wire/ether.ts'
import { ICMP_ECHO_REQUEST } from '../../wire/icmp.ts'
import { IPV4_HEADER_OCTETS, PROTOCOL_ICMP, writeIpv4Header } from '../../wire/ipv4.ts'
import type { Plane } from '../plane.ts'
import { FOLLOWED_PER_SECOND } from './choose.ts'
import { followFromPort } from './follow.ts'
import { makeTrace, makeTraceControl, makeTraceRing, ON_PORTS } from './memory.ts'
import { TraceFilters } from './reader.ts'

const L3_AT = 14
const L4_AT = L3_AT + IPV4_HEADER_OCTETS
const ECHO_OCTETS = 8

/** Sends nothing, and changes neither counters nor tables. */
export function warmTrace(plane: Plane): void {
  const slot = plane.ports.findIndex(port => port !== undefined)
  if (slot < 0) return
  const { ring: { view }, scratch, trace } = plane
  const control = makeTraceControl()
  new TraceFilters(control).add({ kind: 'trace' })
  plane.trace = makeTrace({ control, ring: makeTraceRing() }, trace.originMs, 1)
  writeEtherHeader(view, scratch, 2, 1, 2, 2, ETHERTYPE_IPV4)
  writeIpv4Header(view, scratch + L3_AT, IPV4_HEADER_OCTETS + ECHO_OCTETS, PROTOCOL_ICMP, 64, 0, 1, 2, 0, true)
  view.setUint8(scratch + L4_AT, ICMP_ECHO_REQUEST)
  for (let n = 0; n < FOLLOWED_PER_SECOND; n++) {
    followFromPort(plane, slot, scratch, L4_AT + ECHO_OCTETS, ON_PORTS, () => {})
  }
  plane.trace = trace
}
