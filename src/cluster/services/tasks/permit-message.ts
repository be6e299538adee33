// The messages with which a node asks another for a permit to start tasks, and gets it. They are memberlist's user
// messages.
import { OctetReader, OctetWriter } from '../../tables/octets.ts'

/** The first byte of these messages. */
export const PERMIT_MESSAGE = 0x50
/** So that a message fits into a datagram. */
export const PERMIT_CLAIMS_MAX = 12
/** `stop` goes only to a suspended node, which responds with `stopped`: see shared-writers.ts. */
const KINDS = ['request', 'grant', 'stop', 'stopped'] as const

export type Claim = Readonly<{ task: string; service: string; slot: string }>

export type PermitMessage = Readonly<{
  kind: (typeof KINDS)[number]
  /** The ID of the sender. */
  from: string
  /** A digest of the IDs of the nodes that the sender knows. */
  roster: string
  claims: readonly Claim[]
}>

export function encodePermit({ claims, from, kind, roster }: PermitMessage): Uint8Array {
  const writer = new OctetWriter()
  writer.u8(PERMIT_MESSAGE)
  writer.u8(KINDS.indexOf(kind))
  writer.text(from)
  writer.text(roster)
  writer.u8(claims.length)
  for (const { service, slot, task } of claims) for (const text of [task, service, slot]) writer.text(text)
  return writer.done()
}

/** Null if the message is malformed. */
export function decodePermit(bytes: Uint8Array): PermitMessage | null {
  const reader = new OctetReader(bytes)
  if (reader.u8() !== PERMIT_MESSAGE) return null
  const kind = KINDS[reader.u8()]
  const from = reader.text()
  const roster = reader.text()
  const length = reader.u8()
  if (kind === undefined || length > PERMIT_CLAIMS_MAX) return null
  const claims = Array.from({ length }, () => ({ task: reader.text(), service: reader.text(), slot: reader.text() }))
  return reader.isGood && reader.left === 0 ? { kind, from, roster, claims } : null
}
