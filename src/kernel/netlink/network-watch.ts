// Reports changes of links, addresses, routes, rules and forwarding settings, from the groups of rtnetlink(7).
import netlink from 'netlink'
import { parseAttributes, u32Of } from './message.ts'
import { openNetlinkSocket } from './netlink-socket.ts'

// linux/rtnetlink.h: RTNLGRP_LINK, and for each family _IFADDR, _ROUTE, _RULE and _NETCONF.
const GROUPS = [1, 5, 7, 8, 24, 9, 11, 19, 25]
const { NEWLINK, DELLINK, NEWADDR, DELADDR, NEWROUTE, DELROUTE } = netlink.rt.MessageType
const NETCONF_TYPES = [80, 81]
/** In struct ifinfomsg and struct ifaddrmsg. */
const INDEX_AT = 4
const RTA_OIF = 4
const NETCONFA_IFINDEX = 1
/** struct netconfmsg, padded. */
const NETCONF_HEADER_BYTES = 4

/**
 * Watches the calling thread's network namespace until the returned function is called, once. The caller's own changes
 * are reported too. Notifications that overflow the socket are lost, so the caller must also check periodically.
 * @param onChange gets the index of each device that has changed, and null for a change that names no device
 * @throws KernelError as the kernel refuses
 */
export function watchNetwork(onChange: (devices: ReadonlySet<number | null>) => void): () => void {
  const socket = openNetlinkSocket()
  socket.unref()
  for (const group of GROUPS) socket.addMembership(group)
  socket.on('error', () => {})
  let changed: Set<number | null> | null = null
  socket.on('message', (datagram, from) => {
    if (from.port !== 0) return
    if (changed === null) {
      const devices = changed = new Set()
      // An exception inside a callback of the package would abort the process.
      setImmediate(() => {
        changed = null
        onChange(devices)
      })
    }
    for (const device of devicesIn(datagram)) changed.add(device)
  })
  return () => socket.close()
}

export function devicesIn(datagram: Buffer): (number | null)[] {
  try {
    // The settings for `all` and `default` have negative indexes.
    return netlink.parseMessages(datagram).map(({ data, type }) => indexIn(type, data) | 0)
      .map(index => index > 0 ? index : null)
  } catch {
    return [null]
  }
}

function indexIn(type: number, data: Buffer): number {
  if ([NEWLINK, DELLINK, NEWADDR, DELADDR].includes(type)) return data.readInt32LE(INDEX_AT)
  if (type === NEWROUTE || type === DELROUTE) {
    return u32Of(parseAttributes(data.subarray(netlink.rt.__LENGTH_Route)), RTA_OIF)
  }
  return NETCONF_TYPES.includes(type) ? u32Of(parseAttributes(data.subarray(NETCONF_HEADER_BYTES)), NETCONFA_IFINDEX)
    : 0
}
