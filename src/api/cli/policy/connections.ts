// tapmesh policy connections: what the nodes have recorded for the tasks that policies select.
import type { Command } from 'commander'
import { plural } from '../../../base/text.ts'
import { DIRECTIONS } from '../../../cluster/policy/spec.ts'
import type { ConnectionView } from '../../client.ts'
import { currentConnections } from '../../current-connections.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { addListOptions, beginning, exactly, type Listing, type ListOptions, printList } from '../listing.ts'
import { agoText } from '../../values/text.ts'
import { duration } from '../../values/words.ts'
import { addExample } from '../words.ts'

const SINCE_MS_MAX = 365 * 24 * 3_600_000

const partyText = ({ address, dnsName, pod, service, task }: ConnectionView['peer']): string =>
  pod !== undefined ? `${pod.namespace}/${pod.name}`
  : service ?? (task !== null && address !== null ? `${task} (${address})` : task ?? dnsName ?? address ?? '*')
const sourceOf = ({ direction, peer, target }: ConnectionView): string => partyText(direction === 'ingress' ? peer : target)
const destinationOf = ({ direction, peer, target }: ConnectionView): string => partyText(direction === 'ingress' ? target : peer)

const LISTING: Listing<ConnectionView> = {
  columns: {
    From: { heading: 'FROM', of: sourceOf },
    To: { heading: 'TO', of: destinationOf },
    Port: { heading: 'PORT', of: ({ port, protocol }) => port === null ? protocol : `${port}/${protocol}` },
    Network: { heading: 'NETWORK', of: ({ network }) => network ?? '' },
    Direction: { heading: 'DIRECTION', of: ({ direction }) => direction },
    Verdict: { heading: 'VERDICT', of: ({ verdict }) => verdict },
    Policy: { heading: 'POLICY', of: ({ allowedBy, policies }) => allowedBy ?? policies.join(',') },
    Count: { heading: 'COUNT', of: ({ count }) => String(count) },
    LastSeen: { heading: 'LAST SEEN', of: ({ lastSeen }, { nowMs }) => agoText(lastSeen, nowMs) },
  },
  table: ['From', 'To', 'Port', 'Network', 'Direction', 'Verdict', 'Policy', 'Count', 'LastSeen'],
  filters: {
    from: beginning(sourceOf),
    to: beginning(destinationOf),
    direction: exactly(({ direction }) => direction, DIRECTIONS),
    verdict: exactly(({ verdict }) => verdict, ['allowed', 'audited', 'denied']),
  },
}

export function addSinceOption(command: Command): void {
  command.option('--since <duration>', 'only connections last seen within this time, such as 10m or 24h',
    duration('--since', SINCE_MS_MAX))
}

export function define(command: Command): void {
  command
    .description('List the connections of the tasks that policies select, summed over all nodes. An "audited" connection '
      + 'passed, but would be denied if the audit policies were enforced. For "denied", COUNT is in packets. POLICY is '
      + 'the policy that allowed the connection, or else those that select the task. "*" is several addresses. On the '
      + 'ingress network, FROM is usually the node that a client connected to.')
    .argument('[policy]', 'only for the tasks that this policy selects')
    .option('-a, --all', 'include rows superseded by a newer verdict or by the end of an audit (implied by --json, '
      + '--format and output that is not a terminal)')
  addSinceOption(command)
  addListOptions(command, LISTING)
  command.action(async (which: string | undefined, options: ListOptions & { all?: boolean; since?: number }) => {
    const client = clientOf(command)
    const policy = which === undefined ? undefined : (await client.policy(which)).name
    const { connections, notes } = await client.connections({ policy, withinMs: options.since })
    const isAll = options.all === true || options.json === true || options.format !== undefined || !process.stdout.isTTY
    const shown = isAll ? connections : currentConnections(connections, await client.policies())
    printList(LISTING, shown, options)
    const hidden = connections.length - shown.length
    if (hidden > 0) complain(`${plural(hidden, 'superseded row')} not shown; add --all for the history`)
    for (const line of notes) complain(line)
  })
  addExample(command, 'tapmesh policy connections', 'tapmesh policy connections --filter verdict=denied --since 10m db')
}
