// Reads and deletes entries of the kernel's connection tracking: linux/netfilter/nfnetlink_conntrack.h.
import { setImmediate } from 'node:timers/promises'
import netlink from 'netlink'
import { KernelError } from '../../base/errors.ts'
import { IpAddress } from '../../base/ip.ts'
import { ENOENT } from '../constants.ts'
import { ipOfOctets, octetsOfIp } from '../ip-octets.ts'
import { openRequestSocket } from '../netlink/rtnetlink.ts'
import { checkResult } from '../node-error.ts'
import { openNftables } from './nft.ts'

const IPCTNL_MSG_CT_GET = 1 << 8 | 1
const IPCTNL_MSG_CT_DELETE = 1 << 8 | 2
const CTA_TUPLE_ORIG = 1
const CTA_TUPLE_REPLY = 2
const CTA_STATUS = 3
const IPS_SEEN_REPLY = 2
const CTA_TUPLE_IP = 1
const CTA_TUPLE_PROTO = 2
const CTA_IP_V4_SRC = 1
const CTA_IP_V4_DST = 2
const CTA_IP_V6_SRC = 3
const CTA_IP_V6_DST = 4
/** CTA_PROTOINFO, CTA_PROTOINFO_TCP and CTA_PROTOINFO_TCP_STATE. */
const TCP_STATE_PATH = [4, 1, 1]
/** TCP_CONNTRACK_SYN_SENT, TCP_CONNTRACK_TIME_WAIT and TCP_CONNTRACK_CLOSE. */
const TCP_NOT_OPEN = [1, 7, 8]
const CTA_PROTO_NUM = 1
const CTA_PROTO_DST_PORT = 3
/** struct nfgenmsg: family, version, resource. */
const HEADER_BYTES = 4
const ATTRIBUTE_HEADER_BYTES = 4
/** Without NLA_F_NESTED and NLA_F_NET_BYTEORDER. */
const NLA_TYPE_MASK = 0x3fff
const ABSENT = Buffer.alloc(0)

/** `destinationPort` is 0 in a protocol without ports. */
export type Tuple = Readonly<{ source: IpAddress; destination: IpAddress; destinationPort: number }>
/** The packets of each direction as they arrive, before NAT. */
export type Flow = Readonly<{ protocol: number; hasReply: boolean; original: Tuple; reply: Tuple }>

/** Deletes the matching entries of both families, so that NAT rules apply to their next packet. */
export async function deleteFlows(matches: (flow: Flow) => boolean): Promise<void> {
  const socket = openNftables()
  try {
    for await (const messages of dump()) {
      for (const message of messages) {
        if (!matches(flowOf(message.subarray(HEADER_BYTES)))) continue
        // The message has the entry's zone and ID, so a newer entry with the same tuple stays.
        await socket.change(IPCTNL_MSG_CT_DELETE, 0, message, {}).catch(error => {
          if (!(error instanceof KernelError && error.errno === ENOENT)) throw error
        })
      }
    }
  } finally {
    socket.close()
  }
}

/** By source address, the destinations of its open connections. */
export async function openDestinations(sources: readonly string[]): Promise<Map<string, Set<string>>> {
  const bySource = new Map(sources.map(source => [source, new Set<string>()]))
  const byHex = new Map([...bySource].map(([source, set]) => [octetsOfIp(source).toString('hex'), set]))
  for await (const messages of dump()) {
    for (const message of messages) {
      const entry = message.subarray(HEADER_BYTES)
      const [source, destination] = addressesOf(attributeAt(entry, [CTA_TUPLE_ORIG]))
      const destinations = byHex.get(source.toString('hex'))
      if (destinations === undefined || TCP_NOT_OPEN.includes(attributeAt(entry, TCP_STATE_PATH)[0] ?? -1)) continue
      destinations.add(ipOfOctets(destination))
    }
  }
  return bySource
}

/** The table can be large, so the event loop runs between its parts. */
async function* dump(): AsyncGenerator<Buffer[]> {
  const socket = openRequestSocket(netlink.Protocol.NETFILTER)
  try {
    const flags = netlink.Flags.REQUEST | netlink.FlagsGet.DUMP
    const request = { type: IPCTNL_MSG_CT_GET, flags, seq: 1, port: 0, data: Buffer.alloc(HEADER_BYTES) }
    checkResult('send', socket.send(Buffer.concat(netlink.formatMessage(request))), {})
    for (;;) {
      const datagram = socket.receive()
      if (typeof datagram === 'number') throw new KernelError('conntrack dump', -datagram, {})
      const messages = netlink.parseMessages(datagram)
      yield messages.filter(({ type }) => type >= netlink.MIN_TYPE).map(({ data }) => data)
      const end = messages.find(({ type }) => type < netlink.MIN_TYPE)
      if (end !== undefined) return void checkResult('conntrack dump', end.data.readInt32LE(), {})
      await setImmediate()
    }
  } finally {
    socket.close()
  }
}

function flowOf(entry: Buffer): Flow {
  const original = attributeAt(entry, [CTA_TUPLE_ORIG])
  return { protocol: attributeAt(original, [CTA_TUPLE_PROTO, CTA_PROTO_NUM])[0]!, original: tupleOf(original),
    reply: tupleOf(attributeAt(entry, [CTA_TUPLE_REPLY])),
    hasReply: (attributeAt(entry, [CTA_STATUS]).readUInt32BE() & IPS_SEEN_REPLY) !== 0 }
}

function tupleOf(tuple: Buffer): Tuple {
  const [source, destination] = addressesOf(tuple)
  const port = attributeAt(tuple, [CTA_TUPLE_PROTO, CTA_PROTO_DST_PORT])
  return { source: ipOf(source), destination: ipOf(destination),
    destinationPort: port === ABSENT ? 0 : port.readUInt16BE() }
}

function addressesOf(tuple: Buffer): [source: Buffer, destination: Buffer] {
  const ip = attributeAt(tuple, [CTA_TUPLE_IP])
  const source = attributeAt(ip, [CTA_IP_V4_SRC])
  return source === ABSENT ? [attributeAt(ip, [CTA_IP_V6_SRC]), attributeAt(ip, [CTA_IP_V6_DST])]
    : [source, attributeAt(ip, [CTA_IP_V4_DST])]
}

function ipOf(bytes: Buffer): IpAddress {
  return bytes.length === 4 ? new IpAddress(4, BigInt(bytes.readUInt32BE()))
    : new IpAddress(6, bytes.readBigUInt64BE() << 64n | bytes.readBigUInt64BE(8))
}

/** It runs for every entry of the table, so it decodes no other attribute. */
function attributeAt(attributes: Buffer, path: readonly number[]): Buffer {
  let [at, end] = [0, attributes.length]
  for (const type of path) {
    while (at < end && (attributes.readUInt16LE(at + 2) & NLA_TYPE_MASK) !== type) {
      at += attributes.readUInt16LE(at) + 3 & ~3
    }
    if (at >= end) return ABSENT
    end = at + attributes.readUInt16LE(at)
    at += ATTRIBUTE_HEADER_BYTES
  }
  return attributes.subarray(at, end)
}
