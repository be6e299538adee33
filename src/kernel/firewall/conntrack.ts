// Deletes entries of the kernel's connection tracking: linux/netfilter/nfnetlink_conntrack.h.
import { KernelError } from '../../base/errors.ts'
import { AF_INET, ENOENT, IPPROTO_UDP } from '../constants.ts'
import { parseAttributes } from '../netlink/message.ts'
import { openNftables } from './nft.ts'

const IPCTNL_MSG_CT_GET = 1 << 8 | 1
const IPCTNL_MSG_CT_DELETE = 1 << 8 | 2
const CTA_TUPLE_ORIG = 1
const CTA_TUPLE_IP = 1
const CTA_TUPLE_PROTO = 2
const CTA_IP_V4_DST = 2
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
