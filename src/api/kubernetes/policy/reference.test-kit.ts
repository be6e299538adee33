// The specification of NetworkPolicy, evaluated directly on the Kubernetes objects. It shares no code with tapmesh.
import { BlockList, isIPv6 } from 'node:net'
import type { LabelSelector, NetworkPolicy, Peer, Pod, Port } from './objects.ts'

type Labels = Readonly<Record<string, string>>
export type World = Readonly<{ namespaces: Record<string, Labels>; policies: readonly NetworkPolicy[] }>
export type End = Readonly<{ address: string; pod?: Pod }>
export type Connection = Readonly<{ from: End; to: End; protocol: string; port: number }>

function selectorMatches({ matchExpressions = [], matchLabels = {} }: LabelSelector = {},
  labels: Labels = {}): boolean {
  const all = new Map(Object.entries(labels))
  return Object.entries(matchLabels).every(([key, value]) => all.get(key) === value)
    && matchExpressions.every(({ key, operator, values = [] }) =>
      ({
        In: values.some(value => value === all.get(key)),
        NotIn: values.every(value => value !== all.get(key)),
        Exists: all.has(key),
        DoesNotExist: !all.has(key),
      })[operator]
    )
}

function contains(cidr: string, address: string): boolean {
  const [network = '', length] = cidr.split('/')
  if (isIPv6(network) !== isIPv6(address)) return false
  const [list, family] = [new BlockList(), isIPv6(address) ? 'ipv6' : 'ipv4'] as const
  list.addSubnet(network, Number(length), family)
  return list.check(address, family)
}

function peerMatches(world: World, policy: NetworkPolicy, peer: Peer, { address, pod }: End): boolean {
  if (peer.ipBlock)
    return contains(peer.ipBlock.cidr, address) && !peer.ipBlock.except?.some(one => contains(one, address))
  if (pod === undefined || (!peer.namespaceSelector && !peer.podSelector)) return false
  const { labels, namespace } = pod.metadata
  return selectorMatches(peer.podSelector, labels) && (peer.namespaceSelector
    ? selectorMatches(peer.namespaceSelector, world.namespaces[namespace!]) : namespace === policy.metadata.namespace)
}

function portMatches({ endPort, port, protocol = 'TCP' }: Port, connection: Connection): boolean {
  if (protocol !== connection.protocol) return false
  if (port === undefined) return true
  if (typeof port === 'number') return connection.port >= port && connection.port <= (endPort ?? port)
  return (connection.to.pod?.spec.containers ?? []).flatMap(({ ports = [] }) => ports)
    .some(one => one.name === port && (one.protocol ?? 'TCP') === protocol && one.containerPort === connection.port)
}

/** The policies that allow the connection at one of its ends; null if none isolates that pod. */
export function allowing(world: World, type: 'Ingress' | 'Egress', connection: Connection): NetworkPolicy[] | null {
  const [own, other] = type === 'Ingress' ? [connection.to, connection.from] : [connection.from, connection.to]
  const { labels, namespace } = own.pod!.metadata
  const isolating = world.policies.filter(({ metadata, spec }) =>
    metadata.namespace === namespace && selectorMatches(spec.podSelector, labels)
    && (spec.policyTypes?.includes(type) ?? (type === 'Ingress' || Boolean(spec.egress?.length)))
  )
  if (isolating.length === 0) return null
  return isolating.filter(policy => {
    const rules = type === 'Ingress' ? policy.spec.ingress?.map(({ from, ports }) => ({ peers: from, ports }))
      : policy.spec.egress?.map(({ ports, to }) => ({ peers: to, ports }))
    return rules?.some(({ peers, ports }) =>
      (!ports?.length || ports.some(port => portMatches(port, connection)))
      && (!peers?.length || peers.some(peer => peerMatches(world, policy, peer, other)))
    )
  })
}
