// tapmesh network disconnect: a task loses its interface in a network, and runs on.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .argument('<network>', 'network name or ID')
    .argument('<task>', 'name or ID of a task on this node')
    .action(async (network: string, task: string) => {
      await clientOf(command).disconnectTask(network, task)
    })
  addExample(command, 'tapmesh network disconnect mynet web')
}
