// tapmesh node inspect: nodes as a JSON array in Docker's shape. "self" is the one that is asked.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { addInspectOptions, type InspectOptions, printInspections } from '../inspections.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'
import { nodeInspection, nodeText } from './text.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'node names or IDs, or "self"')
    .option('--pretty', 'print in a human-readable format')
    .action(async (names: string[], options: InspectOptions & { pretty?: boolean }) => {
      const client = clientOf(command)
      if (options.pretty === true) {
        if (options.format !== undefined) throw new UsageError('--pretty and --format cannot be used together')
        return forEachName(names, async name => nodeText(await client.node(name)))
      }
      await printInspections(names, async name => nodeInspection(await client.node(name)), options)
    })
  addInspectOptions(command, '{{json .Spec.Labels}}')
  addSocketOption(command)
  addExample(command, 'tapmesh node inspect self',
    "tapmesh node inspect -f '{{.Spec.Availability}}' node2")
}
