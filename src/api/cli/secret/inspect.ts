// tapmesh secret inspect, config inspect: a JSON array in Docker's shape, or lines for people. Nobody is
// shown what a secret holds.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { addInspectOptions, type InspectOptions, printInspections } from '../inspections.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'
import { configInspection, configPretty, kindOf, secretInspection, secretPretty } from './text.ts'

export function define(command: Command): void {
  const kind = kindOf(command)
  command
    .argument('<name...>', `${kind} names or IDs`)
    .option('--pretty', 'print in a human-readable format')
    .action(async (names: string[], options: InspectOptions & { pretty?: boolean }) => {
      const client = clientOf(command)
      if (options.pretty !== true) {
        return printInspections(names, async name => kind === 'secret'
          ? secretInspection(await client.secret(name)) : configInspection(await client.config(name)), options)
      }
      if (options.format !== undefined) throw new UsageError('--pretty and --format cannot be used together')
      await forEachName(names, async name => kind === 'secret'
        ? secretPretty(await client.secret(name)) : configPretty(await client.config(name)))
    })
  addInspectOptions(command, '{{json .Spec.Labels}}')
  addSocketOption(command)
  addExample(command, ...kind === 'secret' ? ['tapmesh secret inspect db-password']
    : ['tapmesh config inspect --pretty site.conf', "tapmesh config inspect -f '{{json .Spec}}' site.conf"])
}
