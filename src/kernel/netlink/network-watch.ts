// Reports changes of links, addresses, routes, rules and forwarding settings, from the groups of rtnetlink(7).
import netlink from 'netlink'
import { withoutLearnedRoutes } from '../socket/filter.ts'
import { isLeased } from './address.ts'
import { parseAttributes, u32Of } from './message.ts'
import { openNetlinkSocket } from './netlink-socket.ts'
import { WIDE_PREFIX_MAX } from './route-scan.ts'

// linux/rtnetlink.h: RTNLGRP_LINK, and for each family _IFADDR, _ROUTE, _RULE and _NETCONF.
const GROUPS = [1, 5, 7, 8, 24, 9, 11, 19, 25]
const { NEWLINK, DELLINK, NEWADDR, DELADDR, NEWROUTE, DELROUTE } = netlink.rt.MessageType
const NETCONF_TYPES = [80, 81]
/** In struct ifinfomsg and struct ifaddrmsg. */
const INDEX_AT = 4
/** In struct rtmsg. */
const PREFIX_LENGTH_AT = 1
const TYPE_AT = 7
const RTN_LOCAL = 2
const RTA_OIF = 4
const NETCONFA_IFINDEX = 1
/** struct netconfmsg, padded. */
const NETCONF_HEADER_BYTES = 4

/** Indexes of devices; null stands for a change that names none. */
export type NetworkChanges = Readonly<{
  changed: ReadonlySet<number | null>
  /** These have gained or lost a route to a subnet. Routes through a gateway are not reported. */
  routed: ReadonlySet<number | null>
}>

/**
 * Watches the calling thread's network namespace until the returned function is called, once. The caller's own changes
 * are reported too. Notifications that overflow the socket are lost, so the caller must also check periodically.
 * @throws KernelError as the kernel refuses
 */
export function watchNetwork(onChange: (changes: NetworkChanges) => void): () => void {
  const socket = openNetlinkSocket(netlink.Protocol.ROUTE, withoutLearnedRoutes(WIDE_PREFIX_MAX))
  socket.unref()
  for (const group of GROUPS) socket.addMembership(group)
  socket.on('error', () => {})
  let pending: Record<keyof NetworkChanges, Set<number | null>> | null = null
  socket.on('message', (datagram, from) => {
    if (from.port !== 0) return
    if (pending === null) {
      const changes = pending = { changed: new Set(), routed: new Set() }
      // An exception inside a callback of the package would abort the process.
      setImmediate(() => {
        pending = null
        onChange(changes)
      })
    }
    try {
      for (const { data, type } of netlink.parseMessages(datagram)) {
        if ((type === NEWADDR || type === DELADDR) && isLeased(data)) continue
        const isSubnet = (type === NEWROUTE || type === DELROUTE) && data[PREFIX_LENGTH_AT]! > WIDE_PREFIX_MAX
          && data[TYPE_AT] !== RTN_LOCAL
        // The settings for `all` and `default` have negative indexes.
        const index = indexIn(type, data) | 0
        pending[isSubnet ? 'routed' : 'changed'].add(index > 0 ? index : null)
      }
    } catch {
      pending.changed.add(null)
    }
  })
  return () => socket.close()
}

function indexIn(type: number, data: Buffer): number {
  if ([NEWLINK, DELLINK, NEWADDR, DELADDR].includes(type)) return data.readInt32LE(INDEX_AT)
  if (type === NEWROUTE || type === DELROUTE) {
    return u32Of(parseAttributes(data.subarray(netlink.rt.__LENGTH_Route)), RTA_OIF)
  }
  return NETCONF_TYPES.includes(type) ? u32Of(parseAttributes(data.subarray(NETCONF_HEADER_BYTES)), NETCONFA_IFINDEX)
    : 0
}
