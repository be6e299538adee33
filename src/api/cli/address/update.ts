// tapmesh address update: prints the address once a node that meets its constraints holds it.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { addExample, collect } from '../words.ts'
import { onPartitionOption, type SharedOptions } from './options.ts'
import { reportChange } from './report.ts'

type Options = SharedOptions & { constraintAdd?: string[]; constraintRm?: string[] }

export function define(command: Command): void {
  command
    .description('Update a floating address. It moves only if its holder no longer meets its constraints.')
    .argument('<address>', 'floating address')
    .option('--constraint-add <constraint>', 'add a constraint (repeatable)', collect)
    .option('--constraint-rm <constraint>', 'remove a constraint (repeatable)', collect)
    .addOption(onPartitionOption())
    .action(async (address: string, { constraintAdd, constraintRm, onPartition }: Options) => {
      if (constraintAdd === undefined && constraintRm === undefined && onPartition === undefined) {
        throw new UsageError('nothing to update; specify --constraint-add, --constraint-rm or --on-partition')
      }
      const change = { constraintsAdd: constraintAdd, constraintsRemove: constraintRm, onPartition }
      reportChange(await clientOf(command).updateFloatingAddress(address, change))
    })
  addExample(command, 'tapmesh address update --constraint-add node.hostname!=node1 192.168.56.10')
}
