// tapmesh lb flows: the connections through virtual addresses that this node knows.
import type { Command } from 'commander'
import type { FlowView } from '../../client.ts'
import { FLOWS_LISTED, FLOWS_LISTED_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import {
  addListOptions, exactly, filtered, type Listing, type ListOptions, printList,
} from '../listing.ts'
import { wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'

const LISTING: Listing<FlowView> = {
  columns: {
    Protocol: { heading: 'PROTOCOL', of: ({ protocol }) => protocol },
    Service: { heading: 'SERVICE', of: ({ service }) => service },
    Network: { heading: 'NETWORK', of: ({ network }) => network },
    Client: { heading: 'CLIENT', of: ({ client }) => client },
    Vip: { heading: 'VIP', of: ({ vip }) => vip },
    Backend: { heading: 'BACKEND', of: ({ backend }) => backend },
    SourcePort: { heading: 'SOURCE PORT', of: ({ sourcePort }) => String(sourcePort ?? '') },
    State: { heading: 'STATE', of: ({ state }) => state },
    Idle: { heading: 'IDLE', of: ({ idleMs }) => `${Math.floor(idleMs / 1000)} s` },
  },
  table: ['Protocol', 'Service', 'Client', 'Vip', 'Backend', 'State', 'Idle'],
  filters: {
    protocol: exactly(({ protocol }) => protocol), service: exactly(({ service }) => service),
    network: exactly(({ network }) => network), backend: exactly(({ backend }) => backend),
    state: exactly(({ state }) => state),
  },
}

type Options = ListOptions & { service?: string; limit?: number }

export function define(command: Command): void {
  command
    .option('--service <service>', 'list only the flows of this service (name or ID)')
    .option('--limit <number>', `maximum number of flows to list (default: ${FLOWS_LISTED})`,
      wholeNumber('--limit', 1, FLOWS_LISTED_MAX))
  addListOptions(command, LISTING)
  command.action(async (options: Options) => {
    const { service, limit = FLOWS_LISTED, filter = [] } = options
    // What is filtered here must not have been cut before.
    const { flows } = await clientOf(command).flows(
      { service, limit: filter.length === 0 ? limit : FLOWS_LISTED_MAX })
    printList(LISTING, filtered(LISTING, flows, filter).slice(0, limit), options)
  })
  addExample(command, 'tapmesh lb flows', 'tapmesh lb flows --filter backend=10.0.1.3')
}
