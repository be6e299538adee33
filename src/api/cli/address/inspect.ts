// tapmesh address inspect: floating addresses as the API returns them.
import type { Command } from 'commander'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command.argument('<address...>', 'floating addresses')
  defineInspect(command, '{{json .node}}', (client, address) => client.floatingAddress(address))
  addExample(command, "tapmesh address inspect -f '{{.node.name}}' 192.168.56.10")
}
