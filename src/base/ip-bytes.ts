// IP addresses as the bytes of a packet header.
import { assert } from './assert.ts'
import { IpAddress } from './ip.ts'

/** 4 or 16 bytes. @param address valid */
export function addressBytes(address: string): DataView {
  const parsed = IpAddress.tryParse(address)
  assert(parsed !== null, 'the address is valid')
  const hex = parsed.value.toString(16).padStart(parsed.family === 4 ? 8 : 32, '0')
  return new DataView(Uint8Array.from(Buffer.from(hex, 'hex')).buffer)
}

/** The canonical text of the IPv6 address at `at`. */
export function readIpv6(view: DataView, at: number): string {
  return new IpAddress(6, view.getBigUint64(at) << 64n | view.getBigUint64(at + 8)).toString()
}
