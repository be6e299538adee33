// tapmesh fault ls: lists injected faults and their effects so far.
import type { Command } from 'commander'
import type { FaultView } from '../../client.ts'
import { defineList, type Listing } from '../listing.ts'
import { addExample } from '../words.ts'
import { faultText } from './words.ts'

const counted = (heading: string, name: keyof FaultView['counts']) =>
  ({ heading, of: ({ counts }: FaultView) => String(counts[name]) })

const LISTING: Listing<FaultView> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }) => id },
    To: { heading: 'TO', of: ({ to }) => to?.join(',') ?? '*' },
    Fault: { heading: 'FAULT', of: faultText },
    Seed: { heading: 'SEED', of: ({ partition, seed }) => partition ? '' : String(seed) },
    Ends: { heading: 'ENDS IN', of: ({ endsAt }, { nowMs }) => endsAt === null ? ''
      : `${Math.max(0, Math.ceil((Date.parse(endsAt) - nowMs) / 1000))}s` },
    Passed: counted('PASSED', 'passed'),
    Lost: counted('LOST', 'lost'),
    Delayed: counted('DELAYED', 'delayed'),
    Doubled: counted('DOUBLED', 'doubled'),
    Reordered: counted('REORDERED', 'reordered'),
    Full: counted('FULL', 'full'),
  },
  table: ['ID', 'To', 'Fault', 'Seed', 'Ends', 'Passed', 'Lost', 'Delayed', 'Doubled', 'Reordered', 'Full'],
  quiet: 'ID',
}

export function define(command: Command): void {
  command.description('List the faults injected on this node and their packet counts. DOUBLED counts duplicated '
    + 'packets; FULL counts packets dropped because the delay queue was full.')
  defineList(command, LISTING, client => client.faults())
  addExample(command, 'tapmesh fault ls', "tapmesh fault ls --format '{{.ID}} {{.Lost}}'")
}
