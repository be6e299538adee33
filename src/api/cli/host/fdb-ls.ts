// tapmesh fdb ls: which MAC address is behind which VTEP.
import type { Command } from 'commander'
import type { FdbEntryView, LearnedView } from '../../client.ts'
import { defineListWithAll, exactly, type Listing } from '../listing.ts'
import { addExample } from '../words.ts'

const LISTING: Listing<LearnedView> = {
  columns: {
    Network: { heading: 'NETWORK', of: ({ network }) => network },
    MAC: { heading: 'MAC', of: ({ mac }) => mac },
    Via: { heading: 'VIA', of: ({ via }) => via },
    Age: { heading: 'AGE', of: ({ ageMs }) => ageText(ageMs) },
  },
  table: ['Network', 'MAC', 'Via', 'Age'],
  filters: {
    network: exactly(({ network }) => network), mac: exactly(({ mac }) => mac),
    via: exactly(({ via }) => via),
  },
}

const viaOf = ({ task, vtep }: FdbEntryView): string => vtep ?? task ?? '-'

const ALL: Listing<FdbEntryView> = {
  columns: {
    Network: { heading: 'NETWORK', of: ({ network }) => network },
    VNI: { heading: 'VNI', of: ({ vni }) => String(vni) },
    MAC: { heading: 'MAC', of: ({ mac }) => mac },
    IP: { heading: 'IP', of: ({ address }) => address ?? '-' },
    IP6: { heading: 'IPV6', of: ({ address6 }) => address6 ?? '-' },
    Task: { heading: 'TASK', of: ({ task }) => task ?? '-' },
    Node: { heading: 'NODE', of: ({ node }) => node ?? '-' },
    VTEP: { heading: 'VTEP', of: ({ vtep }) => vtep ?? '-' },
    Origin: { heading: 'ORIGIN', of: ({ origin }) => origin },
    Via: { heading: 'VIA', of: viaOf },
    Age: { heading: 'AGE', of: ({ ageMs }) => ageMs === null ? '-' : ageText(ageMs) },
  },
  table: ['Network', 'VNI', 'MAC', 'IP', 'Task', 'Node', 'VTEP', 'Origin'],
  filters: {
    network: exactly(({ network }) => network), mac: exactly(({ mac }) => mac), via: exactly(viaOf),
    node: exactly(({ node }) => node ?? ''), origin: exactly(({ origin }) => origin, ['local', 'replicated', 'learned']),
  },
}

export function define(command: Command): void {
  command.description('List the MAC addresses that this node has learned from frames. Nodes of a cluster replicate '
    + 'their endpoints by gossip instead; --all includes those. Without --all, the only fields are .Network, '
    + '.MAC, .Via and .Age.')
  defineListWithAll(command, {
    listing: LISTING, fetch: client => client.learned(),
    hint: 'no learned addresses; run `tapmesh fdb ls --all` to include local and replicated entries',
  }, { listing: ALL, fetch: client => client.fdbEntries(), help: 'include local and replicated entries' })
  addExample(command, 'tapmesh fdb ls', 'tapmesh fdb ls --all --filter network=mynet')
}

function ageText(ageMs: number): string {
  return `${Math.floor(ageMs / 1000)} s`
}
