// Detects whether the configuration of a network namespace has changed, with one system call. The kernel's
// notifications wait in a socket outside the event loop, so they never wake the process.
import { AF_NETLINK, EAGAIN, SO_RCVBUF, SO_RCVBUFFORCE, SOL_SOCKET } from '../constants.ts'
import { checkResult } from '../node-error.ts'
import { attachFilter, withoutLearnedRoutes } from '../socket/filter.ts'
import * as sys from '../syscalls.ts'
import { SOCKADDR_NL_BYTES } from './netlink-socket.ts'
import { RouteMessage, WIDE_PREFIX_MAX } from './route-scan.ts'
import { openRequestSocket } from './rtnetlink.ts'

const NETLINK_ROUTE = 0
// linux/rtnetlink.h: RTNLGRP_LINK and _NEIGH, and for each family _IFADDR, _ROUTE, _RULE and _NETCONF.
const GROUPS = [1, 3, 5, 7, 8, 24, 9, 11, 19, 25]
/** RTNLGRP_LINK, _IPV4_IFADDR, and _ROUTE for each family. */
const ROUTE_GROUPS = [1, 5, 7, 11]
const RTM_NEWLINK = 16
const RTM_DELLINK = 17
const RTM_DELADDR = 21
const RTM_NEWROUTE = 24
const RTM_DELROUTE = 25
const IFF_UP = 1
const RTM_NEWNEIGH = 28
const RTM_DELNEIGH = 29
const NUD_FAILED = 0x20
const NUD_PERMANENT = 0x80
/** In struct sockaddr_nl, in struct nlmsghdr, and in the struct ndmsg that follows it. */
const GROUPS_AT = 8
const TYPE_AT = 4
const STATE_AT = 24
/** In the struct ifinfomsg that follows struct nlmsghdr. */
const INDEX_AT = 20
const FLAGS_AT = 24
/** An overflow counts as a change, so a small buffer is enough. */
const BUFFER_BYTES = 16_384
/** For the notifications of the tasks that start between two reads. */
const ROUTE_BUFFER_BYTES = 1 << 20
/** The kernel doubles the size of a buffer, and charges more than twice this for a message. */
const BYTES_PER_READ = 256

export type ChangeCounter = Readonly<{
  /** A number that rises when links, addresses, routes, rules, permanent neighbors or forwarding settings change. */
  read(): number
  close(): void
}>

/**
 * For the calling thread's namespace, which it keeps alive until it is closed.
 * @param isHost the routes that a routing daemon changes do not count
 * @throws KernelError as the kernel refuses
 */
export function openChangeCounter(isHost = false): ChangeCounter {
  return openCounter(GROUPS, BUFFER_BYTES, isHost, message => !isLearnedNeighbor(message))
}

/**
 * Counts the changes of routes that `matters` selects, apart from those of a routing daemon. The kernel reports none
 * for the IPv4 routes that it removes together with an address, or when an interface goes down, so these count too.
 * @throws KernelError as the kernel refuses
 */
export function openRouteCounter(
  matters: Readonly<{ route(route: RouteMessage): boolean; down(device: number): boolean }>,
): ChangeCounter {
  const route = new RouteMessage()
  return openCounter(ROUTE_GROUPS, ROUTE_BUFFER_BYTES, true, message => {
    const type = message.readUInt16LE(TYPE_AT)
    if (type === RTM_NEWROUTE || type === RTM_DELROUTE) return route.read(message, 0) && matters.route(route)
    const isDown = type === RTM_DELLINK || (type === RTM_NEWLINK && (message[FLAGS_AT]! & IFF_UP) === 0)
    return type === RTM_DELADDR || (isDown && matters.down(message.readUInt32LE(INDEX_AT)))
  })
}

function openCounter(groups: readonly number[], bufferBytes: number, isFiltered: boolean,
  counts: (message: Buffer) => boolean): ChangeCounter {
  const { close, fd, receive } = openRequestSocket(NETLINK_ROUTE)
  const address = Buffer.alloc(SOCKADDR_NL_BYTES)
  address.writeUInt16LE(AF_NETLINK)
  address.writeUInt32LE(groups.reduce((mask, group) => mask | 1 << group - 1, 0), GROUPS_AT)
  const size = new Uint8Array(Int32Array.of(bufferBytes).buffer)
  if (sys.setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, size) < 0) sys.setsockopt(fd, SOL_SOCKET, SO_RCVBUF, size)
  try {
    if (isFiltered) attachFilter(fd, withoutLearnedRoutes(WIDE_PREFIX_MAX))
    checkResult('bind', sys.bind(fd, address), { fd })
  } catch (error) {
    close()
    throw error
  }
  let count = 0
  const read = (): number => {
    for (let reads = 0; reads < bufferBytes / BYTES_PER_READ; reads += 1) {
      const message = receive()
      if (message === -EAGAIN) return count
      if (typeof message === 'number' || counts(message)) count += 1
    }
    return count += 1
  }
  return { read, close }
}

/** Any traffic causes these. An entry that a program deletes is reported as failed, and one that expires as stale. */
function isLearnedNeighbor(message: Buffer): boolean {
  const type = message.readUInt16LE(TYPE_AT)
  if (type !== RTM_NEWNEIGH && type !== RTM_DELNEIGH) return false
  return (message.readUInt16LE(STATE_AT) & (type === RTM_NEWNEIGH ? NUD_PERMANENT : NUD_PERMANENT | NUD_FAILED)) === 0
}
