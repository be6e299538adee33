// The messages with which a node requests slots from the arbiter of their service, and the arbiter responds. They are
// memberlist's user messages.
import { OctetReader, OctetWriter } from '../../tables/octets.ts'

/** The first byte of these messages. */
export const RESERVATION_MESSAGE = 0x52
/** So that a message fits into a datagram. */
export const RESERVATION_SLOTS_MAX = 16
const KINDS = ['request', 'grant', 'refusal'] as const

export type SlotRequest = Readonly<{
  slot: string
  /** The task that is to claim it. */
  task: string
  /** The `claimedAt` of the newest other task that the requester knows in the slot; 0 if there is none. */
  knownAt: number
}>

export type ReservationMessage = Readonly<{
  kind: (typeof KINDS)[number]
  service: string
  slots: readonly SlotRequest[]
}>

/** The `claimedAt` of a task, as a message can carry it. */
export function claimTimeOf({ claimedAt }: Readonly<{ claimedAt: number }>): number {
  return Math.min(Math.floor(claimedAt), 2 ** 48 - 1)
}

export function encodeReservation({ kind, service, slots }: ReservationMessage): Uint8Array {
  const writer = new OctetWriter()
  writer.u8(RESERVATION_MESSAGE)
  writer.u8(KINDS.indexOf(kind))
  writer.text(service)
  writer.u8(slots.length)
  for (const { knownAt, slot, task } of slots) {
    writer.text(slot)
    writer.text(task)
    writer.u48(knownAt)
  }
  return writer.done()
}

/** Null if the message is malformed. */
export function decodeReservation(bytes: Uint8Array): ReservationMessage | null {
  const reader = new OctetReader(bytes)
  if (reader.u8() !== RESERVATION_MESSAGE) return null
  const kind = KINDS[reader.u8()]
  const service = reader.text()
  const length = reader.u8()
  if (kind === undefined || length > RESERVATION_SLOTS_MAX) return null
  const slots = Array.from({ length }, () => ({ slot: reader.text(), task: reader.text(), knownAt: reader.u48() }))
  return reader.isGood && reader.left === 0 ? { kind, service, slots } : null
}
