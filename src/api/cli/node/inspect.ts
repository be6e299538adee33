// tapmesh node inspect: nodes as a JSON array in Docker's shape. "self" is the one that is asked.
import type { Command } from 'commander'
import { nodeInspection } from '../../docker/views/node.ts'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'
import { nodeText } from './text.ts'

export function define(command: Command): void {
  command.argument('<name...>', 'node names or IDs, or "self"')
  defineInspect(command, '{{json .Spec.Labels}}',
    async (client, name) => nodeInspection(await client.node(name)),
    async (client, name) => nodeText(await client.node(name)))
  addExample(command, 'tapmesh node inspect self',
    "tapmesh node inspect -f '{{.Spec.Availability}}' node2")
}
