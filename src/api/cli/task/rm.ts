// tapmesh rm: removes tasks with their namespaces and logs.
import type { Command } from 'commander'
import { clientOf, addSocketOption } from '../connect.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Remove one or more tasks, with their network namespaces and logs.')
    .argument('<name...>', 'task names or IDs')
    .option('-f, --force', 'kill and remove running tasks')
    .option('-v, --volumes', "also remove the tasks' anonymous volumes")
    .action(async (names: string[], { force, volumes }: { force?: boolean; volumes?: boolean }) => {
      const client = clientOf(command)
      await forEachName(names, async name => {
        await client.removeTask(name, force, volumes)
        return name
      })
    })
  addSocketOption(command)
  addExample(command, 'tapmesh rm -f web')
}
