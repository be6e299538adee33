// tapmesh vtep ls: the VTEPs that were named by hand; "*" stands for every network.
import type { Command } from 'commander'
import type { VtepView } from '../../client.ts'
import { defineList, exactly, type Listing } from '../listing.ts'
import { addExample } from '../words.ts'

const LISTING: Listing<VtepView> = {
  columns: {
    Address: { heading: 'ADDRESS', of: ({ address }) => address },
    Port: { heading: 'PORT', of: ({ port }) => String(port) },
    Network: { heading: 'NETWORK', of: ({ network }) => network ?? '*' },
    Checksum: { heading: 'CHECKSUM', of: vtep => vtep.remoteChecksum ? 'remote' : 'ours' },
  },
  table: ['Address', 'Port', 'Network', 'Checksum'],
  filters: { network: exactly(({ network }) => network ?? '*') },
}

export function define(command: Command): void {
  command.description('List static VTEPs. NETWORK is * for a VTEP in all networks. CHECKSUM shows which side computes '
    + 'inner checksums: the remote VTEP or this node.')
  defineList(command, LISTING, client => client.vteps())
  addExample(command, 'tapmesh vtep ls')
}
