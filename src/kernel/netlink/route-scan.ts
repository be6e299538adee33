// Reads routing tables of any size. The kernel cannot filter a dump by destination, so every route arrives, but no
// object is created for one that the caller does not keep.
import netlink from 'netlink'
import { KernelError } from '../../base/errors.ts'
import type { Family } from '../../base/ip.ts'
import { nextTurn } from '../../base/next-turn.ts'
import { AF_INET, AF_INET6 } from '../constants.ts'
import { LOCAL_TABLE, parseRoute, type Route } from './route.ts'
import { openRequestSocket } from './rtnetlink.ts'

// linux/rtnetlink.h
export const RTPROT_BOOT = 3
export const RTPROT_STATIC = 4
const RTN_LOCAL = 2
const RTM_F_CLONED = 0x200
const RTA_DST = 1
const RTA_OIF = 4
const RTA_GATEWAY = 5
const RTA_PREFSRC = 7
const RTA_MULTIPATH = 9
const RTA_TABLE = 15
const RTA_VIA = 18
/** After struct nlmsghdr, and after the struct rtmsg that follows it. */
const BODY_AT = 16
const ATTRIBUTES_AT = 28
/** A route with a prefix up to this length may serve as a default route, as 0.0.0.0/1 and 2000::/3 do. */
export const WIDE_PREFIX_MAX = 3
/** The leading bits of a destination that `first` and `last` have. */
export const POSITION_BITS = { 4: 32, 6: 48 } as const
/** Other work gets a turn after this many, which are about 4,000 routes. */
const DATAGRAMS_PER_TURN = 8

/** The fields of a route message that decide whether it is worth parsing. One object is reused for many messages. */
export class RouteMessage {
  family: Family = 4
  length = 0
  /** The range of the destination, in its leading POSITION_BITS. */
  first = 0
  last = 0
  table = 0
  protocol = 0
  /** Of the first next hop; 0 if it has none. */
  device = 0
  hasGateway = false
  hasSource = false
  isLocal = false
  #bytes: Buffer = Buffer.alloc(0)
  #at = 0

  /** @param at the start of its struct nlmsghdr @returns false for a message that routes() leaves out too */
  read(bytes: Buffer, at: number): boolean {
    this.#bytes = bytes
    this.#at = at
    const body = at + BODY_AT
    this.family = bytes[body] === AF_INET ? 4 : 6
    this.length = bytes[body + 1]!
    this.table = bytes[body + 4]!
    this.protocol = bytes[body + 5]!
    this.isLocal = bytes[body + 7] === RTN_LOCAL
    this.first = this.device = 0
    this.hasGateway = this.hasSource = false
    const end = at + bytes.readUInt32LE(at)
    for (let next = at + ATTRIBUTES_AT; next < end; next += aligned(Math.max(4, bytes.readUInt16LE(next)))) {
      const type = bytes[next + 2]
      if (type === RTA_DST) this.first = bytes.readUIntBE(next + 4, POSITION_BITS[this.family] / 8)
      else if (type === RTA_TABLE) this.table = bytes.readUInt32LE(next + 4)
      else if (type === RTA_OIF) this.device = bytes.readUInt32LE(next + 4)
      else if (type === RTA_MULTIPATH) this.device = bytes.readUInt32LE(next + 8)
      this.hasGateway ||= type === RTA_GATEWAY || type === RTA_VIA || type === RTA_MULTIPATH
      this.hasSource ||= type === RTA_PREFSRC
    }
    this.last = this.first + 2 ** Math.max(0, POSITION_BITS[this.family] - this.length) - 1
    return (bytes[body] === AF_INET || bytes[body] === AF_INET6) && (bytes.readUInt32LE(body + 8) & RTM_F_CLONED) === 0
      && (this.table !== LOCAL_TABLE || this.protocol === RTPROT_STATIC)
  }

  parse(): Route {
    const message = this.#bytes.subarray(this.#at + BODY_AT, this.#at + this.#bytes.readUInt32LE(this.#at))
    return parseRoute(message, this.family === 4 ? AF_INET : AF_INET6)!
  }
}

export type RouteScan = (family: Family, visit: (route: RouteMessage) => void) => Promise<void>

/**
 * Visits the routes that routes() would return in the calling thread's network namespace. A route that changes
 * meanwhile may be missed.
 * @throws KernelError as the kernel refuses
 */
export const scanRoutes: RouteScan = async (family, visit) => {
  const { Flags: { REQUEST }, FlagsGet: { DUMP }, MessageType: { DONE, ERROR }, rt } = netlink
  const check = (result: number): void => {
    if (result < 0) throw new KernelError('rtnetlink RTM_GETROUTE', -result)
  }
  const data = rt.formatRoute({ family: family === 4 ? AF_INET : AF_INET6 })
  const request = netlink.formatMessage({ type: rt.MessageType.GETROUTE, flags: REQUEST | DUMP, seq: 1, port: 0, data })
  const route = new RouteMessage()
  // A socket serves one dump at a time.
  const socket = openRequestSocket(netlink.Protocol.ROUTE)
  try {
    check(socket.send(Buffer.concat(request)))
    for (let count = 1;; count += 1) {
      const datagram = socket.receive()
      if (typeof datagram === 'number') return check(datagram)
      for (let at = 0; at < datagram.length; at += aligned(datagram.readUInt32LE(at))) {
        const type = datagram.readUInt16LE(at + 4)
        if (type === DONE || type === ERROR) return check(datagram.readInt32LE(at + BODY_AT))
        // A kernel without IPv6 responds with the routes of all other families.
        if (route.read(datagram, at) && route.family === family) visit(route)
      }
      if (count % DATAGRAMS_PER_TURN === 0) await nextTurn()
    }
  } finally {
    socket.close()
  }
}

function aligned(length: number): number {
  return length + 3 & ~3
}
