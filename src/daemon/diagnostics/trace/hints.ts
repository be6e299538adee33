// What to try when nothing was seen.
import { parsePrefix, tryAddress } from '../../../base/ip.ts'
import type { NameBook } from './names.ts'
import type { TraceSpec } from './views.ts'

export function hintsOf(spec: TraceSpec, book: NameBook): string[] {
  const { names } = book
  const { from, isDropped, protocol, to } = spec
  if (isDropped) return ['no matching packet was dropped; omit --dropped to trace forwarded packets']
  const address = tryAddress(to ?? '')
  const vni = [...names.subnets].find(([, subnet]) => address !== null && parsePrefix(subnet).contains(address))?.[0]
  if (names.isWhole && vni !== undefined && book.who(vni, to!) === to) {
    return [`no task or service has address ${to}, so ARP fails and no packet is sent; `
      + 'run `tapmesh trace --dropped` to see the ARP request']
  }
  const isOutside = address !== null && vni === undefined && ![...names.nodes.values()].includes(to!)
  if (isOutside) {
    return [`${to} is outside the overlay networks: tasks reach it through egress, which is not traced; `
      + 'run `tapmesh status` to check egress']
  }
  const task = names.tasks.find(({ name }) => name === from)?.name ?? 'TASK'
  const target = to ?? 'NAME'
  return [
    'only the first packet of a connection is traced; open a new connection, for example: '
      + `${protocol === undefined || protocol === 'icmp' ? `tapmesh exec ${task} ping -c 1 ${target}`
        : `tapmesh exec ${task} curl ${target}`}`,
    'run `tapmesh trace --dropped` to see packets that are dropped as they leave the task',
  ]
}
