// The servers of --dns are queried from the task's own namespace, so its egress policies apply to them.
import { IpAddress, Prefix } from '../../base/ip.ts'
import type { Subnets } from '../networks/dual-stack.ts'
import { isAddressSelector, isFqdnSelector } from './select.ts'
import type { PeerSelector, PolicyRule } from './spec.ts'

const DNS_PORT = 53
const LOOPBACK = ['127.0.0.0/8', '::1/128']

/**
 * The servers that the rules certainly deny. An address in one of the task's networks may belong to any task, or be a
 * VIP, so every peer that could match something in that network counts as allowing it.
 * @param rules the egress rules of all enforcing policies that select the task
 */
export function deniedNameServers(
  servers: readonly string[],
  protocol: 'tcp' | 'udp',
  rules: readonly PolicyRule[],
  networks: readonly Subnets[],
): string[] {
  const forDns = rules.filter(({ ports }) =>
    ports.length === 0
    || ports.some(port =>
      port.protocol !== 'icmp' && port.protocol === protocol && port.first <= DNS_PORT && DNS_PORT <= port.last
    )
  )
  return servers.filter(server => {
    const address = IpAddress.tryParse(server)
    if (address === null) return false
    const contains = (cidr: string): boolean => Prefix.tryParse(cidr)?.contains(address) === true
    if (LOOPBACK.some(contains)) return false
    const subnet = networks.flatMap(network => [network.subnet, network.subnet6 ?? []].flat()).find(contains)
    const mayMatch = (peer: PeerSelector): boolean => {
      if (isFqdnSelector(peer)) return false
      if (!isAddressSelector(peer)) return subnet !== undefined
      if (subnet !== undefined) return Prefix.tryParse(peer.cidr)!.overlaps(Prefix.tryParse(subnet)!)
      return contains(peer.cidr) && peer.except?.some(contains) !== true
    }
    return !forDns.some(({ peers }) => peers.length === 0 || peers.some(mayMatch))
  })
}

/** @param subject such as "service web" */
export function deniedNameServersText(subject: string, servers: readonly string[]): string {
  return `no egress policy allows ${subject} to query ${servers.join(', ')} (--dns); `
    + `allow ports ${DNS_PORT}/udp and ${DNS_PORT}/tcp to ${servers.length === 1 ? 'that server' : 'those servers'}`
}
