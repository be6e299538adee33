// Detects whether the configuration of a network namespace has changed, with one system call. The kernel's
// notifications wait in a socket outside the event loop, so they never wake the process.
import { AF_NETLINK, EAGAIN, SO_RCVBUF, SOL_SOCKET } from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import { SOCKADDR_NL_BYTES } from './netlink-socket.ts'
import { openRequestSocket } from './rtnetlink.ts'

const NETLINK_ROUTE = 0
// linux/rtnetlink.h: RTNLGRP_LINK and _NEIGH, and for each family _IFADDR, _ROUTE, _RULE and _NETCONF.
const GROUPS = [1, 3, 5, 7, 8, 24, 9, 11, 19, 25]
const RTM_NEWNEIGH = 28
const RTM_DELNEIGH = 29
const NUD_FAILED = 0x20
const NUD_PERMANENT = 0x80
/** In struct sockaddr_nl, in struct nlmsghdr, and in the struct ndmsg that follows it. */
const GROUPS_AT = 8
const TYPE_AT = 4
const STATE_AT = 24
/** An overflow counts as a change, so a small buffer is enough. */
const BUFFER_BYTES = 16_384
const READS_MAX = 64

export type ChangeCounter = Readonly<{
  /** A number that rises when links, addresses, routes, rules, permanent neighbors or forwarding settings change. */
  read(): number
  close(): void
}>

/**
 * For the calling thread's namespace, which it keeps alive until it is closed.
 * @throws KernelError as the kernel refuses
 */
export function openChangeCounter(): ChangeCounter {
  const { close, fd, receive } = openRequestSocket(NETLINK_ROUTE)
  const address = Buffer.alloc(SOCKADDR_NL_BYTES)
  address.writeUInt16LE(AF_NETLINK)
  address.writeUInt32LE(GROUPS.reduce((mask, group) => mask | 1 << group - 1, 0), GROUPS_AT)
  sys.setsockopt(fd, SOL_SOCKET, SO_RCVBUF, new Uint8Array(Int32Array.of(BUFFER_BYTES).buffer))
  const bound = sys.bind(fd, address)
  if (bound < 0) close()
  checkResult('bind', bound, { fd })
  let count = 0
  const read = (): number => {
    for (let reads = 0; reads < READS_MAX; reads += 1) {
      const message = receive()
      if (message === -EAGAIN) return count
      if (typeof message === 'number' || !isLearnedNeighbor(message)) count += 1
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
