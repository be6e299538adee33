// What to try when nothing was seen.
import { endpointsNamed, type NameBook, networksWith } from './names.ts'
import type { TraceSpec } from './views.ts'
import { literalOf } from './wanted.ts'

export function hintsOf(spec: TraceSpec, book: NameBook): string[] {
  const { names } = book
  const { from, isDropped, protocol, to } = spec
  if (isDropped) return ['no matching packet was dropped; omit --dropped to trace forwarded packets']
  const address = literalOf(to ?? '')
  const [vni] = address === null ? [] : networksWith(names, address)
  if (names.isWhole && vni !== undefined && book.who(vni, `${address}`) === `${address}`) {
    const [lookup, request] = address?.family === 6 ? ['neighbor discovery', 'solicitation'] : ['ARP', 'ARP request']
    return [`no task or service has address ${to}, so ${lookup} fails and no packet is sent; `
      + `run \`tapmesh trace --dropped\` to see the ${request}`]
  }
  const isOutside = address !== null && vni === undefined && book.node(`${address}`) === undefined
  if (isOutside) {
    return [`${to} is outside the overlay networks: tasks reach it through egress, which is not traced; `
      + 'run `tapmesh status` to check egress']
  }
  const task = endpointsNamed(names, from ?? '')[0]?.name ?? 'TASK'
  const target = to ?? 'NAME'
  return [
    'only the first packet of a connection is traced; open a new connection, for example: '
      + `${protocol === undefined || protocol === 'icmp' ? `tapmesh exec ${task} ping -c 1 ${target}`
        : `tapmesh exec ${task} curl ${target}`}`,
    'run `tapmesh trace --dropped` to see packets that are dropped as they leave the task',
  ]
}
