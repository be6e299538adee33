// TCP sockets, by sock_diag(7). /proc/net/tcp has them too, but walks the table of all connections of the machine even
// to find the listeners: milliseconds, also where it is empty.
import { AF_INET, AF_INET6, AF_NETLINK, SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK } from '../constants.ts'
import { addressOf, close, read, send, socket } from '../syscalls.ts'

/** `address` has 4 or 16 bytes. */
export type Listener = Readonly<{ address: Buffer; port: number; inode: number; isIpv6Only: boolean }>
type TcpConnection = Readonly<{ address: Buffer; port: number; remoteAddress: Buffer; remotePort: number }>
type TcpSockets = Readonly<{ listeners: readonly Listener[]; connections: readonly TcpConnection[] }>

// linux/netlink.h, linux/sock_diag.h, linux/inet_diag.h; offsets are from the netlink header.
const NETLINK_SOCK_DIAG = 4
const SOCK_DIAG_BY_FAMILY = 20
const REQUEST_DUMP = 0x301
const NLMSG_DONE = 3
const IPPROTO_TCP = 6
const STATE_LISTEN = 1 << 10
/** ESTABLISHED, SYN_SENT, SYN_RECV, FIN_WAIT1, FIN_WAIT2, CLOSE_WAIT, LAST_ACK and CLOSING: net/tcp_states.h. */
const STATES_CONNECTED = 0b1011_0011_1110
const TYPE = 4
const FLAGS = 6
const BODY = 16
const REQUEST = { octets: 72, states: 20 } as const
const ANSWER = { port: 20, remotePort: 22, address: 24, remoteAddress: 40, inode: 84, attributes: 88 } as const
const INET_DIAG_SKV6ONLY = 11

const answers = Buffer.alloc(32_768)

/** The listeners in the calling thread's network namespace. Null if this kernel does not support the query. */
export function tcpListeners(): Listener[] | null {
  return list(STATE_LISTEN, Infinity, (at, addressBytes) => ({
    isIpv6Only: isIpv6Only(at), port: answers.readUInt16BE(at + ANSWER.port),
    inode: answers.readUInt32LE(at + ANSWER.inode),
    address: Buffer.copyBytesFrom(answers, at + ANSWER.address, addressBytes),
  }))
}

/** As tcpListeners(), with up to `connectionsMax` connections. */
export function tcpSockets(connectionsMax: number): TcpSockets | null {
  const listeners = tcpListeners()
  const connections = list(STATES_CONNECTED, connectionsMax, (at, addressBytes) => ({
    port: answers.readUInt16BE(at + ANSWER.port), remotePort: answers.readUInt16BE(at + ANSWER.remotePort),
    address: Buffer.copyBytesFrom(answers, at + ANSWER.address, addressBytes),
    remoteAddress: Buffer.copyBytesFrom(answers, at + ANSWER.remoteAddress, addressBytes),
  }))
  return listeners && connections && { listeners, connections }
}

/** @param parse gets the offset of a message in `answers` */
function list<T>(states: number, countMax: number, parse: (at: number, addressBytes: number) => T): T[] | null {
  const fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG)
  if (fd < 0) return null
  try {
    const found: T[] = []
    for (const [family, addressBytes] of [[AF_INET, 4], [AF_INET6, 16]] as const) {
      if (found.length >= countMax) break
      if (!dump(fd, family, states, at => found.push(parse(at, addressBytes)) < countMax)) return null
    }
    return found
  } finally {
    close(fd)
  }
}

/** @param message its offset in `answers` */
function isIpv6Only(message: number): boolean {
  const end = message + answers.readUInt32LE(message)
  for (let at = message + ANSWER.attributes; at < end; at += (answers.readUInt16LE(at) + 3) & ~3) {
    if (answers.readUInt16LE(at + 2) === INET_DIAG_SKV6ONLY) return answers[at + 4] === 1
  }
  return false
}

/**
 * The kernel produces each part of its response during the calls, so nothing is waited for. Returns false on failure.
 * @param visit returns whether to continue
 */
function dump(fd: number, family: number, states: number, visit: (at: number) => boolean): boolean {
  const request = Buffer.alloc(REQUEST.octets)
  request.writeUInt32LE(REQUEST.octets)
  request.writeUInt16LE(SOCK_DIAG_BY_FAMILY, TYPE)
  request.writeUInt16LE(REQUEST_DUMP, FLAGS)
  request.set([family, IPPROTO_TCP], BODY)
  request.writeUInt32LE(states, REQUEST.states)
  send(fd, request, 0)
  for (;;) {
    const octets = read(fd, addressOf(answers), answers.length)
    if (octets <= 0) return false
    for (let at = 0; at < octets; at += (answers.readUInt32LE(at) + 3) & ~3) {
      const type = answers.readUInt16LE(at + TYPE)
      if (type !== SOCK_DIAG_BY_FAMILY) return type === NLMSG_DONE && answers.readInt32LE(at + BODY) === 0
      if (!visit(at)) return true
    }
  }
}
