// Reads conntrack's netlink messages: linux/netfilter/nfnetlink_conntrack.h. It reads them in place, because a busy host
// has thousands in a second. `at` is the offset of a message in its datagram.
import { formatIpv4 } from '../../base/text.ts'
import { ipOfOctets } from '../ip-octets.ts'

export const IPCTNL_MSG_CT_GET = 1 << 8 | 1
const IPCTNL_MSG_CT_DELETE = 1 << 8 | 2
const NLA_TYPE_MASK = 0x3fff
const CTA_TUPLE_ORIG = 1
const CTA_TUPLE_REPLY = 2
const CTA_STATUS = 3
const CTA_PROTOINFO = 4
const CTA_TIMEOUT = 7
const CTA_ID = 12
const CTA_TUPLE_PROTO = 2
const CTA_IP_V4_SRC = 1
const CTA_PROTO_NUM = 1
const CTA_PROTO_SRC_PORT = 2
const CTA_PROTO_DST_PORT = 3
const CTA_PROTOINFO_TCP = 1
const CTA_PROTOINFO_TCP_STATE = 1
const TCP_CONNTRACK_ESTABLISHED = 3
const IPS_SEEN_REPLY = 2
const IPS_ASSURED = 4

/** Offsets in struct nlmsghdr, and the end of it and of struct nfgenmsg. */
export const TYPE_AT = 4
export const FLAGS_AT = 6
export const ERROR_AT = 16
const ATTRIBUTES_AT = 20
/** A tuple starts with CTA_TUPLE_IP, and that with the source. conntrackEvents() relies on it too. */
const TUPLE_SOURCE_AT = 8
const ABSENT = -1

export type TrackedConnection = Readonly<{
  change: 'new' | 'answered' | 'destroyed'
  id: number
  protocol: number
  /** Before SNAT. */
  source: string
  /** After DNAT, as is `port`. */
  destination: string
  port: number | null
  /** Before DNAT. */
  originalPort: number | null
  hasReply: boolean
  /** It is an established TCP connection, or else has had replies to several packets or to none. */
  isOpen: boolean
  /** Until it expires. Each packet resets it. */
  timeoutSeconds: number
}>

/** The first 24 bits of an address. */
export function prefixAt(bytes: Buffer, at: number): number {
  return bytes[at]! << 16 | bytes[at + 1]! << 8 | bytes[at + 2]!
}

/** null unless the source of either direction has one of the prefixes. */
export function connectionAt(bytes: Buffer, at: number, prefixes: ReadonlySet<number>): TrackedConnection | null {
  const original = topValue(bytes, at, CTA_TUPLE_ORIG)
  const reply = topValue(bytes, at, CTA_TUPLE_REPLY)
  if (
    !prefixes.has(prefixAt(bytes, original + TUPLE_SOURCE_AT))
    && !prefixes.has(prefixAt(bytes, reply + TUPLE_SOURCE_AT))
  ) return null
  const transport = nestedValue(bytes, original, CTA_TUPLE_PROTO)
  const status = numberAt(bytes, at, CTA_STATUS)
  const tcp = nestedValue(bytes, topValue(bytes, at, CTA_PROTOINFO), CTA_PROTOINFO_TCP)
  return {
    change: u16(bytes, at + TYPE_AT) === IPCTNL_MSG_CT_DELETE ? 'destroyed' : 'new',
    id: idAt(bytes, at),
    protocol: bytes[nestedValue(bytes, transport, CTA_PROTO_NUM)]!,
    source: sourceOf(bytes, original),
    destination: sourceOf(bytes, reply),
    port: portOf(bytes, nestedValue(bytes, reply, CTA_TUPLE_PROTO), CTA_PROTO_SRC_PORT),
    originalPort: portOf(bytes, transport, CTA_PROTO_DST_PORT),
    hasReply: (status & IPS_SEEN_REPLY) !== 0,
    isOpen: tcp === ABSENT ? (status & (IPS_SEEN_REPLY | IPS_ASSURED)) !== IPS_SEEN_REPLY
      : bytes[nestedValue(bytes, tcp, CTA_PROTOINFO_TCP_STATE)] === TCP_CONNTRACK_ESTABLISHED,
    timeoutSeconds: numberAt(bytes, at, CTA_TIMEOUT),
  }
}

export function idAt(bytes: Buffer, at: number): number {
  return numberAt(bytes, at, CTA_ID)
}

export function hasReplyAt(bytes: Buffer, at: number): boolean {
  return (numberAt(bytes, at, CTA_STATUS) & IPS_SEEN_REPLY) !== 0
}

function sourceOf(bytes: Buffer, tuple: number): string {
  const at = tuple + TUPLE_SOURCE_AT
  return u16(bytes, at - 2) === CTA_IP_V4_SRC ? formatIpv4(bytes.readUInt32BE(at))
    : ipOfOctets(bytes.subarray(at, at + 16))
}

function portOf(bytes: Buffer, transport: number, type: number): number | null {
  const value = nestedValue(bytes, transport, type)
  return value === ABSENT ? null : bytes.readUInt16BE(value)
}

/** Signed, so that V8 need not box it. 0 if the message lacks it. */
function numberAt(bytes: Buffer, at: number, type: number): number {
  const value = topValue(bytes, at, type)
  return value === ABSENT ? 0 : bytes.readInt32BE(value)
}

function topValue(bytes: Buffer, at: number, type: number): number {
  return valueIn(bytes, at + ATTRIBUTES_AT, at + bytes.readUInt32LE(at), type)
}

function nestedValue(bytes: Buffer, parent: number, type: number): number {
  return parent === ABSENT ? ABSENT : valueIn(bytes, parent, parent - 4 + u16(bytes, parent - 4), type)
}

/** The offset of an attribute's value. */
function valueIn(bytes: Buffer, start: number, end: number, type: number): number {
  for (let at = start; at < end; at += u16(bytes, at) + 3 & ~3)
    if ((u16(bytes, at + 2) & NLA_TYPE_MASK) === type) return at + 4
  return ABSENT
}

function u16(bytes: Buffer, at: number): number {
  return bytes[at]! | bytes[at + 1]! << 8
}
