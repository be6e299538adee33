// The wire format of tunnel probing. A probe travels through the tunnel, and a report (`TunnelWord`) by gossip. Both
// are memberlist user messages, encrypted like all gossip, and are identified by their first byte.
import { IpAddress } from '../../base/ip.ts'
import { OctetReader, OctetWriter } from '../tables/octets.ts'

/** The first byte of user messages about tunnels. */
export const TUNNEL_MESSAGE = 0x56
/** How many probes, counting back from the newest, a report covers. */
export const HEARD_BITS = 32
const NAME_LETTERS_MAX = 63
const WORD_SHIFTS = [96n, 64n, 32n, 0n]
const KINDS = ['probe', 'word'] as const
const WAYS = ['unknown', 'open', 'closed'] as const
const PURPOSES = ['news', 'question', 'answer', 'call'] as const

/** What is known of one direction between two nodes. */
export type TunnelWay = typeof WAYS[number]

export type TunnelSign = Readonly<{
  kind: 'probe'
  /**
   * The names of both ends, because the source address may have been translated, and a probe is valid for one receiver
   * only.
   */
  from: string
  to: string
  /** The sender's boot epoch, and a number that increases with each probe to this receiver. */
  epoch: number
  number: number
}>

export type TunnelWord = Readonly<{
  kind: 'word'
  /**
   * `news`: a probe has arrived, or a path has changed. `question`: which of the sender's probes have arrived?
   * `answer`: the response to that. `call`: the sender requests a probe.
   */
  purpose: typeof PURPOSES[number]
  /** In a question, the newest probe that was sent before it. The response repeats this number. */
  about: number
  /** The state of the path from the sender to the receiver. */
  way: TunnelWay
  /** The receiver's newest probe that has arrived; 0 and 0 for none. */
  heardEpoch: number
  heardNumber: number
  /** Bit n is set if the probe that is n numbers older has also arrived. */
  heardBits: number
  /** That probe's source address; empty if none has arrived. */
  heardFrom: string
}>

export function encodeTunnel(message: TunnelSign | TunnelWord): Uint8Array {
  const writer = new OctetWriter()
  writer.u8(TUNNEL_MESSAGE)
  writer.u8(KINDS.indexOf(message.kind))
  if (message.kind === 'probe') {
    writer.text(message.from)
    writer.text(message.to)
    writer.u32(message.epoch)
    writer.u32(message.number)
    return writer.done()
  }
  writer.u8(PURPOSES.indexOf(message.purpose))
  writer.u8(WAYS.indexOf(message.way))
  writer.u32(message.about)
  writer.u32(message.heardEpoch)
  writer.u32(message.heardNumber)
  writer.u32(message.heardBits)
  // An IPv6 address follows the field of the IPv4 address, which is then 0.
  const from = IpAddress.tryParse(message.heardFrom)
  writer.u32(from?.family === 4 ? Number(from.value) : 0)
  if (from?.family === 6) for (const shift of WORD_SHIFTS) writer.u32(Number(from.value >> shift & 0xffff_ffffn))
  return writer.done()
}

/** Returns null for any other kind of message. Trailing fields from a later release are ignored. */
export function decodeTunnel(octets: Uint8Array): TunnelSign | TunnelWord | null {
  const reader = new OctetReader(octets)
  if (reader.u8() !== TUNNEL_MESSAGE) return null
  const kind = KINDS[reader.u8()]
  const message = kind === 'probe' ? readSign(reader) : kind === 'word' ? readWord(reader) : null
  return reader.isGood ? message : null
}

function readSign(reader: OctetReader): TunnelSign | null {
  const [from, to] = [reader.text(), reader.text()]
  const [epoch, number] = [reader.u32(), reader.u32()]
  const isNamed = [from, to].every(name => name !== '' && name.length <= NAME_LETTERS_MAX)
  return isNamed ? { kind: 'probe', from, to, epoch, number } : null
}

function readWord(reader: OctetReader): TunnelWord | null {
  const purpose = PURPOSES[reader.u8()]
  const way = WAYS[reader.u8()]
  const about = reader.u32()
  const [heardEpoch, heardNumber] = [reader.u32(), reader.u32()]
  const [heardBits, heardFrom] = [reader.u32(), readAddress(reader)]
  return purpose === undefined || way === undefined ? null
    : { kind: 'word', purpose, way, about, heardEpoch, heardNumber, heardBits, heardFrom }
}

function readAddress(reader: OctetReader): string {
  const ipv4 = reader.u32()
  if (ipv4 !== 0) return new IpAddress(4, BigInt(ipv4)).toString()
  const ipv6 = reader.left < 4 * WORD_SHIFTS.length ? 0n
    : WORD_SHIFTS.reduce((value, shift) => value | BigInt(reader.u32()) << shift, 0n)
  return ipv6 === 0n ? '' : new IpAddress(6, ipv6).toString()
}
