// Sends complete IP packets through the host's routes and firewall: IPPROTO_RAW in raw(7).
import { familyOf } from '../../base/ip.ts'
import { AF_INET, AF_INET6, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW } from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import { socketAddressOf } from './address.ts'

/** linux/in.h */
const IPPROTO_RAW = 255

export type IpPacket = Readonly<{ destination: string; bytes: Uint8Array }>

/**
 * A packet that has no route, or no room in the socket, is lost like any other.
 * @param source an address of this host, which selects the routes
 * @throws KernelError EADDRNOTAVAIL, EPERM
 */
export function sendIpPackets(source: string, packets: readonly IpPacket[]): void {
  const domain = familyOf(source) === 4 ? AF_INET : AF_INET6
  const fd = checkResult('socket', sys.socket(domain, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_RAW), {})
  try {
    checkResult('bind', sys.bind(fd, socketAddressOf(source, 0)), { address: source })
    for (const { bytes, destination } of packets) sys.sendto(fd, bytes, 0, socketAddressOf(destination, 0))
  } finally {
    sys.close(fd)
  }
}
