// Sockets that are bound here and now, in the network namespace in which the calling thread is at
// this moment: Node's own calls bind later, and then it is home again. Node takes them over by
// their descriptors.
import { KernelError } from '../../base/errors.ts'
import { formatIpv4 } from '../../base/text.ts'
import {
  AF_INET, AF_INET6, IP_FREEBIND, IPPROTO_IP, IPPROTO_IPV6, IPV6_V6ONLY, SO_RCVBUF, SO_REUSEADDR, SO_REUSEPORT,
  SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK, SOCK_STREAM, SOL_SOCKET,
} from '../constants.ts'
import { checkResult } from '../node-error.ts'
import { bind, close, listen, sendto, setsockopt, socket } from '../syscalls.ts'
import { socketAddress, socketAddressOf } from './address.ts'
import { attachFilter, DROP_ALL } from './filter.ts'

/**
 * A socket that reserves a port in one address family, and drops what reaches it.
 * @param address "0.0.0.0" or "::" for all addresses
 * @param mayBeAbsent the host need not have the address
 * @returns a descriptor; the caller closes it
 * @throws KernelError EADDRINUSE; EADDRNOTAVAIL when the host does not have `address`; EAFNOSUPPORT
 */
export function openReserved(kind: 'udp' | 'tcp', port: number, address: string, mayBeAbsent = false): number {
  const family = address.includes(':') ? AF_INET6 : AF_INET
  const type = kind === 'udp' ? SOCK_DGRAM : SOCK_STREAM
  const fd = checkResult('socket', socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), { kind })
  const one = new Uint8Array(new Int32Array([1]).buffer)
  const fault = [
    // What is not for us piles up here: as little as the kernel allows.
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, one),
    family === AF_INET6 ? setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, one) : 0,
    // The connections that a stopped server has left in TIME_WAIT must not keep the port.
    kind === 'tcp' ? setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, one) : 0,
    mayBeAbsent ? setsockopt(fd, IPPROTO_IP, IP_FREEBIND, one) : 0,
    bind(fd, socketAddressOf(address, port)),
  ].find(result => result < 0)
  try {
    checkResult('bind', fault ?? 0, { kind, port })
    if (kind === 'tcp') dropSegments(fd)
    return fd
  } catch (error) {
    close(fd)
    throw error
  }
}

/**
 * Makes a bound TCP socket drop the segments that the kernel would reset. They reach a published port while its
 * nftables table is missing, as after `nft flush ruleset`.
 * @throws KernelError
 */
export function dropSegments(fd: number): void {
  attachFilter(fd, DROP_ALL)
  checkResult('listen', listen(fd, 1), { fd })
}

/** A socket that is neither bound nor connected. @returns a descriptor; the caller gives it to Node */
export function openUnbound(kind: 'udp' | 'tcp', version: 4 | 6 = 4): number {
  const type = kind === 'udp' ? SOCK_DGRAM : SOCK_STREAM
  return checkResult('socket', socket(version === 4 ? AF_INET : AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), { kind })
}

/** Sends on a UDP socket that Node does not read. A datagram that the kernel refuses is dropped. */
export function sendDatagram(fd: number, bytes: Uint8Array, address: string, port: number): void {
  sendto(fd, bytes, 0, socketAddressOf(address, port))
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
