// Replaces the port names in the rules of a NetworkPolicy by numbers. A name is that of a port of the destination pod.
import { parseIp, parseIpPrefix } from '../../base/ip.ts'
import { portName } from './pods.ts'
import { isAddressSelector } from './select.ts'
import type { AddressSelector, PeerSelector, PodPort, PolicyPort, PolicyRule } from './spec.ts'

/** For the result of portName(): the pods that have such a port, by its number. */
export type PortUsers = (name: string) => ReadonlyMap<number, Iterable<Readonly<{ addresses: readonly string[] }>>>

const ALL_PODS: PeerSelector = { pods: { namespaceLabels: [], labels: [] } }

export function hasNamedPorts(rules: readonly PolicyRule[] | undefined): rules is readonly PolicyRule[] {
  return rules?.some(({ namedPorts }) => namedPorts !== undefined) === true
}

/** @param own the ports of the selected pod */
export function resolveIngress(rules: readonly PolicyRule[], own: readonly PodPort[]): PolicyRule[] {
  return rules.flatMap(({ namedPorts, ...rule }) => {
    if (namedPorts === undefined) return rule
    const names = namedPorts.map(portName)
    const ports = [...rule.ports, ...own.filter(one => names.includes(portName(one))).map(numbered)]
    return ports.length === 0 ? [] : { ...rule, ports }
  })
}

/** Each number that a name has in some pod gets a rule, for only those peers in which the name has that number. */
export function resolveEgress(rules: readonly PolicyRule[], usersOf: PortUsers): PolicyRule[] {
  return rules.flatMap(({ namedPorts, ...rule }) => {
    if (namedPorts === undefined) return rule
    const resolved: PolicyRule[] = rule.ports.length === 0 ? [] : [rule]
    for (const named of namedPorts) {
      for (const [number, pods] of [...usersOf(portName(named))].sort(([a], [b]) => a - b)) {
        const port = { ...named, port: number }
        const peers = (rule.peers.length === 0 ? [ALL_PODS] : rule.peers).flatMap((peer): PeerSelector[] => {
          if (isAddressSelector(peer)) return within(peer, [...pods].flatMap(({ addresses }) => addresses))
          return 'pods' in peer && peer.pods !== undefined ? [{ pods: { ...peer.pods, port } }] : []
        })
        if (peers.length > 0) resolved.push({ peers, ports: [numbered(port)] })
      }
    }
    return resolved
  })
}

function within({ cidr, except = [] }: AddressSelector, addresses: readonly string[]): AddressSelector[] {
  const [block, holes] = [parseIpPrefix(cidr), except.map(text => parseIpPrefix(text))]
  return addresses.toSorted().map(text => parseIp(text))
    .filter(address => block.contains(address) && !holes.some(hole => hole.contains(address)))
    .map(address => ({ cidr: `${address}/${address.family === 4 ? 32 : 128}` }))
}

function numbered({ port, protocol }: PodPort): PolicyPort {
  return { protocol, first: port, last: port }
}
