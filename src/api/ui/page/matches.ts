// Finds objects by name, address, port, VNI or rule.
import type { View } from '../model.ts'
import { addressesText, compareNames, withPort } from './format.ts'
import { hrefOf } from './route.ts'

export type Match = Readonly<{
  kind: 'stack' | 'service' | 'network' | 'policy' | 'node' | 'task' | 'floatingAddress'
  name: string
  href: string
  details: readonly string[]
}>

/** Every word of `query` must occur. Exact matches come first, then matches in names. */
export function matchesOf(view: View, query: string): Match[] {
  const terms = query.toLowerCase().trim().split(/\s+/)
  const hasAll = (text: string): boolean => terms.every(term => text.toLowerCase().includes(term))
  const rankOf = ({ details, name }: Match): number =>
    name.toLowerCase() === terms[0] ? 0 : hasAll(name) ? 1
      : details.some(detail => detail.split(', ').includes(terms[0]!)) ? 2 : 3
  return [...objectsOf(view)].filter(({ details, name }) => hasAll([name, ...details].join(' ')))
    .sort((a, b) => rankOf(a) - rankOf(b) || compareNames(a.name, b.name))
}

function* objectsOf({ floating, networks, nodes, policies, services, tasks }: View): Generator<Match> {
  for (const [name, { ports, vips }] of services) {
    const details = [...vips.map(addressesText),
      ...ports.map(({ hostIp, protocol, published, target }) =>
        `${hostIp === undefined ? published : withPort(hostIp, published)}:${target}/${protocol}`
      )]
    yield { kind: 'service', name, href: hrefOf('services', name), details }
  }
  for (const stack of new Set([...services.values()].flatMap(service => service.stack ?? []))) {
    yield { kind: 'stack', name: stack, href: hrefOf('services', '', { stack }), details: [] }
  }
  for (const [name, { subnet, subnet6, vni }] of networks) {
    yield { kind: 'network', name, href: hrefOf('networks', name),
      details: [subnet, subnet6 ?? [], `VNI ${vni}`].flat() }
  }
  for (const [name, { rules: { egress, ingress }, targets }] of policies) {
    yield { kind: 'policy', name, href: hrefOf('policies', name),
      details: [targets, ...ingress ?? [], ...egress ?? []] }
  }
  for (const [name, node] of nodes) {
    yield { kind: 'node', name, href: hrefOf('nodes', name), details: [addressesText(node), node.role] }
  }
  for (const [name, { node }] of floating) {
    yield { kind: 'floatingAddress', name, href: hrefOf('nodes', node), details: [node] }
  }
  for (const { label, node, places, service } of tasks.values()) {
    const href = service === '' ? hrefOf('nodes', node) : hrefOf('services', service)
    yield { kind: 'task', name: label, href, details: [node, ...places.map(addressesText)] }
  }
}
