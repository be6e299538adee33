// Reads what a packet worker has reported about the connections of guarded tasks.
import { IpAddress } from '../../base/ip.ts'
import {
  recordAt, REPORT_COUNT, REPORT_DESTINATION_PORT, REPORT_DIRECTION, REPORT_FLAGS, REPORT_IS_AMBIGUOUS,
  REPORT_IS_ENDPOINT, REPORT_IS_IPV6, REPORT_KIND, REPORT_PEER, REPORT_PEER_NUMBER, REPORT_POLICY, REPORT_TASK,
  REPORT_VERDICT, RING_READ, RING_WRITTEN,
} from './report-ring.ts'
import { INGRESS, VERDICT_ALLOWED } from './state.ts'

/** From VERDICT_ALLOWED on. */
export const VERDICT_NAMES = ['allowed', 'audited', 'denied'] as const

/** A connection is reported when it starts, when its verdict changes, and again after a restart. */
export type ConnectionReport = Readonly<{
  /** As in the GuardRow. */
  task: number
  vni: number
  /** Of the connection: 'ingress' if the peer opened it. */
  direction: 'ingress' | 'egress'
  /** Behind a VIP, the backend. */
  peer: IpAddress
  /** The address is that of a known endpoint, and the frame had that endpoint's MAC. Only then do selectors match. */
  isEndpoint: boolean
  /** As in that endpoint's PeerRow at the time; 0 if it had none. */
  peerNumber: number
  /** The IP protocol number. */
  protocol: number
  /** The destination port of TCP and UDP; otherwise 0. */
  port: number
  verdict: typeof VERDICT_NAMES[number]
  /** The policy that allows it, or else one that selects the task. 0: none restricts this direction, or it is closed. */
  policy: number
  /**
   * It was first seen in mid-stream, and its ports do not show which side opened it. `direction` and `port` may be
   * wrong.
   */
  isAmbiguous: boolean
  /** Connections. A denied attempt leaves no state, so each of its packets counts. */
  count: number
}>

/** Takes the unread reports of one worker. Call it from one thread, about once a second. Equal reports may repeat. */
export function takeReports(memory: SharedArrayBuffer): ConnectionReport[] {
  const ring = new Int32Array(memory)
  const written = Atomics.load(ring, RING_WRITTEN)
  const reports: ConnectionReport[] = []
  for (let number = ring[RING_READ]!; number !== written; number = number + 1 | 0) {
    const at = recordAt(number)
    const word = (which: number): number => ring[at + which]!
    const has = (flag: number): boolean => (word(REPORT_FLAGS) & flag) !== 0
    const peer = [...ring.subarray(at + REPORT_PEER, at + REPORT_PEER + (has(REPORT_IS_IPV6) ? 4 : 1))]
    reports.push({
      task: word(REPORT_TASK),
      vni: word(REPORT_KIND) & 0xffffff,
      direction: word(REPORT_DIRECTION) === INGRESS ? 'ingress' : 'egress',
      peer: new IpAddress(has(REPORT_IS_IPV6) ? 6 : 4, peer.reduce((value, part) => value << 32n | BigInt(part >>> 0), 0n)),
      isEndpoint: has(REPORT_IS_ENDPOINT),
      peerNumber: word(REPORT_PEER_NUMBER),
      protocol: word(REPORT_KIND) >>> 24,
      port: word(REPORT_DESTINATION_PORT),
      verdict: VERDICT_NAMES[word(REPORT_VERDICT) - VERDICT_ALLOWED]!,
      policy: word(REPORT_POLICY),
      isAmbiguous: has(REPORT_IS_AMBIGUOUS),
      count: Atomics.exchange(ring, at + REPORT_COUNT, 0) >>> 0,
    })
  }
  Atomics.store(ring, RING_READ, written)
  return reports
}
