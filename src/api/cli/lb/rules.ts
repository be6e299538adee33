// tapmesh lb rules: what sets which mark, and the service that the mark names.
import type { Command } from 'commander'
import type { LbRuleView } from '../../client.ts'
import { defineList, exactly, type Listing } from '../listing.ts'
import { addExample } from '../words.ts'

export const LISTING: Listing<LbRuleView> = {
  columns: {
    Kind: { heading: 'KIND', of: ({ kind }) => kind },
    Network: { heading: 'NETWORK', of: ({ network }) => network },
    // A port of an earlier release is IPv4-only. Programs still read "*" for it.
    Address: { heading: 'ADDRESS', of: ({ address, family }, { isCell, room }) =>
      isCell && room !== undefined && address === '*' && family === 'ipv4' ? '0.0.0.0' : address },
    Family: { heading: 'FAMILY', of: ({ family }) => family ?? '' },
    Protocols: { heading: 'PROTOCOLS', of: ({ protocols }) => protocols },
    Ports: { heading: 'PORTS', of: ({ ports }) => ports },
    Mark: { heading: 'MARK', of: ({ mark }) => `0x${mark.toString(16)}` },
    Service: { heading: 'SERVICE', of: ({ service }) => service },
  },
  table: ['Kind', 'Network', 'Address', 'Protocols', 'Ports', 'Mark', 'Service'],
  filters: {
    network: exactly(({ network }) => network),
    service: exactly(({ service }) => service),
  },
}

export function define(command: Command): void {
  defineList(command, LISTING, client => client.lbRules())
  addExample(command, 'tapmesh lb rules')
}
