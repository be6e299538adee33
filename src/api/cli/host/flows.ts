// tapmesh flows: who connects to whom in the cluster, and with what result.
import type { Command } from 'commander'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApiError, ConflictError, TapmeshError, UsageError } from '../../../base/errors.ts'
import { IpAddress, Prefix } from '../../../base/ip.ts'
import { jsonText, printableLine } from '../../../base/text.ts'
import { matchesName } from '../../../cluster/policy/fqdn.ts'
import type { ClusterFlowsView, ClusterFlowView, FlowEndView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { addListOptions, exactly, filtered, type Listing, type ListOptions, listText, printList } from '../listing.ts'
import { print } from '../output.ts'
import { agoText } from '../../values/text.ts'
import { duration } from '../../values/words.ts'
import { addExample } from '../words.ts'

const POLL_MS = 1000
const WAIT_MS = 5000
const DURATION_MS_MAX = 24 * 3_600_000

type Options = ListOptions & Readonly<{ follow?: boolean; tasks?: boolean; since?: number; wait?: number }>
type Read = () => Promise<ClusterFlowsView>

/** Whether `word` is one of its names, its address, or a wildcard or CIDR that contains one. */
function isNamed({ address, dnsName, name, pod, task }: FlowEndView, word: string): boolean {
  return [name, task, pod, address].includes(word) || (dnsName !== null && matchesName(word, dnsName))
    || (address !== null && Prefix.tryParse(word)?.contains(IpAddress.tryParse(address)!) === true)
}

function endText({ kind, name, task }: FlowEndView, isPerTask: boolean): string {
  return isPerTask && kind === 'service' ? task ?? name : name
}

function portText({ port, protocol, publishedPort }: ClusterFlowView): string {
  if (!['tcp', 'udp', 'sctp'].includes(protocol)) return protocol
  return `${publishedPort === null ? '' : `${publishedPort}->`}${port ?? '*'}/${protocol}`
}

function detailText({ destination, direction, hasNoBackend, isAudited, policies, verdict }: ClusterFlowView): string {
  if (direction !== null) return `${isAudited ? 'audited by ' : ''}${direction} policy ${policies.join(',')}`
  if (hasNoBackend) return 'no available task'
  return verdict !== 'answered' && destination.kind === 'service' && destination.task !== null
    ? `by ${destination.task} on ${destination.node}` : ''
}

function listingOf(isPerTask: boolean): Listing<ClusterFlowView> {
  const atEitherEnd = (field: keyof FlowEndView) => ({
    passes: ({ destination, source }: ClusterFlowView, value: string) =>
      source[field] === value || destination[field] === value,
  })
  const table = ['From', 'To', 'Port', 'Network', 'Verdict', 'Count', 'Rate', 'LastSeen', 'Detail']
  return {
    columns: {
      From: { heading: 'FROM', of: ({ source }) => endText(source, isPerTask) },
      To: { heading: 'TO', of: ({ destination }) => endText(destination, isPerTask) },
      Port: { heading: 'PORT', of: portText },
      Network: { heading: 'NETWORK', of: ({ network }) => network ?? '' },
      Verdict: { heading: 'VERDICT', of: ({ verdict }) => verdict },
      Count: { heading: 'COUNT', of: ({ count }) => String(count) },
      Rate: { heading: 'RATE', of: ({ ratePerSecond }) => `${ratePerSecond.toFixed(ratePerSecond < 10 ? 1 : 0)}/s` },
      LastSeen: { heading: 'LAST SEEN', of: ({ lastSeen }, { nowMs }) => agoText(lastSeen, nowMs) },
      Detail: { heading: 'DETAIL', of: detailText },
    },
    table,
    terminal: { columns: table, spare: ['LastSeen', 'Network', 'Rate'], optional: ['Detail'] },
    filters: {
      from: { passes: ({ source }, value) => isNamed(source, value) },
      to: { passes: ({ destination }, value) => isNamed(destination, value) },
      stack: atEitherEnd('stack'),
      namespace: atEitherEnd('namespace'),
      node: atEitherEnd('node'),
      network: exactly(({ network }) => network ?? ''),
      protocol: {
        syntax: { pattern: /^(tcp|udp|sctp|icmp|dns|\d+)$/,
          text: 'tcp, udp, sctp, icmp, dns or the number of another protocol' },
        passes: ({ protocol }, value) => protocol === value,
      },
      port: {
        syntax: { pattern: /^\d+(\/(tcp|udp|sctp))?$/, text: 'one port, such as 80 or 53/udp' },
        passes: ({ port, protocol, publishedPort }, value) =>
          [port, publishedPort].some(one => value === `${one}` || value === `${one}/${protocol}`),
      },
      verdict: exactly(({ verdict }) => verdict, ['answered', 'refused', 'unanswered', 'denied']),
      audited: exactly(({ isAudited }) => String(isAudited), ['true', 'false']),
      policy: { passes: ({ policies }, value) => policies.includes(value) },
    },
  }
}

/** Whether the words select a node, an address or a numbered task, which the sum of a service does not show. */
function needsTasks(words: readonly string[]): boolean {
  return words.some(word => /^node=|^(from|to)=.*(\.\d+(\/\d+)?|:.*)$/.test(word))
}

export function define(command: Command): void {
  command
    .description(
      'List the connections of all tasks by source, destination, port and verdict: "answered", "refused" (by a '
        + 'TCP reset or an ICMP error), "unanswered" (for 2 seconds) or "denied" (by a policy). Nodes collect only while a '
        + 'client watches, and for 30 seconds afterwards. A worker shows only the flows with an end on that node. "*" is '
        + 'many addresses or ports.',
    )
    .argument('[end]', 'only flows from or to this service, task, pod, DNS name, address or CIDR')
    .option('--follow', 'keep running, and print a line for each flow that has new connections')
    .option('--tasks',
      'list the tasks of a service separately; implied by selecting a node, an address or a task such as web.1')
    .option('--wait <duration>',
      'collect for this long before listing (default: until the nodes have collected for 5s)',
      duration('--wait', DURATION_MS_MAX))
    .option('--since <duration>', 'only flows last seen within this time; nodes keep them for 5m',
      duration('--since', DURATION_MS_MAX))
  addListOptions(command, listingOf(false))
  command.action(async (end: string | undefined, options: Options) => {
    const { filter = [], format = '' } = options
    const perTask = options.tasks === true || needsTasks([...filter, `to=${end}`])
    const listing = listingOf(perTask)
    if (options.follow === true && (options.wait !== undefined || /^table( |$)/.test(format))) {
      throw new UsageError('--follow cannot be combined with --wait or a table format')
    }
    linesOf(listing, filtered(listing, [], filter), options) // rejects invalid options before the wait
    const client = clientOf(command)
    const read: Read = async () => {
      const view = await client.clusterFlows({ perTask, withinMs: options.since })
      return { ...view,
        flows: filtered(listing, view.flows, filter).filter(({ destination, source }) =>
          end === undefined || isNamed(source, end) || isNamed(destination, end)
        ) }
    }
    await (options.follow === true ? follow : list)(read, listing, options, [end ?? [], filter].flat().join(' '))
  })
  addExample(command, 'tapmesh flows', 'tapmesh flows --tasks --filter verdict=refused web',
    'tapmesh flows --filter verdict=denied --since 1m')
}

/** @param selection the argument and the filters, for a message */
async function list(read: Read, listing: Listing<ClusterFlowView>, options: Options, selection: string): Promise<void> {
  let view = await read()
  const waitMs = options.wait
    ?? Math.min(WAIT_MS, Math.max(...view.nodes.map(({ since }) => Date.parse(since))) + WAIT_MS - Date.now())
  if (waitMs > 0 && process.stderr.isTTY) complain(`collecting flows for ${Math.ceil(waitMs / 1000)} s`)
  for (const endMs = performance.now() + waitMs; performance.now() < endMs; view = await read()) {
    await sleep(Math.max(1, Math.min(WAIT_MS, endMs - performance.now())))
  }
  printList(listing, view.flows, options)
  if (view.flows.length === 0) {
    complain(selection === '' ? 'no connections were seen; use --wait to collect for longer'
      : `no flows match "${selection}"; check the names in \`tapmesh flows\`, or use --wait to collect for longer`)
  }
  for (const note of view.notes) complain(note)
}

async function follow(read: Read, listing: Listing<ClusterFlowView>, options: Options,
  selection: string): Promise<never> {
  if (process.stderr.isTTY) complain(`waiting for connections${selection && ` that match "${selection}"`}`)
  let counts = new Map<string, number>()
  let noted = new Set<string>()
  const kindOf = (note: string): string => note.replace(/ \d+ connections?/, '')
  for (let view = await read();; view = await sleep(POLL_MS).then(read).catch(outage)) {
    const { flows, notes } = view
    print(linesOf(listing, flows.filter(({ count, id }) => count > (counts.get(id) ?? 0)), options))
    for (const note of notes) if (!noted.has(kindOf(note))) complain(note)
    counts = new Map(flows.map(({ count, id }) => [id, count]))
    noted = new Set(notes.map(kindOf))
    // A reader that has stopped ends the polling, and so the lease.
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain')
  }
}

/** A daemon that is stopping or absent is a gap in the data, like a node that is down. */
function outage(error: unknown): ClusterFlowsView {
  const isStopping = error instanceof ConflictError || (error instanceof TapmeshError && error.code === 'TM_STOPPING')
  if (!isStopping && !(error instanceof ApiError && error.facts['errno'] !== undefined)) throw error
  return { flows: [], nodes: [], notes: ['no data from the daemon; reconnecting every second'] }
}

function linesOf(listing: Listing<ClusterFlowView>, flows: readonly ClusterFlowView[], options: Options): string {
  const shown = { isWhole: true, isCell: false, nowMs: Date.now() }
  if (options.json === true) return flows.map(flow => jsonText(flow)).join('\n')
  if (options.format !== undefined) return listText(listing, flows, options, shown)
  return flows.map(flow => {
    const [from, to] = ['From', 'To'].map(name => listing.columns[name]!.of(flow, shown))
    return printableLine(
      `${flow.lastSeen} ${from} -> ${to} ${portText(flow)} ${flow.verdict} (${flow.count}) ${detailText(flow)}`,
    ).trimEnd()
  }).join('\n')
}
