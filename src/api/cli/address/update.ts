// tapmesh address update: prints the address once a node that meets its constraints holds it.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { addExample, collect } from '../words.ts'
import { reportChange } from './report.ts'

type Options = { constraintAdd?: string[]; constraintRm?: string[] }

export function define(command: Command): void {
  command
    .description('Change which nodes may hold a floating address. It moves only if its holder no longer may.')
    .argument('<address>', 'floating address')
    .option('--constraint-add <constraint>', 'add a constraint (repeatable)', collect)
    .option('--constraint-rm <constraint>', 'remove a constraint (repeatable)', collect)
    .action(async (address: string, { constraintAdd, constraintRm }: Options) => {
      if (constraintAdd === undefined && constraintRm === undefined) {
        throw new UsageError('nothing to update; specify --constraint-add or --constraint-rm')
      }
      const change = { constraintsAdd: constraintAdd, constraintsRemove: constraintRm }
      reportChange(await clientOf(command).updateFloatingAddress(address, change))
    })
  addExample(command, 'tapmesh address update --constraint-add node.hostname!=node1 192.168.56.10')
}
