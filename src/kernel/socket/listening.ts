// Sockets that are bound here and now, in the network namespace in which the calling thread is at
// this moment: Node's own calls bind later, and then it is home again. Node takes them over by
// their descriptors.
import { KernelError } from '../../base/errors.ts'
import { formatIpv4 } from '../../base/text.ts'
import {
  AF_INET, AF_INET6, EADDRNOTAVAIL, EAFNOSUPPORT, IPPROTO_IPV6, IPV6_V6ONLY, SOCK_CLOEXEC,
  SOCK_DGRAM, SOCK_NONBLOCK, SOCK_STREAM, SO_RCVBUF, SO_REUSEADDR, SO_REUSEPORT, SOL_SOCKET,
} from '../constants.ts'
import { checkResult } from '../node-error.ts'
import { bind, close, setsockopt, socket } from '../syscalls.ts'
import { anyAddress6, socketAddress } from './address.ts'

/**
 * A socket that reserves a port on all addresses, and neither listens nor reads. A TCP port is reserved for IPv6 too.
 * A UDP port is not: the socket would absorb IPv6 datagrams, and their senders would time out instead of being refused.
 * @param address only of this IPv4 address, in host order
 * @returns a descriptor; the caller closes it
 * @throws KernelError EADDRINUSE; EADDRNOTAVAIL when the host does not have `address`
 */
export function openReserved(kind: 'udp' | 'tcp', port: number, address?: number): number {
  if (address !== undefined || kind === 'udp') {
    return checkResult('bind', reserve(AF_INET, kind, port, address), { kind, port })
  }
  const results = [reserve(AF_INET6, kind, port)]
  // Where IPv6 is not there, or switched off.
  if ([-EAFNOSUPPORT, -EADDRNOTAVAIL].includes(results[0]!)) {
    results.push(reserve(AF_INET, kind, port))
  }
  return checkResult('bind', results.at(-1)!, { kind, port })
}

/** Answers a descriptor, or minus errno. */
function reserve(family: number, kind: 'udp' | 'tcp', port: number, address = 0): number {
  const type = kind === 'udp' ? SOCK_DGRAM : SOCK_STREAM
  const fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)
  if (fd < 0) return fd
  const number = (value: number): Uint8Array => new Uint8Array(new Int32Array([value]).buffer)
  const results = [
    // What is not for us piles up here: as little as the kernel allows.
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, number(1)),
    family === AF_INET6 ? setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, number(0)) : 0,
    bind(fd, family === AF_INET6 ? anyAddress6(port) : socketAddress(address, port)),
  ]
  const fault = results.find(result => result < 0)
  if (fault === undefined) return fd
  close(fd)
  return fault
}

/** An IPv4 socket that is neither bound nor connected. @returns a descriptor; the caller gives it to Node */
export function openUnbound(kind: 'udp' | 'tcp'): number {
  const type = kind === 'udp' ? SOCK_DGRAM : SOCK_STREAM
  return checkResult('socket', socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), { kind })
}

/**
 * A socket bound to one address, which whoever binds to all addresses may share: a name server of
 * a task's own, for one, if it asks for that (SO_REUSEPORT). A stream socket does not listen yet.
 * @param address host order
 * @returns a descriptor; the caller closes it, or gives it to Node
 * @throws KernelError EADDRINUSE when somebody has the port who does not share it
 */
export function openBound(kind: 'udp' | 'tcp', address: number, port: number): number {
  const fd = openUnbound(kind)
  const one = new Uint8Array(new Int32Array([1]).buffer)
  const results = [
    ['setsockopt', setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, one)],
    ['setsockopt', setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, one)],
    ['bind', bind(fd, socketAddress(address, port))],
  ] as const
  for (const [call, result] of results) {
    if (result >= 0) continue
    close(fd)
    throw new KernelError(call, -result, { kind, address: `${formatIpv4(address)}:${port}` })
  }
  return fd
}
