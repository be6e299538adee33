// Addresses that the kernel removes unless their lifetime is renewed. The calls are synchronous, so that no other work
// comes between computing a lifetime and setting it.
import netlink from 'netlink'
import { KernelError } from '../../base/errors.ts'
import { EADDRNOTAVAIL, ENODEV, ENXIO } from '../constants.ts'
import { familyOf, ipOfOctets, octetsOfIp } from '../ip-octets.ts'
import { IFA_ADDRESS, IFA_LOCAL, IFA_RT_PRIORITY, isLeased, LEASED_METRIC } from './address.ts'
import { type Attribute, formatBody, parseAttributes, u32 } from './message.ts'
import type { Rtnetlink } from './rtnetlink.ts'

/** `seconds` of its lifetime remain, rounded up. */
export type LeasedAddress = Readonly<{ index: number; address: string; seconds: number }>

// linux/if_addr.h
const IFA_CACHEINFO = 6
const IFA_FLAGS = 8
const IFA_F_NODAD = 0x02
const IFA_F_NOPREFIXROUTE = 0x200
/** In struct ifa_cacheinfo. */
const VALID_AT = 4

const { NEWADDR, DELADDR, GETADDR } = netlink.rt.MessageType
const { CREATE, REPLACE } = netlink.FlagsNew
const HEADER_BYTES = netlink.rt.__LENGTH_Address

export async function leasedAddresses(rt: Rtnetlink): Promise<LeasedAddress[]> {
  return (await rt.dump(GETADDR, formatBody(netlink.rt.formatAddress({}), []))).filter(isLeased).map(message => {
    const attributes = parseAttributes(message.subarray(HEADER_BYTES))
    return {
      index: netlink.rt.parseAddress(message.subarray(0, HEADER_BYTES)).index ?? 0,
      address: ipOfOctets(attributes.get(IFA_ADDRESS)!),
      seconds: netlink.getU32(attributes.get(IFA_CACHEINFO)!.subarray(VALID_AT, VALID_AT + 4)),
    }
  })
}

/**
 * Adds the address, or sets its lifetime. The host does not choose it as the source of its own connections: it has no
 * subnet, and an IPv6 address is deprecated.
 * @throws KernelError ENODEV, EACCES (IPv6 is off on the link)
 */
export function putLeasedAddress(rt: Rtnetlink, index: number, address: string, seconds: number): void {
  const isIpv6 = address.includes(':')
  const body = bodyOf(index, address, [
    [IFA_FLAGS, u32(IFA_F_NOPREFIXROUTE | (isIpv6 ? IFA_F_NODAD : 0))],
    [IFA_RT_PRIORITY, u32(LEASED_METRIC)],
    [IFA_CACHEINFO, Buffer.concat([isIpv6 ? 0 : seconds, seconds, 0, 0].map(value => u32(value)))],
  ])
  rt.changeSync(NEWADDR, CREATE | REPLACE, body, { address, link: index })
}

/** It is no error if the address or the link is gone. */
export function removeLeasedAddress(rt: Rtnetlink, index: number, address: string): void {
  try {
    rt.changeSync(DELADDR, 0, bodyOf(index, address, []), { address, link: index })
  } catch (error) {
    if (!(error instanceof KernelError && [EADDRNOTAVAIL, ENODEV, ENXIO].includes(error.errno))) throw error
  }
}

function bodyOf(index: number, address: string, attributes: readonly Attribute[]): Buffer {
  const bytes = octetsOfIp(address)
  const header = netlink.rt.formatAddress({ family: familyOf(bytes), prefixlen: bytes.length * 8, index })
  return formatBody(header, [[IFA_LOCAL, bytes], [IFA_ADDRESS, bytes], ...attributes])
}
