// tapmesh volume inspect: a JSON array in Docker's words.
import type { Command } from 'commander'
import { clientOf, addSocketOption } from '../connect.ts'
import { addInspectOptions, type InspectOptions, printInspections } from '../inspections.ts'
import { addExample } from '../words.ts'
import { volumeInspection } from './text.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'volume names')
    .action(async (names: string[], options: InspectOptions) => {
      const client = clientOf(command)
      await printInspections(names, async name => volumeInspection(await client.volume(name)), options)
    })
  addInspectOptions(command, '{{.Mountpoint}}')
  addSocketOption(command)
  addExample(command, 'tapmesh volume inspect data', "tapmesh volume inspect -f '{{.Mountpoint}}' data")
}
