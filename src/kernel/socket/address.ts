// struct sockaddr_in, linux/in.h, and struct sockaddr_in6, linux/in6.h.
import { AF_INET, AF_INET6 } from '../constants.ts'
import { octetsOfIp } from '../ip-octets.ts'

/** @param address host order */
export function socketAddress(address: number, port: number): Uint8Array {
  const octets = new Uint8Array(16)
  const view = new DataView(octets.buffer)
  view.setUint16(0, AF_INET, true)
  view.setUint16(2, port, false)
  view.setUint32(4, address >>> 0, false)
  return octets
}

/** All addresses of IPv6, and of IPv4 where the socket takes both. */
export function anyAddress6(port: number): Uint8Array {
  const octets = new Uint8Array(28)
  const view = new DataView(octets.buffer)
  view.setUint16(0, AF_INET6, true)
  view.setUint16(2, port, false)
  return octets
}

/** @param address text of either family */
export function socketAddressOf(address: string, port: number): Uint8Array {
  const bytes = octetsOfIp(address)
  if (bytes.length === 4) return socketAddress(bytes.readUInt32BE(), port)
  const name = anyAddress6(port)
  name.set(bytes, 8)
  return name
}
