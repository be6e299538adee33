// The messages with which a node asks for the leases of floating addresses, and gets them. They are memberlist's user
// messages.
import { isIp } from '../../base/ip.ts'
import { OctetReader, OctetWriter } from '../tables/octets.ts'
import { RESTART_MAX_MS } from '../tables/restarts.ts'

/** The first byte of these messages. */
export const FLOATING_MESSAGE = 0x46
/** So that a message fits into a datagram. */
export const ENTRIES_MAX = 20

/** `renewed` counts only for a node whose lease is still running. */
const VERDICTS = ['refused', 'granted', 'renewed'] as const
export type Verdict = (typeof VERDICTS)[number]

export type Claim = Readonly<{
  address: string
  /** The lifetime that the sender wants to give the address. 0 returns the lease. */
  seconds: number
  /** When the sender took the address, by its wall clock; 0 if it does not hold it. */
  heldSinceMs: number
}>

/** `canHold`: the sender could take the address over. */
export type ClaimResult = Readonly<{ address: string; verdict: Verdict; canHold: boolean }>

/** `from` is the ID of the sender. `round` increases with each of its requests, and a reply repeats it. */
type Head = Readonly<{ from: string; round: number }>
export type LeaseRequest = Head & Readonly<{ kind: 'request'; claims: readonly Claim[] }>
/** `voters`: the number of nodes of which the sender requires a majority; 0 without a majority rule. */
export type LeaseReply = Head & Readonly<{ kind: 'reply'; voters: number; results: readonly ClaimResult[] }>

export function encodeFloating(message: LeaseReply | LeaseRequest): Uint8Array {
  const writer = new OctetWriter()
  writer.u8(FLOATING_MESSAGE)
  writer.u8(Number(message.kind === 'reply'))
  writer.text(message.from)
  writer.u48(message.round)
  if (message.kind === 'request') {
    writer.u8(message.claims.length)
    for (const { address, heldSinceMs, seconds } of message.claims) {
      writer.text(address)
      writer.u16(seconds)
      writer.u48(heldSinceMs)
    }
  } else {
    writer.u8(message.results.length)
    writer.u16(message.voters)
    for (const { address, canHold, verdict } of message.results) {
      writer.text(address)
      writer.u8(VERDICTS.indexOf(verdict))
      writer.u8(Number(canHold))
    }
  }
  return writer.done()
}

/** Null if the message is malformed. */
export function decodeFloating(bytes: Uint8Array): LeaseReply | LeaseRequest | null {
  const reader = new OctetReader(bytes)
  const checked = <T>(value: T, isValid: (value: T) => boolean): T => {
    if (!isValid(value)) reader.fail()
    return value
  }
  const upTo = (max: number, value: number): number => checked(value, () => value <= max)
  if (reader.u8() !== FLOATING_MESSAGE) return null
  const isReply = upTo(1, reader.u8()) === 1
  const head = { from: reader.text(), round: reader.u48() }
  const length = upTo(ENTRIES_MAX, reader.u8())
  const entries = <T>(read: () => T): (T & { address: string })[] =>
    Array.from({ length }, () => ({ address: checked(reader.text(), isIp), ...read() }))
  const message: LeaseReply | LeaseRequest = isReply
    ? { ...head, kind: 'reply', voters: reader.u16(),
      results: entries(() => ({ verdict: VERDICTS[upTo(2, reader.u8())]!, canHold: upTo(1, reader.u8()) === 1 })) }
    : { ...head, kind: 'request',
      claims: entries(() => ({ seconds: upTo(RESTART_MAX_MS / 1000, reader.u16()), heldSinceMs: reader.u48() })) }
  return reader.isGood && reader.left === 0 ? message : null
}
