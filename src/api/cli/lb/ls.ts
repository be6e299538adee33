// tapmesh lb ls: the services that this node balances and their backends, as ipvsadm prints them.
import type { Command } from 'commander'
import { type Locality, nearestKeyOf } from '../../../cluster/services/spec/nearest.ts'
import type { BalancedView, LbRuleView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import {
  addListOptions, exactly, filtered, type Listing, type ListOptions, printList,
} from '../listing.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

const LISTING: Listing<BalancedView> = {
  columns: {
    Mark: { heading: 'MARK', of: ({ mark }) => String(mark) },
    Service: { heading: 'SERVICE', of: ({ service }) => service },
    Network: { heading: 'NETWORK', of: ({ network }) => network },
    Vip: { heading: 'VIP', of: ({ vip }) => vip },
    Vip6: { heading: 'IPV6 VIP', of: ({ vip6 }) => vip6 ?? '' },
    Scheduler: { heading: 'SCHEDULER', of: ({ scheduler }) => scheduler },
    Nearest: { heading: 'NEAREST', of: ({ nearest }) => nearest ?? '' },
    Backends: { heading: 'BACKENDS',
      of: ({ backends }) => backends.map(({ address }) => address).join(',') },
  },
  table: ['Mark', 'Service', 'Network', 'Vip', 'Scheduler', 'Backends'],
  filters: {
    network: exactly(({ network }) => network),
    service: exactly(({ service }) => service),
  },
}

export function define(command: Command): void {
  command.description('List virtual services and their backends in ipvsadm format. Each service is identified by a '
    + 'mark (FWM); see `tapmesh lb rules`. The counts cover connections from this node. Established TCP connections '
    + 'are active; UDP flows and TCP connections that are opening or closing are inactive. In a dual-stack network, a '
    + 'backend is listed once, with the counts of both families. With --lb-nearest, each backend is followed by its '
    + 'locality, and those that are farther away than a ready one have weight 0.')
  addListOptions(command, LISTING)
  command.action(async (options: ListOptions) => {
    const client = clientOf(command)
    const services = await client.balanced()
    const isPlain = options.json !== true && (options.format ?? 'table') === 'table'
    if (!isPlain) return printList(LISTING, services, options)
    // Programs read lines as ipvsadm has them; people want to know whose a mark is.
    const rules = process.stdout.isTTY ? await client.lbRules() : null
    print(balancedText(filtered(LISTING, services, options.filter ?? []), rules))
  })
  addExample(command, 'tapmesh lb ls', 'tapmesh lb ls --filter service=web',
    "tapmesh lb ls --format 'table {{.Service}}\\t{{.Vip}}\\t{{.Backends}}'")
}

const SERVICE_COLUMNS = 'Prot LocalAddress:Port Scheduler Flags'
const BACKEND_COLUMNS = '  -> RemoteAddress:Port           Forward Weight ActiveConn InActConn'

/** Where "Forward" stands. */
const NAME_COLUMN = 34

/**
 * The words of ipvsadm's list: a service by its mark, then its real servers.
 * @param rules by which it is said whose a mark is; null: it is not said
 */
export function balancedText(services: readonly BalancedView[], rules: readonly LbRuleView[] | null): string {
  const byMark = Map.groupBy(rules ?? [], ({ mark }) => mark)
  const lines = services.flatMap(({ mark, scheduler, nearest, backends, service }) => {
    const head = `FWM  ${mark} ${scheduler}${nearest === undefined ? '' : ' nearest'}`
    return [
      rules === null ? head : `${head.padEnd(NAME_COLUMN)}${service}: ${waysText(byMark.get(mark) ?? [])}`,
      ...backends.map(({ address, weight, active, inactive, locality }) =>
        `  -> ${`${address}:0`.padEnd(28)} Masq    ${String(weight).padEnd(6)} ${String(active).padEnd(10)} `
        + (locality === undefined ? inactive : `${String(inactive).padEnd(9)} ${localityText(locality, nearest!)}`)),
    ]
  })
  return [SERVICE_COLUMNS, BACKEND_COLUMNS, ...lines].join('\n')
}

function localityText(locality: Locality, nearest: string): string {
  return locality === 'label' ? `same ${nearestKeyOf(nearest)}` : `${locality === 'node' ? 'this' : locality} node`
}

function hostPrefix(address: string): string {
  return address === '*' ? '' : address.includes(':') ? `[${address}]:` : `${address}:`
}

/** What leads to a service: published ports, else its address. */
function waysText(rules: readonly LbRuleView[]): string {
  const ports = rules.filter(({ kind }) => kind === 'published')
    .map(one => `${hostPrefix(one.address)}${one.ports}/${one.protocols}`)
  return ports.length > 0 ? `published ${ports.join(', ')}`
    : rules.map(({ address, network }) => `${address} in ${network}`).join(', ')
}
