// tapmesh node demote: managers become workers.
import type { Command } from 'commander'
import { addExample } from '../words.ts'
import { changeRoles } from './role.ts'

export function define(command: Command): void {
  command
    .description('Demote one or more managers to workers, and replace the manager join token. Each hands its secrets to '
      + 'another manager, then erases them, the CA key and the join tokens. Its tasks keep running, unless a constraint '
      + 'on node.role excludes it; a task with a volume then waits for the node. '
      + 'A node that is down is demoted when it returns; changes that it accepts until then '
      + 'still apply. To shut out a node at once, use `tapmesh node rm --force`. If no other manager is left to hand '
      + 'over to, `tapmesh node promote self` on the node cancels the demotion.')
    .argument('<node...>', 'node names or IDs, or "self"')
    .action((names: string[]) => changeRoles(command, names, 'worker'))
  addExample(command, 'tapmesh node demote node1')
}
