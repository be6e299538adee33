// Suggestions for a trace that matched no packet.
import { shellWord } from '../../../base/text.ts'
import { commandFor, endpointsNamed, isPodName, type NameResolver, networksWith } from './names.ts'
import type { TraceSpec } from './views.ts'
import { literalOf } from './selector.ts'

export function hintsOf(spec: TraceSpec, resolver: NameResolver): string[] {
  const { names } = resolver
  const { from, isDropped, protocol, to } = spec
  if (isDropped) return ['no matching packet was dropped; omit --dropped to trace forwarded packets']
  const address = literalOf(to ?? '')
  const [vni] = address === null ? [] : networksWith(names, address)
  if (names.isClusterWide && vni !== undefined && resolver.nameOf(vni, `${address}`) === `${address}`) {
    const [lookup, request] = address?.family === 6 ? ['neighbor discovery', 'solicitation'] : ['ARP', 'ARP request']
    return [`no task or service has address ${to}, so ${lookup} fails and no packet is sent; `
      + `run \`tapmesh trace --dropped\` to see the ${request}`]
  }
  const isOutside = address !== null && vni === undefined && resolver.node(`${address}`) === undefined
  if (isOutside) {
    return [`${to} is outside the overlay networks: tasks reach it through egress, which is not traced; `
      + 'run `tapmesh status` to check egress']
  }
  const [source] = endpointsNamed(names, from ?? '')
  const pod = endpointsNamed(names, to ?? '').find(({ name }) => isPodName(name))
  if (source !== undefined && isPodName(source.name) && source.node === pod?.node) {
    return [`${from} and ${to} are both on ${source.node}, and traffic between pods of one node is not traced; `
      + `use --what-if, or run \`tapmesh flows ${source.name}\``]
  }
  const program = protocol === undefined || protocol === 'icmp' ? ['ping', '-c', '1'] : ['curl']
  const example = [...commandFor('exec', source?.name ?? 'TASK'), ...program, pod?.address ?? to ?? 'NAME']
  return [
    'only the first packet of a connection is traced; open a new connection, for example: '
    + example.map(shellWord).join(' '),
    'run `tapmesh trace --dropped` to see packets that are dropped as they leave the task',
    ...protocol === 'tcp' ? [] : ['fragmented packets are not traced; send one that fits the MTU of the network'],
  ]
}
