// The messages with which a node asks for the leases of floating addresses, and gets them. They are memberlist's user
// messages. Nodes below feature level 8 read only requests and replies without `restartSeconds`, whose entries lack the
// optional fields too.
import { isIp } from '../../base/ip.ts'
import { OctetReader, OctetWriter } from '../tables/octets.ts'
import { RESTART_MAX_MS } from '../tables/restarts.ts'
import { IMPEDIMENT_KINDS, type ImpedimentKind } from './fitness.ts'

/** The first byte of these messages. */
export const FLOATING_MESSAGE = 0x46
/** So that a message fits into a datagram. */
export const ENTRIES_MAX = 20

/** By the second byte. The first two are the layouts of feature level 7. */
const KINDS = ['request', 'reply', 'request', 'reply', 'notice', 'lan'] as const
const FIRST_CURRENT_KIND = 2
const PLEDGED_FLAG = 0x80
const SECONDS_MAX = RESTART_MAX_MS / 1000

/** Added to `heldSinceMs`, so that any release takes a holder with a majority for the later one. */
export const MAJORITY_BONUS_MS = 2 ** 47

/** `renewed` counts only for a node whose lease is still running. */
const VERDICTS = ['refused', 'granted', 'renewed'] as const
export type Verdict = (typeof VERDICTS)[number]

export type Claim = Readonly<{
  address: string
  /** The lifetime that the sender wants to give the address. 0 returns the lease. */
  seconds: number
  /** When the sender took the address, by its wall clock; 0 if it does not hold it. */
  heldSinceMs: number
  /** The best offer that the sender has from another node. */
  bestOffer?: number
  /** Why the sender cannot fully serve the address. */
  impediments?: readonly ImpedimentKind[]
  /** The sender has the recipient's pledge. */
  isPledged?: boolean
}>

export type ClaimResult = Readonly<{
  address: string
  verdict: Verdict
  /** The sender could take the address over. */
  canHold: boolean
  /** The penalty that it would then have. */
  offer?: number
  /** The grant is longer than usual and not on disk yet, so it counts only for the usual lease. */
  isUnsaved?: boolean
}>

type Head = Readonly<{
  /** The ID of the sender. */
  from: string
  /** It increases with each request of a node, and a reply repeats it. 0 in other messages. */
  round: number
  /** For how long the sender is about to be away in a planned restart, or 0. */
  restartSeconds?: number
}>
export type LeaseRequest = Head & Readonly<{ kind: 'request'; claims: readonly Claim[] }>
/** `voters`: the number of nodes of which the sender requires a majority; 0 without a majority rule. */
export type LeaseReply = Head & Readonly<{ kind: 'reply'; voters: number; results: readonly ClaimResult[] }>
/**
 * - `notice`: the sender has granted these addresses to the recipient, and wants a request for them now
 * - `lan`: the sender's own addresses on the LANs of floating addresses
 */
export type AddressList = Head & Readonly<{ kind: 'lan' | 'notice'; addresses: readonly string[] }>
export type FloatingMessage = AddressList | LeaseReply | LeaseRequest

export function encodeFloating(message: FloatingMessage): Uint8Array {
  const { from, kind, restartSeconds, round } = message
  const code = restartSeconds === undefined ? KINDS.indexOf(kind) : KINDS.lastIndexOf(kind)
  const isCurrent = code >= FIRST_CURRENT_KIND
  const writer = new OctetWriter()
  writer.u8(FLOATING_MESSAGE)
  writer.u8(code)
  writer.text(from)
  writer.u48(round)
  if (isCurrent) writer.u16(restartSeconds ?? 0)
  if (message.kind === 'request') {
    writer.u8(message.claims.length)
    for (const claim of message.claims) writeClaim(writer, claim, isCurrent)
  } else if (message.kind === 'reply') {
    writer.u8(message.results.length)
    writer.u16(message.voters)
    for (const result of message.results) writeResult(writer, result, isCurrent)
  } else {
    writer.u8(message.addresses.length)
    for (const address of message.addresses) writer.text(address)
  }
  return writer.done()
}

function writeClaim(writer: OctetWriter, claim: Claim, isCurrent: boolean): void {
  const { address, bestOffer = 0, heldSinceMs, impediments = [], isPledged = false, seconds } = claim
  writer.text(address)
  writer.u16(seconds)
  writer.u48(heldSinceMs)
  if (!isCurrent) return
  writer.u16(bestOffer)
  writer.u8(
    impediments.reduce((flags, kind) => flags | 1 << IMPEDIMENT_KINDS.indexOf(kind), isPledged ? PLEDGED_FLAG : 0),
  )
}

function writeResult(writer: OctetWriter, result: ClaimResult, isCurrent: boolean): void {
  const { address, canHold, isUnsaved = false, offer = 0, verdict } = result
  writer.text(address)
  // An older node would count an unsaved grant in full.
  writer.u8(VERDICTS.indexOf(isUnsaved && !isCurrent ? 'refused' : verdict))
  writer.u8(Number(canHold))
  if (!isCurrent) return
  writer.u16(offer)
  writer.u8(Number(isUnsaved))
}

/** Null if the message is malformed. */
export function decodeFloating(bytes: Uint8Array): FloatingMessage | null {
  const reader = new OctetReader(bytes)
  const checked = <T>(value: T, isValid: (value: T) => boolean): T => {
    if (!isValid(value)) reader.fail()
    return value
  }
  const upTo = (max: number, value: number): number => checked(value, () => value <= max)
  const flag = (): boolean => upTo(1, reader.u8()) === 1
  if (reader.u8() !== FLOATING_MESSAGE) return null
  const code = reader.u8()
  const kind = KINDS[code]
  if (kind === undefined) return null
  const isCurrent = code >= FIRST_CURRENT_KIND
  const head = { from: reader.text(), round: reader.u48(),
    ...isCurrent && { restartSeconds: upTo(SECONDS_MAX, reader.u16()) } }
  const length = upTo(ENTRIES_MAX, reader.u8())
  const address = (): string => checked(reader.text(), isIp)
  const claim = (): Claim => ({ address: address(), seconds: upTo(SECONDS_MAX, reader.u16()), heldSinceMs: reader.u48(),
    ...isCurrent && { bestOffer: reader.u16(), ...claimFlags(reader.u8()) } })
  const result = (): ClaimResult => ({ address: address(), verdict: VERDICTS[upTo(2, reader.u8())]!, canHold: flag(),
    ...isCurrent && { offer: reader.u16(), isUnsaved: flag() } })
  const message: FloatingMessage = kind === 'request' ? { ...head, kind, claims: Array.from({ length }, claim) }
    : kind === 'reply' ? { ...head, kind, voters: reader.u16(), results: Array.from({ length }, result) }
    : { ...head, kind, addresses: Array.from({ length }, address) }
  return reader.isGood && reader.left === 0 ? message : null
}

/** A later release may set further bits. */
function claimFlags(flags: number): Pick<Claim, 'impediments' | 'isPledged'> {
  return { impediments: IMPEDIMENT_KINDS.filter((_, bit) => (flags & 1 << bit) !== 0),
    isPledged: (flags & PLEDGED_FLAG) !== 0 }
}

/** In parts that each fit into a message. */
export function batchesOf<T>(entries: readonly T[]): T[][] {
  return Array.from({ length: Math.ceil(entries.length / ENTRIES_MAX) },
    (_, n) => entries.slice(n * ENTRIES_MAX, (n + 1) * ENTRIES_MAX))
}
