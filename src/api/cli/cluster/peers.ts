// tapmesh peers: the members of the mesh as this node sees them.
import type { Command } from 'commander'
import type { PeerView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import {
  addListOptions, beginning, exactly, type Listing, type ListOptions, printList,
} from '../listing.ts'
import { print } from '../output.ts'
import { elapsedText } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { columnsOf, wrapLine } from '../wrap.ts'

const LISTING: Listing<PeerView> = {
  columns: {
    Name: { heading: 'PEER', of: ({ name }) => name },
    ID: { heading: 'ID', of: ({ id }) => id ?? '' },
    Address: { heading: 'ADDRESS', of: ({ mesh }) => mesh },
    IPv6Address: { heading: 'IPV6 ADDRESS', of: ({ mesh6 }) => mesh6 ?? '-' },
    LocalAddress: { heading: 'LOCAL ADDRESS', of: localOf },
    State: { heading: 'STATE', of: stateOf },
    RTT: { heading: 'RTT', of: ({ rttMs }) => rttMs === null ? '-' : `${rttMs.toFixed(2)} ms` },
    Tables: { heading: 'TABLES', of: ({ tables }) => tables },
    LastSeen: { heading: 'LAST SEEN', of: ({ lastSeenMsAgo: ms }) =>
      ms === null ? '-' : `${(ms / 1000).toFixed(1)} s ago` },
    PathMTU: { heading: 'PATH MTU', of: ({ pathMtuOctets: mtu }) => mtu === null ? '-' : `${mtu}` },
    Tunnel: { heading: 'TUNNEL', of: tunnelOf },
    Encrypted: { heading: 'ENCRYPTED', of: encryptedOf },
    // The former name. As an alias it would be missing from `--format json`.
    Sealed: { heading: 'ENCRYPTED', of: encryptedOf },
    Reason: { heading: 'REASON', of: ({ reason }) => reason },
  },
  table: ['Name', 'Address', 'State', 'RTT', 'Tables', 'LastSeen', 'PathMTU', 'Reason'],
  terminal: {
    columns: ['Name', 'Address', 'State', 'Tunnel', 'RTT', 'Tables', 'LastSeen', 'PathMTU', 'Reason'],
    spare: ['LastSeen', 'Tables'],
  },
  filters: {
    name: beginning(({ name }) => name), id: beginning(({ id }) => id ?? ''),
    state: exactly(stateOf, ['alive', 'suspect', 'dead', 'left', 'doubtful']),
  },
}

function stateOf({ doubtful, state }: PeerView): string {
  return doubtful && state === 'alive' ? 'doubtful' : state
}

function localOf({ localMesh, usesLocal }: PeerView): string {
  return localMesh === undefined ? '-' : `${localMesh} (${usesLocal === true ? 'in use' : 'unused'})`
}

/** Whether frames get there and back. */
function tunnelOf({ tunnel }: PeerView): string {
  if (tunnel === undefined) return '-'
  const { faults, in: back, out } = tunnel
  if (out === 'closed') return back === 'closed' ? 'closed' : 'closed out'
  if (back === 'closed') return 'closed in'
  return out === 'unknown' ? out : faults.length > 0 ? 'wrong source' : 'open'
}

/** "private (key 3 hours old), other (no key)" */
function encryptedOf({ sealed = [] }: PeerView): string {
  return sealed.map(({ keyMadeAt, network }) =>
    `${network} (${keyMadeAt === null ? 'no key' : `key ${elapsedText(keyMadeAt, Date.now()).toLowerCase()} old`})`).join(', ') || '-'
}

/** With the columns for dual-stack nodes, NAT and encrypted networks, in clusters that have them. */
function listingFor(peers: readonly PeerView[]): Listing<PeerView> {
  const { table, terminal } = LISTING
  const more = [
    ...peers.some(({ mesh6 }) => mesh6 !== undefined) ? ['IPv6Address'] : [],
    ...peers.some(({ localMesh }) => localMesh !== undefined) ? ['LocalAddress'] : [],
    ...peers.some(({ sealed }) => sealed !== undefined) ? ['Encrypted'] : [],
  ]
  return { ...LISTING, table: table.toSpliced(-1, 0, ...more),
    terminal: { ...terminal!, columns: terminal!.columns.toSpliced(-1, 0, ...more) } }
}

export function define(command: Command): void {
  command.description('List the gossip peers of this node: state, round-trip time, path MTU, whether their tables '
    + 'match, and the key age for each encrypted network. On a terminal, also show whether each tunnel carries traffic '
    + 'and how to fix it if not.')
  addListOptions(command, LISTING)
  command.action(async (options: ListOptions) => {
    const client = clientOf(command)
    // A daemon from before an upgrade cannot look.
    const peers = await client.peers(true).catch(() => client.peers())
    printList(listingFor(peers), peers, options)
    const faults = peers.flatMap(({ name, sealed = [], tunnel }) => [...tunnel?.faults ?? [],
      ...sealed.flatMap(({ fault, network }) =>
        fault === null ? [] : [`${name} in encrypted network ${network}: ${fault}`])])
    const isForPeople = process.stdout.isTTY === true && options.json !== true && options.format === undefined
    const lines = faults.map(fault => wrapLine(fault, columnsOf(process.stdout), '  '))
    if (isForPeople && faults.length > 0) print(`\n${lines.join('\n')}`)
  })
  addExample(command, 'tapmesh peers', "tapmesh peers --format '{{.Name}} {{.RTT}}'")
}
