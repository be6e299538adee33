// The decisions that protect a cluster when nodes reconnect: who counts as a manager, who gets and gives keys, and who
// erases its state. reconnection.ts and key-handout.ts gather the facts and act.
import { BACKDATE_MS } from '../../../cluster/identity/ca.ts'
import { type NodeCertificate, validityFault } from '../../../cluster/identity/certificates.ts'
import type { ReplicaState } from '../../store/replica/state.ts'

type Certificate = Pick<NodeCertificate, 'notAfterMs' | 'notBeforeMs' | 'role'>

/**
 * This node's rows may be old, so a certificate from after a demotion counts.
 * @param retiredAtMs when that node last stopped being a manager, as far as this one knows
 */
export function countsAsManager(certificate: Certificate, retiredAtMs: number | undefined, wallMs: number): boolean {
  if (certificate.role !== 'manager' || validityFault(certificate, wallMs) !== null) return false
  const issuedMs = certificate.notBeforeMs + BACKDATE_MS
  return issuedMs > (retiredAtMs ?? 0)
}

/** A peer has reported that this node was removed. */
export type RemovalReport = Readonly<{
  /** By countsAsManager(). */
  isPeerManager: boolean
  /** This node's rows list the peer as a manager. */
  isPeerListed: boolean
  /** Another node was demoted, and has not handed over yet. */
  isOtherSteppingDown: boolean
  isManager: boolean
  /** Gossip reaches a manager. */
  hasManager: boolean
}>

/**
 * Deposed or removed managers may have removed this node on their side, and may have promoted others. So an unknown manager
 * counts only for a worker without one: a manager may have the last copy of the cluster's state.
 */
export function erasesState(report: RemovalReport): boolean {
  if (!report.isPeerManager) return false
  if (report.isPeerListed) return true
  if (report.isOtherSteppingDown) return false
  return !report.isManager && !report.hasManager
}

export type KeyHistory = Readonly<{
  state: ReplicaState
  /** Of the keys that this node has. The first is 1, and each removal raises it by one or more. */
  epoch: number
  /** Of the keys that its tables announce; 0: none. */
  announcedEpoch: number
  /** The number of removed members that its tables list. */
  removedMembers: number
}>

/** False if the keys are newer than a lost or restored cluster.db. */
export function knowsRemovals({ announcedEpoch, epoch, removedMembers, state }: KeyHistory): boolean {
  if (state !== 'fetching' && state !== 'restored') return true
  if (epoch <= removedMembers + 1) return true
  return state === 'restored' && epoch <= announcedEpoch
}

/** A client that is not known to be removed. */
export type KeyClient = Readonly<{
  /** Gossip reaches it, so it has keys that are still accepted. */
  isPresent: boolean
  /** The user has named it as a member. */
  isConfirmed: boolean
}>

export function getsKeys({ isConfirmed, isPresent }: KeyClient, history: KeyHistory): boolean {
  return isPresent || isConfirmed || knowsRemovals(history)
}

/** Those of a peer, compared with this node's. An older release does not report them. */
export type KeyOrder = 'equal' | 'newer' | 'older' | 'unknown'

export type Meeting = Readonly<{
  keys: KeyOrder
  isManager: boolean
  isCertificateValid: boolean
  /** By countsAsManager(). */
  isPeerManager: boolean
  isPeerCertificateValid: boolean
}>

export type MeetingPlan = Readonly<{
  /** What to request from the peer. A worker's keys count only if a manager has announced them. */
  request: 'certificate' | 'keys' | 'announced keys' | null
  /** Whether gossip with the peer may work after that. */
  mayGossip: boolean
}>

export function planMeeting(meeting: Meeting): MeetingPlan {
  const { isCertificateValid, isManager, isPeerCertificateValid, isPeerManager, keys } = meeting
  if (!isCertificateValid) return { request: isPeerManager ? 'certificate' : null, mayGossip: keys === 'equal' }
  if (keys === 'equal' || keys === 'older') return { request: null, mayGossip: keys === 'equal' }
  if (isPeerManager) return { request: 'keys', mayGossip: true }
  if (isManager) return { request: isPeerCertificateValid ? 'announced keys' : null, mayGossip: true }
  return { request: null, mayGossip: keys === 'unknown' }
}
