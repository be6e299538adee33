// tapmesh vtep ls: the static VTEPs, or all that this node sends frames to.
import type { Command } from 'commander'
import type { VtepEntryView, VtepView } from '../../client.ts'
import { defineListWithAll, exactly, type Listing } from '../listing.ts'
import { addExample } from '../words.ts'

const LISTING: Listing<VtepView> = {
  columns: {
    Address: { heading: 'ADDRESS', of: ({ address }) => address },
    Port: { heading: 'PORT', of: ({ port }) => String(port) },
    Network: { heading: 'NETWORK', of: ({ network }) => network ?? '*' },
    // Scripts read "ours", the released value.
    Checksum: { heading: 'CHECKSUM', of: ({ remoteChecksum }, { isCell, room }) =>
      remoteChecksum ? 'remote' : isCell && room !== undefined ? 'local' : 'ours' },
  },
  table: ['Address', 'Port', 'Network', 'Checksum'],
  filters: { network: exactly(({ network }) => network ?? '*') },
}

const ALL: Listing<VtepEntryView> = {
  columns: {
    ...LISTING.columns,
    VNI: { heading: 'VNI', of: ({ vni }) => String(vni) },
    Node: { heading: 'NODE', of: ({ node }) => node ?? '-' },
    Endpoints: { heading: 'ENDPOINTS', of: ({ endpoints }) => String(endpoints ?? '-') },
    Origin: { heading: 'ORIGIN', of: ({ origin }) => origin },
  },
  table: ['Network', 'VNI', 'Address', 'Port', 'Node', 'Endpoints', 'Origin'],
  filters: { ...LISTING.filters, origin: exactly(({ origin }) => origin, ['replicated', 'static']) },
}

export function define(command: Command): void {
  command.description('List static VTEPs. NETWORK is * for a VTEP in all networks. CHECKSUM shows which side computes '
    + 'inner checksums: the remote VTEP or this node. With --all, list the VTEPs of each network, with the fields .VNI, '
    + '.Node, .Endpoints and .Origin. Another node is a VTEP of the networks in which it has endpoints.')
  defineListWithAll(command, {
    listing: LISTING, fetch: client => client.vteps(),
    hint: 'no static VTEPs; run `tapmesh vtep ls --all` to include the nodes of the cluster',
  }, { listing: ALL, fetch: client => client.vtepEntries(), help: 'include the nodes of the cluster' })
  addExample(command, 'tapmesh vtep ls', 'tapmesh vtep ls --all')
}
