// Writes captures as pcapng files (draft-ietf-opsawg-pcapng), which Wireshark and tshark read: several interfaces,
// nanoseconds, and comments on packets. Numbers are little-endian; readers detect that from the magic number.

// Types of blocks: sections 4.1, 4.2 and 4.3.
const SECTION_HEADER = 0x0a0d0d0a
const INTERFACE_DESCRIPTION = 1
const ENHANCED_PACKET = 6
/** The type and length at the start, and the length again at the end. */
const BLOCK_OCTETS = 12
const PACKET_OCTETS = 20

const BYTE_ORDER_MAGIC = 0x1a2b3c4d
const VERSION_MAJOR = 1
/** LINKTYPE_ETHERNET of the registry at tcpdump.org. */
const LINK_ETHERNET = 1

// Options: sections 3.5, 4.1, 4.2 and 4.3. Each has a code and a length in front.
const OPTION_OCTETS = 4
const COMMENT = 1
const SECTION_APPLICATION = 4
const INTERFACE_NAME = 2
const INTERFACE_ABOUT = 3
const INTERFACE_RESOLUTION = 9
const PACKET_FLAGS = 2
const OPTION_LENGTH_MAX = 0xffff
/** Times are in units of ten to the power of minus this. */
const NANOSECONDS = 9

type Option = readonly [code: number, value: Uint8Array]

export type PcapngPacket = Readonly<{
  /** Number of its interface. */
  interface: number
  /** Since 1970-01-01 UTC, with fractions. */
  wallMs: number
  /** The captured part of the frame. */
  octets: Uint8Array
  /** Length on the wire, at least that of `octets`. */
  originalOctets: number
  comment?: string
  /** Relative to the interface. */
  direction?: 'in' | 'out'
}>

const utf8 = new TextEncoder()

/**
 * The first block of a file.
 * @param application the program that writes it
 */
export function pcapngSection(application: string): Uint8Array {
  const body = new DataView(new ArrayBuffer(16))
  body.setUint32(0, BYTE_ORDER_MAGIC, true)
  body.setUint16(4, VERSION_MAJOR, true)
  body.setBigInt64(8, -1n, true) // its length is not known yet
  return block(SECTION_HEADER, new Uint8Array(body.buffer), [[SECTION_APPLICATION, textOf(application)]])
}

/** Interfaces are numbered from 0 in file order, and each must precede its packets. */
export function pcapngInterface(name: string, about: string, snapOctets: number): Uint8Array {
  const body = new DataView(new ArrayBuffer(8))
  body.setUint16(0, LINK_ETHERNET, true)
  body.setUint32(4, snapOctets, true)
  return block(INTERFACE_DESCRIPTION, new Uint8Array(body.buffer), [
    [INTERFACE_NAME, textOf(name)], [INTERFACE_ABOUT, textOf(about)],
    [INTERFACE_RESOLUTION, Uint8Array.of(NANOSECONDS)],
  ])
}

export function pcapngPacket(packet: PcapngPacket): Uint8Array {
  const { comment, direction, octets, originalOctets, wallMs } = packet
  const body = new Uint8Array(PACKET_OCTETS + octets.length)
  const view = new DataView(body.buffer)
  // Convert whole and fractional milliseconds separately, because together they need more digits than a number has.
  const wholeMs = Math.floor(wallMs)
  const nanoseconds = BigInt(wholeMs) * 1_000_000n + BigInt(Math.floor((wallMs - wholeMs) * 1e6))
  view.setUint32(0, packet.interface, true)
  view.setUint32(4, Number(nanoseconds >> 32n), true)
  view.setUint32(8, Number(nanoseconds & 0xffff_ffffn), true)
  view.setUint32(12, octets.length, true)
  view.setUint32(16, originalOctets, true)
  body.set(octets, PACKET_OCTETS)
  const options: Option[] = []
  if (comment !== undefined) options.push([COMMENT, textOf(comment)])
  if (direction !== undefined) options.push([PACKET_FLAGS, Uint8Array.of(direction === 'in' ? 1 : 2, 0, 0, 0)])
  return block(ENHANCED_PACKET, body, options)
}

/** UTF-8, cut at a character boundary to the maximum length of an option. */
function textOf(text: string): Uint8Array {
  const octets = new Uint8Array(Math.min(OPTION_LENGTH_MAX, text.length * 3))
  return octets.subarray(0, utf8.encodeInto(text, octets).written)
}

/** The body and the options start and end at multiples of four bytes. */
const padded = (octets: number): number => Math.ceil(octets / 4) * 4

function block(type: number, body: Uint8Array, options: readonly Option[]): Uint8Array {
  const optionsAt = BLOCK_OCTETS - 4 + padded(body.length)
  // An option with code 0 and length 0 ends them.
  const optionOctets = options.reduce((sum, [, value]) => sum + OPTION_OCTETS + padded(value.length),
    options.length === 0 ? 0 : OPTION_OCTETS)
  const octets = new Uint8Array(optionsAt + optionOctets + 4)
  const view = new DataView(octets.buffer)
  view.setUint32(0, type, true)
  view.setUint32(4, octets.length, true)
  octets.set(body, 8)
  let at = optionsAt
  for (const [code, value] of options) {
    view.setUint16(at, code, true)
    view.setUint16(at + 2, value.length, true)
    octets.set(value, at + OPTION_OCTETS)
    at += OPTION_OCTETS + padded(value.length)
  }
  view.setUint32(octets.length - 4, octets.length, true)
  return octets
}
