// tapmesh volume create: prints the name, as Docker does.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample, collect, labelsOf } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Create a volume on this node. An existing volume is left unchanged. Services create their volumes '
      + 'automatically on the nodes that run their tasks.')
    .argument('[name]', 'volume name (default: generated)')
    .option('--label <key=value>', 'set a label (repeatable)', collect)
    .action(async (name: string | undefined, { label = [] }: { label?: string[] }) => {
      print((await clientOf(command).createVolume({ name, labels: labelsOf(label) })).name)
    })
  addExample(command, 'tapmesh volume create --label team=blue data')
}
