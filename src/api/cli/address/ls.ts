// tapmesh address ls
import type { Command } from 'commander'
import type { FloatingAddressView } from '../../client.ts'
import { agoText } from '../../values/text.ts'
import { beginning, defineList, exactly, type Listing } from '../listing.ts'
import { addExample } from '../words.ts'

const LISTING: Listing<FloatingAddressView> = {
  columns: {
    Address: { heading: 'ADDRESS', of: ({ address }) => address },
    Node: { heading: 'NODE', of: ({ node }) => node?.name ?? '<none>' },
    Constraints: { heading: 'CONSTRAINTS', of: ({ constraints }) => constraints.join(', ') },
    Services: { heading: 'SERVICES',
      of: ({ ports, services = [] }) =>
        [...new Set([...services, ...ports.map(({ service }) => service)])].sort().join(', ') },
    // An older daemon has neither field.
    Problems: { heading: 'PROBLEMS', of: ({ problems = [] }) => problems.join('; ') },
    OnPartition: { heading: 'ON PARTITION', of: ({ onPartition = 'cluster' }) => onPartition },
    CreatedAt: { heading: 'CREATED', of: ({ createdAt }, { nowMs }) => agoText(createdAt, nowMs) },
    UpdatedAt: { heading: 'UPDATED', of: ({ updatedAt }, { nowMs }) => agoText(updatedAt, nowMs) },
  },
  table: ['Address', 'Node', 'Constraints', 'Services', 'Problems'],
  quiet: 'Address',
  filters: { address: beginning(({ address }) => address), node: exactly(({ node }) => node?.name ?? '') },
}

export function define(command: Command): void {
  command.description(
    'List floating addresses and the nodes that hold them. SERVICES shows those of --service and those that publish a port on '
      + 'that address alone, and PROBLEMS why its node cannot fully serve it.',
  )
  defineList(command, LISTING, client => client.floatingAddresses())
  addExample(command, 'tapmesh address ls', 'tapmesh address ls -q --filter node=node1')
}
