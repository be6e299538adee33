// The probes of local-paths.ts. They are memberlist user messages, so they are encrypted like all gossip.
import { addressOctets, addressText } from '../../wire/memberlist/address.ts'

/** The first byte. */
export const PATH_MESSAGE = 0x4c
const MESSAGE_BYTES = 18
const IS_ANSWER = 1
const IS_LOCAL = 2

export type PathMessage = Readonly<{
  isAnswer: boolean
  /** It tests the local addresses, not the advertised ones. */
  isLocal: boolean
  /** A reply repeats that of its probe. */
  nonce: number
  /** The advertised addresses of the sender and the recipient. */
  from: string
  to: string
  /** The address that the message must arrive from. */
  source: string
}>

export function encodePathMessage({ from, isAnswer, isLocal, nonce, source, to }: PathMessage): Uint8Array {
  const view = new DataView(new ArrayBuffer(MESSAGE_BYTES))
  view.setUint8(0, PATH_MESSAGE)
  view.setUint8(1, (isAnswer ? IS_ANSWER : 0) | (isLocal ? IS_LOCAL : 0))
  view.setUint32(2, nonce)
  const bytes = new Uint8Array(view.buffer)
  for (const [n, host] of [from, to, source].entries()) bytes.set(addressOctets(host)!.subarray(-4), 6 + 4 * n)
  return bytes
}

export function decodePathMessage(bytes: Uint8Array): PathMessage | null {
  if (bytes.length < MESSAGE_BYTES || bytes[0] !== PATH_MESSAGE) return null
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const flags = view.getUint8(1)
  const hostAt = (at: number): string => addressText(bytes.subarray(at, at + 4))
  return {
    isAnswer: (flags & IS_ANSWER) !== 0, isLocal: (flags & IS_LOCAL) !== 0, nonce: view.getUint32(2),
    from: hostAt(6), to: hostAt(10), source: hostAt(14),
  }
}
