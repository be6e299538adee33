// hot: what a packet worker keeps while a client watches flows, and the layout of its reports
import { makeReportWriter, type ReportWriter } from '../policy/report-ring.ts'
import { makePacket, type Packet } from '../policy/state.ts'

// The words of a record in the report ring. An address has four.
export const FLOW_REPORT_SOURCE = 0
export const FLOW_REPORT_DESTINATION = 4
/** As KEY_KIND. */
export const FLOW_REPORT_KIND = 8
/** The published port in the upper 16 bits, the destination port in the lower. */
export const FLOW_REPORT_PORTS = 9
/** A state, and the bits below. */
export const FLOW_REPORT_FLAGS = 10
/** The low bits of the second in which the connection opened. They pair a STATE_PENDING report with its outcome. */
export const FLOW_REPORT_SECOND = 11

/** Nothing has been reported about the connection. */
export const STATE_UNREPORTED = 0
export const STATE_PENDING = 1
export const STATE_ANSWERED = 2
export const STATE_REFUSED = 3
export const STATE_DENIED = 4
export const STATE_NO_BACKEND = 5
export const STATE_MASK = 7

/** The connection is reported without its port, or without the address of its peer: see report.ts. */
export const MANY_PORTS = 1 << 3
export const MANY_PEERS = 1 << 4
export const WAS_PENDING = 1 << 5
/** The state is unchanged, and the connection still carries traffic. */
export const IS_ONGOING = 1 << 6
export const IS_AUDITED = 1 << 7
/** A task has reached itself through its VIP. */
export const IS_HAIRPIN = 1 << 8
export const AT_DESTINATION = 1 << 9
export const SOURCE_IS_IPV6 = 1 << 10
export const DESTINATION_IS_IPV6 = 1 << 11
export const FROM_CLIENT = 1 << 12

export const ADMITTED_SLOTS = 16_384
export const BUDGET_SLOTS = 4096

export type WatchSpec = Readonly<{
  /** Keeps the rows of this collection apart from those of earlier ones. */
  session: number
  /** Of this worker: see makeReportMemory(). */
  reports: SharedArrayBuffer
  /** Shared. Word 0 counts the connections that could not be reported. */
  lost: Int32Array
  /** listenerKey() of each listening TCP port, and of port 0 for each slot whose listeners are known. */
  listeners: ReadonlySet<number>
}>

export type Watch = {
  readonly session: number
  readonly startSeconds: number
  readonly reports: ReportWriter
  readonly lost: Int32Array
  listeners: ReadonlySet<number>
  readonly packet: Packet
  /** Hashes of the records that are reported in full. */
  readonly admitted: Int32Array
  /** By hash: a second times 256, plus the records that were admitted in it. */
  readonly budgets: Int32Array
}

export function listenerKey(slot: number, port: number): number {
  return slot << 16 | port
}

export function makeWatch({ listeners, lost, reports, session }: WatchSpec, startSeconds: number): Watch {
  return {
    session,
    startSeconds,
    reports: makeReportWriter(reports),
    lost,
    listeners,
    packet: makePacket(),
    admitted: new Int32Array(ADMITTED_SLOTS),
    budgets: new Int32Array(BUDGET_SLOTS),
  }
}
