// The codec of published ports.
import { present } from '../../base/present.ts'
import { accepts, portFamily } from '../../cluster/services/spec/port-claims.ts'
import type { PortInput } from '../../cluster/services/spec/requests.ts'
import { portsOf } from '../values/ports.ts'
import type { StackPort } from '../values/compose-ports.ts'
import type { PublishedPort } from '../client.ts'
import { each } from './codecs.ts'
import type { Codec } from './option.ts'

export const PORTS: Codec<PublishedPort[]> = {
  list: each(portsOf),
  shape: ({ ports, z }) => z.array(ports, 'must be a list').transform(all => all.flat()),
  fromStack: (ports: StackPort[] = []) =>
    withDualStackWildcards(ports)
      .map(({ allow, family, host_ip: hostIp, mode = 'ingress', protocol = 'tcp', published, source, target }) =>
        present({ mode, protocol, published, target, hostIp, source, family, allow })
      ),
  fromDocker: (endpoint, name) =>
    endpoint.children(name).map(port => {
      port.ignore('Name', 'ports have no names in tapmesh', 'text')
      // An extension. The view has no such field, so it could not show when the family has changed.
      const family = port.text('Family')
      port.show('Family', undefined)
      return {
        protocol: port.show('Protocol', port.text('Protocol')?.toLowerCase() ?? 'tcp'),
        mode: port.show('PublishMode', port.text('PublishMode') ?? 'ingress'),
        target: port.number('TargetPort'),
        // An assigned port appears only in the Endpoint of the service.
        published: port.show('PublishedPort', port.number('PublishedPort') || null) ?? undefined,
        family,
      }
    }),
  toDocker: (ports, { isDocker }) => ports?.map(isDocker ? dockerPort : inspectedPort),
  update: (ports = [], stored = []) => withOwnPortFields(ports, stored),
}

export function dockerPort({ protocol, target, published, mode }: PublishedPort) {
  return { Protocol: protocol, TargetPort: target, PublishedPort: published, PublishMode: mode }
}

export function inspectedPort(port: PublishedPort): object {
  const { allow, hostIp, source } = port
  return present({ ...dockerPort(port), Source: source, Family: portFamily(port), HostIp: hostIp, Allow: allow })
}

/**
 * A port keeps its `source`, its family, its host addresses and a number that tapmesh chose. So does a port that moves to
 * another number: it must not open on all addresses because of that. `allow` also stays with a number that gets another
 * target.
 */
function withOwnPortFields(ports: readonly PortInput[], current: readonly PublishedPort[]): PortInput[] {
  const keyOf = ({ protocol, published, target }: PortInput): string => `${published}:${target}/${protocol}`
  const targetOf = ({ protocol, target }: PortInput): string => `${target}/${protocol}`
  const known = Map.groupBy(current, keyOf)
  const named = new Set(ports.map(keyOf))
  const spare = Map.groupBy([...known.values()].filter(([port]) => !named.has(keyOf(port!))),
    ([port]) => targetOf(port!))
  const seen = new Set<string>()
  return ports.flatMap(port => {
    const same = known.get(keyOf(port))
    // The view repeats a port for each of its addresses.
    if (same !== undefined && seen.has(keyOf(port))) return []
    seen.add(keyOf(port))
    const before = same ?? spare.get(targetOf(port))?.shift()
    const modes = same?.some(({ mode }) => mode === port.mode) ?? false
    return before?.map(one => ({ ...one, mode: modes ? one.mode : port.mode, published: port.published ?? one.published,
      ...port.family && { family: port.family } })
    )
      ?? [port]
  }).map(port => known.has(keyOf(port)) ? port : withAllowOfNumber(port, current))
}

function withAllowOfNumber(port: PortInput, current: readonly PublishedPort[]): PortInput {
  const allow = port.allow
    ?? current.find(one =>
      one.allow !== undefined && one.published === port.published && one.protocol === port.protocol
    )?.allow
  return { ...port, ...allow && { allow } }
}

/**
 * In a stack file, "[::]" also accepts IPv4 clients, as it did in earlier releases. It is IPv6-only if it has a family,
 * or if another entry publishes the same port for IPv4.
 */
function withDualStackWildcards(entries: readonly StackPort[]): StackPort[] {
  const keyOf = ({ protocol = 'tcp', published, target }: StackPort): string =>
    `${published ?? `:${target}`}/${protocol}`
  const ipv4 = new Set(entries.filter(({ family, host_ip: hostIp }) => accepts({ family, hostIp }, 4)).map(keyOf))
  return entries.map(port =>
    port.host_ip === '::' && port.family === undefined && !ipv4.has(keyOf(port))
      ? { ...port, host_ip: undefined, family: 'both' } : port
  )
}
