// Lists the kernel's VXLAN devices. Each binds its UDP port on all addresses of the machine.
import netlink from 'netlink'
import { formatBody, parseAttributes, textOf } from './message.ts'
import type { Rtnetlink } from './rtnetlink.ts'

// linux/if_link.h
const IFLA_IFNAME = 3
const IFLA_LINKINFO = 18
const IFLA_INFO_KIND = 1
const IFLA_INFO_DATA = 2
const IFLA_VXLAN_PORT = 15

export type VxlanDevice = Readonly<{ name: string; port: number }>

/** Those of the machine's own network namespace. */
export async function vxlanDevices(rt: Rtnetlink): Promise<VxlanDevice[]> {
  const messages = await rt.dump(netlink.rt.MessageType.GETLINK, formatBody(netlink.rt.formatLink({}), []))
  return messages.flatMap(octets => {
    const link = parseAttributes(octets.subarray(netlink.rt.__LENGTH_Link))
    const info = parseAttributes(link.get(IFLA_LINKINFO) ?? Buffer.alloc(0))
    if (textOf(info, IFLA_INFO_KIND) !== 'vxlan') return []
    const port = parseAttributes(info.get(IFLA_INFO_DATA) ?? Buffer.alloc(0)).get(IFLA_VXLAN_PORT)
    return port === undefined ? [] : [{ name: textOf(link, IFLA_IFNAME) ?? '', port: port.readUInt16BE(0) }]
  })
}
