// Follows the kernel's connection tracking: linux/netfilter/nfnetlink_conntrack.h. As in nflog.ts, the sockets are not
// in the event loop, and each call does a bounded amount of work.
import netlink from 'netlink'
import { AF_NETLINK, ENOBUFS, SO_RCVBUFFORCE, SOL_SOCKET } from '../constants.ts'
import { receiveQueueDrops } from '../io/underlay.ts'
import { ipOfOctets, octetsOfIp } from '../ip-octets.ts'
import { u32 } from '../netlink/message.ts'
import { openRequestSocket, type RequestSocket } from '../netlink/rtnetlink.ts'
import { checkResult } from '../node-error.ts'
import { attachFilter, conntrackEvents } from '../socket/filter.ts'
import * as sys from '../syscalls.ts'

const IPCTNL_MSG_CT_GET = 1 << 8 | 1
const IPCTNL_MSG_CT_DELETE = 1 << 8 | 2
/** NFNLGRP_CONNTRACK_NEW, _UPDATE and _DESTROY. */
const GROUPS = 0b111
const NLM_F_CREATE = 0x400
const NLA_TYPE_MASK = 0x3fff
const CTA_TUPLE_ORIG = 1
const CTA_TUPLE_REPLY = 2
const CTA_STATUS = 3
const CTA_PROTOINFO = 4
const CTA_TIMEOUT = 7
const CTA_ID = 12
const CTA_TUPLE_IP = 1
const CTA_TUPLE_PROTO = 2
const CTA_IP_V4_SRC = 1
const CTA_IP_V6_SRC = 3
const CTA_PROTO_NUM = 1
const CTA_PROTO_SRC_PORT = 2
const CTA_PROTO_DST_PORT = 3
const CTA_PROTOINFO_TCP = 1
const CTA_PROTOINFO_TCP_STATE = 1
const TCP_CONNTRACK_ESTABLISHED = 3
const IPS_SEEN_REPLY = 2
const IPS_ASSURED = 4
/** struct nlmsghdr, and with struct nfgenmsg. */
const HEADER_BYTES = 16
const ATTRIBUTES_AT = 20
/** As conntrackEvents() reads them. */
const TUPLE_SOURCE_AT = 8
const PREFIX_BYTES = 3

const BUFFER_BYTES = 2 << 20
const EVENTS_PER_READ_MAX = 4096
/** Of up to 32 KiB, or about 150 entries. */
const DUMP_DATAGRAMS_PER_READ_MAX = 32

export type TrackedConnection = Readonly<{
  change: 'new' | 'updated' | 'destroyed'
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

export type ConntrackWatch = Readonly<{
  /** Adds the connections of this address, and of its neighbors. Other traffic of the host costs little. */
  include(address: string): void
  /** The events since the last call, except those after a completed handshake. */
  read(): Readonly<{ connections: TrackedConnection[]; lost: number }>
  /** The next part of the table. After the last part it starts again. @throws KernelError */
  list(): Readonly<{ connections: TrackedConnection[]; isComplete: boolean }>
  close(): void
}>

/** @throws KernelError */
export function watchConntrack(): ConntrackWatch {
  const events = openRequestSocket(netlink.Protocol.NETFILTER)
  let table: RequestSocket
  try {
    sys.setsockopt(events.fd, SOL_SOCKET, SO_RCVBUFFORCE, u32(BUFFER_BYTES)) // the default size works too
    attachFilter(events.fd, conntrackEvents([]))
    checkResult('bind', sys.bind(events.fd, Buffer.concat([u32(AF_NETLINK), u32(0), u32(GROUPS)])), {})
    table = openRequestSocket(netlink.Protocol.NETFILTER)
  } catch (error) {
    events.close()
    throw error
  }
  const prefixes = new Set<number>()
  let drops = 0
  let isListing = false
  return {
    include(address) {
      const prefix = octetsOfIp(address).readUIntBE(0, PREFIX_BYTES)
      if (!prefixes.has(prefix)) attachFilter(events.fd, conntrackEvents([...prefixes.add(prefix)]))
    },
    read() {
      const connections: TrackedConnection[] = []
      for (let n = 0; n < EVENTS_PER_READ_MAX; n++) {
        const datagram = events.receive()
        if (datagram === -ENOBUFS) continue
        if (typeof datagram === 'number') break
        parseInto(connections, datagram, prefixes)
      }
      const before = drops
      drops = receiveQueueDrops(events.fd)
      return { connections, lost: drops - before >>> 0 }
    },
    list() {
      const flags = netlink.Flags.REQUEST | netlink.FlagsGet.DUMP
      const request = netlink.formatMessage({ type: IPCTNL_MSG_CT_GET, flags, seq: 1, port: 0, data: Buffer.alloc(4) })
      if (!isListing) checkResult('send', table.send(Buffer.concat(request)), {})
      isListing = true
      const connections: TrackedConnection[] = []
      for (let n = 0; n < DUMP_DATAGRAMS_PER_READ_MAX && isListing; n++) {
        const datagram = table.receive()
        isListing = typeof datagram !== 'number' && parseInto(connections, datagram, prefixes)
      }
      return { connections, isComplete: !isListing }
    },
    close() {
      events.close()
      table.close()
    },
  }
}

/** False at the end of a dump. It reads in place, because a busy host has thousands of events in a second. */
function parseInto(connections: TrackedConnection[], datagram: Buffer, prefixes: ReadonlySet<number>): boolean {
  for (let at = 0; at < datagram.length; at += datagram.readUInt32LE(at) + 3 & ~3) {
    const type = datagram.readUInt16LE(at + 4)
    if (type < netlink.MIN_TYPE) {
      checkResult('conntrack dump', datagram.readInt32LE(at + HEADER_BYTES), {})
      return false
    }
    const top = valuesIn(datagram, at + ATTRIBUTES_AT, at + datagram.readUInt32LE(at))
    const isIncluded = (tuple: number): boolean =>
      prefixes.has(datagram.readUIntBE(top[tuple]! + TUPLE_SOURCE_AT, PREFIX_BYTES))
    if (!isIncluded(CTA_TUPLE_ORIG) && !isIncluded(CTA_TUPLE_REPLY)) continue
    const number = (which: number): number => top[which] === undefined ? 0 : datagram.readUInt32BE(top[which])
    const [original, reply] = [tupleAt(datagram, top[CTA_TUPLE_ORIG]!), tupleAt(datagram, top[CTA_TUPLE_REPLY]!)]
    const tcpAt = top[CTA_PROTOINFO] && valuesIn(datagram, top[CTA_PROTOINFO])[CTA_PROTOINFO_TCP]
    connections.push({
      isOpen: tcpAt === undefined ? (number(CTA_STATUS) & (IPS_SEEN_REPLY | IPS_ASSURED)) !== IPS_SEEN_REPLY
        : datagram[valuesIn(datagram, tcpAt)[CTA_PROTOINFO_TCP_STATE]!] === TCP_CONNTRACK_ESTABLISHED,
      change: type === IPCTNL_MSG_CT_DELETE ? 'destroyed'
        : (datagram.readUInt16LE(at + 6) & NLM_F_CREATE) !== 0 ? 'new' : 'updated',
      id: number(CTA_ID),
      protocol: original.protocol,
      source: original.source,
      destination: reply.source,
      port: reply.sourcePort,
      originalPort: original.destinationPort,
      hasReply: (number(CTA_STATUS) & IPS_SEEN_REPLY) !== 0,
      timeoutSeconds: number(CTA_TIMEOUT),
    })
  }
  return true
}

type Tuple = Readonly<{ protocol: number; source: string; sourcePort: number | null; destinationPort: number | null }>

function tupleAt(bytes: Buffer, at: number): Tuple {
  const tuple = valuesIn(bytes, at)
  const [ip, transport] = [valuesIn(bytes, tuple[CTA_TUPLE_IP]!), valuesIn(bytes, tuple[CTA_TUPLE_PROTO]!)]
  const sourceAt = ip[CTA_IP_V4_SRC] ?? ip[CTA_IP_V6_SRC]!
  const port = (which: number): number | null =>
    transport[which] === undefined ? null : bytes.readUInt16BE(transport[which])
  return {
    protocol: bytes[transport[CTA_PROTO_NUM]!]!,
    source: ipOfOctets(bytes.subarray(sourceAt, endOf(bytes, sourceAt))),
    sourcePort: port(CTA_PROTO_SRC_PORT),
    destinationPort: port(CTA_PROTO_DST_PORT),
  }
}

/** The offsets of the values of attributes, by type. */
function valuesIn(bytes: Buffer, start: number, end = endOf(bytes, start)): (number | undefined)[] {
  const values: number[] = []
  for (let at = start; at < end; at += bytes.readUInt16LE(at) + 3 & ~3)
    values[bytes.readUInt16LE(at + 2) & NLA_TYPE_MASK] = at + 4
  return values
}

function endOf(bytes: Buffer, valueAt: number): number {
  return valueAt - 4 + bytes.readUInt16LE(valueAt - 4)
}
