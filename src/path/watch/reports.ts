// Reads what a packet worker has reported while a client watches flows.
import { IpAddress } from '../../base/ip.ts'
import { formatIpv4 } from '../../base/text.ts'
import { recordAt, REPORT_COUNT, REPORT_MICROS, RING_READ, RING_WRITTEN } from '../policy/report-ring.ts'
import { AT_DESTINATION, DESTINATION_IS_IPV6, FLOW_REPORT_DESTINATION, FLOW_REPORT_FLAGS, FLOW_REPORT_KIND,
  FLOW_REPORT_PORTS, FLOW_REPORT_SECOND, FLOW_REPORT_SOURCE, FROM_CLIENT, IS_AUDITED, IS_ONGOING, MANY_PEERS,
  MANY_PORTS, SOURCE_IS_IPV6, STATE_MASK, STATE_PENDING, WAS_PENDING } from './state.ts'

/** From STATE_PENDING on. */
const STATES = ['pending', 'answered', 'refused', 'denied', 'no-backend'] as const

export type FlowReport = Readonly<{
  vni: number
  /** Addresses; null: one of many outside peers. Behind a VIP, the destination is the backend if there is one. */
  source: string | null
  destination: string | null
  /** The IP protocol number. */
  protocol: number
  /** null: the protocol has none, or it is one of many. */
  port: number | null
  publishedPort: number | null
  state: typeof STATES[number]
  /** It was seen at the port of the destination, not of the source. */
  isAtDestination: boolean
  isAudited: boolean
  /** These connections were reported in this state before, and still carry traffic. */
  isOngoing: boolean
  /** Equal in the report of a pending connection and in that of its outcome; null in all others. */
  attempt: string | null
  count: number
  ageMs: number
}>

/** Takes the unread reports of one worker. @param nowMs by the workers' clock */
export function takeFlowReports(memory: SharedArrayBuffer, nowMs: number): FlowReport[] {
  const ring = new Int32Array(memory)
  const written = Atomics.load(ring, RING_WRITTEN)
  const reports: FlowReport[] = []
  for (let number = ring[RING_READ]!; number !== written; number = number + 1 | 0) {
    reports.push(takeReport(ring.subarray(recordAt(number)), nowMs))
  }
  Atomics.store(ring, RING_READ, written)
  return reports
}

function takeReport(record: Int32Array, nowMs: number): FlowReport {
  const [flags, kind, ports] = [record[FLOW_REPORT_FLAGS]!, record[FLOW_REPORT_KIND]!, record[FLOW_REPORT_PORTS]!]
  const has = (bits: number): boolean => (flags & bits) !== 0
  const isPeerSource = has(AT_DESTINATION | FROM_CLIENT)
  const source = has(MANY_PEERS) && isPeerSource ? null : addressAt(record, FLOW_REPORT_SOURCE, has(SOURCE_IS_IPV6))
  const destination = has(MANY_PEERS) && !isPeerSource ? null
    : addressAt(record, FLOW_REPORT_DESTINATION, has(DESTINATION_IS_IPV6))
  const state = STATES[(flags & STATE_MASK) - STATE_PENDING]!
  const isPaired = has(WAS_PENDING) || (state === 'pending' && !has(IS_ONGOING))
  return {
    vni: kind & 0xffffff,
    source,
    destination,
    protocol: kind >>> 24,
    port: ports & 0xffff || null,
    publishedPort: ports >>> 16 || null,
    state,
    isAtDestination: has(AT_DESTINATION),
    isAudited: has(IS_AUDITED),
    isOngoing: has(IS_ONGOING),
    attempt: isPaired
      ? [kind, source, destination, has(MANY_PORTS) || ports, isPeerSource, record[FLOW_REPORT_SECOND]].join() : null,
    count: Atomics.exchange(record, REPORT_COUNT, 0) >>> 0,
    ageMs: Math.max(0, nowMs * 1000 - record[REPORT_MICROS]! | 0) / 1000,
  }
}

function addressAt(record: Int32Array, at: number, isIpv6: boolean): string {
  if (!isIpv6) return formatIpv4(record[at]! >>> 0)
  return String(
    new IpAddress(6, record.subarray(at, at + 4).reduce((value, word) => value << 32n | BigInt(word >>> 0), 0n)),
  )
}
