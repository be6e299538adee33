// Reads and deletes entries of the kernel's connection tracking: linux/netfilter/nfnetlink_conntrack.h.
import { setImmediate } from 'node:timers/promises'
import netlink from 'netlink'
import { KernelError } from '../../base/errors.ts'
import { AF_INET, ENOENT, IPPROTO_UDP } from '../constants.ts'
import { ipOfOctets, octetsOfIp } from '../ip-octets.ts'
import { parseAttributes } from '../netlink/message.ts'
import { openRequestSocket } from '../netlink/rtnetlink.ts'
import { checkResult } from '../node-error.ts'
import { openNftables } from './nft.ts'

const IPCTNL_MSG_CT_GET = 1 << 8 | 1
const IPCTNL_MSG_CT_DELETE = 1 << 8 | 2
const CTA_TUPLE_ORIG = 1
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
const HEADER = Buffer.of(AF_INET, 0, 0, 0)

/** Forgets IPv4 UDP flows by their original destination, so that NAT rules apply to their next packet. */
export async function forgetUdpFlows(matches: (address: string, port: number) => boolean): Promise<void> {
  const socket = openNftables()
  try {
    for (const entry of await socket.dump(IPCTNL_MSG_CT_GET, HEADER)) {
      const tuple = parseAttributes(parseAttributes(entry.subarray(HEADER.length)).get(CTA_TUPLE_ORIG)!)
      const transport = parseAttributes(tuple.get(CTA_TUPLE_PROTO)!)
      if (transport.get(CTA_PROTO_NUM)?.[0] !== IPPROTO_UDP) continue
      const address = parseAttributes(tuple.get(CTA_TUPLE_IP)!).get(CTA_IP_V4_DST)!.join('.')
      if (!matches(address, transport.get(CTA_PROTO_DST_PORT)!.readUInt16BE())) continue
      await socket.change(IPCTNL_MSG_CT_DELETE, 0, entry, {}).catch(error => {
        if (!(error instanceof KernelError && error.errno === ENOENT)) throw error
      })
    }
  } finally {
    socket.close()
  }
}

/** By source address, the destinations of its open connections. The table can be large, so it is read in steps. */
export async function openDestinations(sources: readonly string[]): Promise<Map<string, Set<string>>> {
  const bySource = new Map(sources.map(source => [source, new Set<string>()]))
  const byHex = new Map([...bySource].map(([source, set]) => [octetsOfIp(source).toString('hex'), set]))
  const socket = openRequestSocket(netlink.Protocol.NETFILTER)
  try {
    const flags = netlink.Flags.REQUEST | netlink.FlagsGet.DUMP
    const request = { type: IPCTNL_MSG_CT_GET, flags, seq: 1, port: 0, data: Buffer.alloc(HEADER.length) }
    checkResult('send', socket.send(Buffer.concat(netlink.formatMessage(request))), {})
    for (;;) {
      const datagram = socket.receive()
      if (typeof datagram === 'number') throw new KernelError('conntrack dump', -datagram, {})
      for (const { data, type } of netlink.parseMessages(datagram)) {
        if (type < netlink.MIN_TYPE) {
          checkResult('conntrack dump', data.readInt32LE(), {})
          return bySource
        }
        const entry = data.subarray(HEADER.length)
        const ip = parseAttributes(attributeAt(entry, [CTA_TUPLE_ORIG, CTA_TUPLE_IP]))
        const destinations = byHex.get((ip.get(CTA_IP_V4_SRC) ?? ip.get(CTA_IP_V6_SRC))!.toString('hex'))
        if (destinations === undefined || TCP_NOT_OPEN.includes(attributeAt(entry, TCP_STATE_PATH)[0] ?? -1)) continue
        destinations.add(ipOfOctets((ip.get(CTA_IP_V4_DST) ?? ip.get(CTA_IP_V6_DST))!))
      }
      await setImmediate()
    }
  } finally {
    socket.close()
  }
}

/** Empty if it is absent. */
function attributeAt(attributes: Buffer, path: readonly number[]): Buffer {
  return path.reduce((outer, type) => parseAttributes(outer).get(type) ?? Buffer.alloc(0), attributes)
}
