// Opening a netlink socket by the package `netlink`, so that it does not take the process down when
// it overflows, and so that a request does not wait for the event loop.
import netlink from 'netlink'
import type { RawNetlinkSocket } from 'netlink'
import { TapmeshError } from '../../base/errors.ts'
import {
  AF_NETLINK, EPERM, MSG_DONTWAIT, MSG_PEEK, MSG_TRUNC, NETLINK_NO_ENOBUFS, O_CLOEXEC, O_RDONLY, SO_RCVBUFFORCE,
  SOL_NETLINK, SOL_SOCKET,
} from '../constants.ts'
import { checkResult, kernelErrorOf } from '../node-error.ts'
import * as sys from '../syscalls.ts'

const RECEIVE_BUFFER_OCTETS = 4 << 20
/** How often another thread may be in the way. */
const OPEN_TRIES_MAX = 16
// struct sockaddr_nl, linux/netlink.h: family, pad, port, groups.
const SOCKADDR_NL_OCTETS = 12
/** What a long list has beyond these datagrams is read by the package, between other work. */
const READ_AT_ONCE_MAX = 32

const peeked = Buffer.alloc(1)
const sender = Buffer.alloc(SOCKADDR_NL_OCTETS)

/** @throws KernelError as the kernel refuses */
export function openNetlinkSocket(protocol = netlink.Protocol.ROUTE): RawNetlinkSocket {
  return openWithDescriptor(protocol).socket
}

/**
 * A socket whose send() goes to the kernel, and tells of the answer before it returns: the kernel makes it within the
 * call. The start of a task asks some 25 times, and on a busy daemon each turn of the event loop takes long.
 * @throws KernelError as the kernel refuses
 */
export function openRequestSocket(protocol = netlink.Protocol.ROUTE): RawNetlinkSocket {
  const { fd, socket } = openWithDescriptor(protocol)
  return Object.assign(socket, {
    send(request: Uint8Array, _: unknown, onError: (error: { errno: number }) => void): void {
      const sent = sys.send(fd, request, MSG_DONTWAIT)
      if (sent < 0) onError({ errno: sent })
      else readAnswers(fd, socket)
    },
  })
}

function readAnswers(fd: number, socket: RawNetlinkSocket): void {
  for (let count = 0; count < READ_AT_ONCE_MAX; count += 1) {
    const octets = sys.recvfrom(fd, peeked, MSG_DONTWAIT | MSG_PEEK | MSG_TRUNC, sender)
    if (octets <= 0) return
    const datagram = Buffer.allocUnsafe(octets)
    if (sys.recvfrom(fd, datagram, MSG_DONTWAIT, sender) !== octets) return
    socket.emit('message', datagram, { port: portIn(sender), groups: 0 })
  }
}

/**
 * The package does not say which descriptor it opened; but the kernel takes the lowest one that is
 * free. Only another thread that opens something in this moment makes that wrong: then it is tried
 * again.
 */
function openWithDescriptor(protocol: number): { fd: number; socket: RawNetlinkSocket } {
  for (let tries = 0; tries < OPEN_TRIES_MAX; tries += 1) {
    const fd = checkResult('open', sys.open('/', O_RDONLY | O_CLOEXEC), { path: '/' })
    sys.close(fd)
    const socket = openSocket(protocol)
    try {
      if (portOf(fd) === socket.address().port) {
        makeOverflowSafe(fd)
        return { fd, socket }
      }
    } catch (error) {
      socket.close()
      throw error
    }
    socket.close()
  }
  throw new TapmeshError('TM_NETLINK', 'cannot find the file descriptor of a new netlink socket')
}

function openSocket(protocol: number): RawNetlinkSocket {
  try {
    return new netlink.RawNetlinkSocket(protocol)
  } catch (error) {
    throw kernelErrorOf(error)
  }
}

/** Port of a netlink socket; null when the descriptor is none. */
function portOf(fd: number): number | null {
  const address = Buffer.alloc(SOCKADDR_NL_OCTETS)
  if (sys.getsockname(fd, address) < 0) return null
  if (netlink.getU16(address.subarray(0, 2)) !== AF_NETLINK) return null
  return portIn(address)
}

const portIn = (address: Buffer): number => netlink.getU32(address.subarray(4, 8))

/** Make an overflow a lost answer, thus a time-out, instead of an error on the socket; and rare. */
function makeOverflowSafe(fd: number): void {
  const unreported = sys.setsockopt(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, netlink.putU32(1))
  checkResult('setsockopt NETLINK_NO_ENOBUFS', unreported, { fd })
  const octets = netlink.putU32(RECEIVE_BUFFER_OCTETS)
  const forced = sys.setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, octets)
  // Who only reads may lack CAP_NET_ADMIN, and does with the usual buffer.
  if (forced !== -EPERM) checkResult('setsockopt SO_RCVBUFFORCE', forced, { fd })
}
