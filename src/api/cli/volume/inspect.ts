// tapmesh volume inspect: a JSON array in Docker's format.
import type { Command } from 'commander'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'
import { volumeInspection } from '../../docker/views/volume.ts'

export function define(command: Command): void {
  command.argument('<name...>', 'volume names')
  defineInspect(command, '{{.Mountpoint}}', async (client, name) => volumeInspection(await client.volume(name)))
  addExample(command, 'tapmesh volume inspect data', "tapmesh volume inspect -f '{{.Mountpoint}}' data")
}
