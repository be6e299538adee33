// tapmesh address update: prints the address once a node that meets its constraints holds it.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { addExample, collect } from '../words.ts'
import { onPartitionOption, type SharedOptions } from './options.ts'
import { reportChange } from './report.ts'

type Options = SharedOptions & { constraintAdd?: string[]; constraintRm?: string[]; serviceAdd?: string[];
  serviceRm?: string[] }

export function define(command: Command): void {
  command
    .description(
      'Update a floating address. It moves only if its holder no longer meets its constraints, or lacks a task that it now follows.',
    )
    .argument('<address>', 'floating address')
    .option('--constraint-add <constraint>', 'add a constraint (repeatable)', collect)
    .option('--constraint-rm <constraint>', 'remove a constraint (repeatable)', collect)
    .option('--service-add <name>', 'follow this service, and none that is not named (repeatable)', collect)
    .option('--service-rm <name>', 'remove a named service (repeatable)', collect)
    .addOption(onPartitionOption())
    .action(async (address: string, { constraintAdd, constraintRm, onPartition, serviceAdd, serviceRm }: Options) => {
      const change = { constraintsAdd: constraintAdd, constraintsRemove: constraintRm, servicesAdd: serviceAdd,
        servicesRemove: serviceRm, onPartition }
      if (Object.values(change).every(value => value === undefined)) {
        throw new UsageError(
          'nothing to update; specify --constraint-add, --constraint-rm, --service-add, --service-rm or --on-partition',
        )
      }
      reportChange(await clientOf(command).updateFloatingAddress(address, change))
    })
  addExample(command, 'tapmesh address update --constraint-add node.hostname!=node1 192.168.56.10')
}
