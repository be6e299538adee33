// hot: what a packet worker keeps for network policy
import { makeTally, type Tally } from '../shares/tally.ts'
import { type ConnectionMemory, type Connections, KEY_WORDS, makeConnections } from './connections.ts'
import { type FragmentVerdicts, makeFragmentVerdicts } from './fragments.ts'
import type { Query } from './match.ts'
import { makeReportMemory, makeReportWriter, type ReportWriter } from './report-ring.ts'
import { makeSelections } from './selection.ts'

/** Directions of packets and connections, as the guarded task sees them. */
export const INGRESS = 0
export const EGRESS = 1

/** In ascending order of severity. */
export const VERDICT_NONE = 0
export const VERDICT_ALLOWED = 1
export const VERDICT_AUDITED = 2
export const VERDICT_DENIED = 3
export const VERDICT_MASK = 3

// The outcome of the check of a packet. That of an incoming packet starts at word 0, that of an outgoing one at
// OUTCOME_WORDS.
export const OUTCOME_VERDICT = 0
/** The policy that allows the connection, or else one that selects the task. 0: none restricts that direction. */
export const OUTCOME_POLICY = 1
/** The direction of the connection. It differs from that of the packet for a reply. */
export const OUTCOME_DIRECTION = 2
/** PORT_ID of the guarded port. */
export const OUTCOME_PORT = 3
export const OUTCOME_WORDS = 4

/** Filled by packet.ts. */
export type Packet = {
  readonly key: Int32Array
  /** The key of the connection that an ICMP error quotes. */
  readonly quotedKey: Int32Array
  /** What the fragments of a datagram have in common. */
  readonly fragmentKey: Int32Array
  isFragment: boolean
  /** Of the peer's address in the IP header, and in the quoted one. */
  remoteAt: number
  quotedRemoteAt: number
}

export function makePacket(): Packet {
  return {
    key: new Int32Array(KEY_WORDS), quotedKey: new Int32Array(KEY_WORDS), fragmentKey: new Int32Array(KEY_WORDS),
    isFragment: false, remoteAt: 0, quotedRemoteAt: 0,
  }
}

export type PolicyMemory = Readonly<{
  /** The same for all workers. */
  connections: ConnectionMemory
  /** Of this worker: see makeReportMemory(). */
  reports: SharedArrayBuffer
}>

export type PolicyState = {
  readonly connections: Connections
  /** Of admission.ts: the owners of established connections, and whether the last new one replaced such a row. */
  readonly tally: Tally
  hasEvicted: boolean
  readonly reports: ReportWriter
  /** Changes with the tables, which makes the verdicts in `connections` stale. */
  epoch: number
  /** Set it, and clear `outcomes`, to learn why a packet passes or not. Frames that are always allowed leave none. */
  isExplaining: boolean
  readonly outcomes: Int32Array
  readonly fragments: FragmentVerdicts
  readonly selections: Int32Array
  readonly packet: Packet
  readonly query: Query
  /** Of the last evaluation: its policy, its direction, and whether the peer was a known endpoint. */
  policy: number
  direction: number
  isEndpoint: boolean
  /** The peer has an address that an unfiltered port chose by itself, which proves nothing. */
  isUnlisted: boolean
  /** The drop reason of the current packet if it is not the rules, or -1. */
  fault: number
}

/** @param memory absent: a small private connection table */
export function makePolicyState(memory?: PolicyMemory): PolicyState {
  return {
    connections: makeConnections(memory?.connections),
    tally: makeTally(),
    hasEvicted: false,
    reports: makeReportWriter(memory?.reports ?? makeReportMemory()),
    // Verdicts of earlier processes must be stale too.
    epoch: Math.random() * 0x40000000 | 0,
    isExplaining: false,
    outcomes: new Int32Array(2 * OUTCOME_WORDS),
    fragments: makeFragmentVerdicts(),
    selections: makeSelections(),
    packet: makePacket(),
    query: { network: 0, peer: 0, family: 0, address: new Int32Array(4), service: 0 },
    policy: 0,
    direction: INGRESS,
    isEndpoint: false,
    isUnlisted: false,
    fault: -1,
  }
}
