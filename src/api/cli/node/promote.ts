// tapmesh node promote: workers become managers.
import type { Command } from 'commander'
import { addExample } from '../words.ts'
import { changeRoles } from './role.ts'

export function define(command: Command): void {
  command
    .description('Promote one or more workers to managers. Each receives the CA key, the join tokens and all secrets. '
      + 'Its tasks keep running, unless a constraint on node.role excludes it; a task with a volume then '
      + 'waits for the node. A node that is down is promoted when it returns.')
    .argument('<node...>', 'node names or IDs')
    .action((names: string[]) => changeRoles(command, names, 'manager'))
  addExample(command, 'tapmesh node promote node2 node3')
}
