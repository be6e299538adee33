// Why a host cannot serve IPv6 clients of published ports.
import { addresses } from '../../../kernel/netlink/address.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import { isLinkLocal6 } from '../host/facts.ts'

/** Why this host cannot accept IPv6 clients, and what to do; null if it can. @param mtu of the ingress network */
export async function ipv6Obstacle(host: Rtnetlink, mtu: number): Promise<string | null> {
  if ((await hostAddresses(host)).length === 0) {
    return 'IPv6 is disabled on this host; check net.ipv6.conf.all.disable_ipv6 and the kernel option ipv6.disable'
  }
  return mtu >= IPV6_MTU_MIN_OCTETS ? null
    : `the MTU of the ingress network is ${mtu}, and IPv6 requires ${IPV6_MTU_MIN_OCTETS}; raise the MTU between the nodes, `
      + 'or recreate ingress if you gave it that MTU'
}

/** Whether clients other than the host itself can reach it over IPv6. */
export async function hasOutsideIpv6(host: Rtnetlink): Promise<boolean> {
  return (await hostAddresses(host)).some(address => address !== '::1')
}

async function hostAddresses(host: Rtnetlink): Promise<string[]> {
  return (await addresses(host)).map(({ address }) => address)
    .filter(address => address.includes(':') && !isLinkLocal6(address))
}
