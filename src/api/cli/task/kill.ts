// tapmesh kill: sends a signal to the processes of tasks.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Send a signal to the first process of a container, or to the process group of a host program.')
    .argument('<name...>', 'task names or IDs')
    .option('-s, --signal <signal>', 'signal name or number', 'KILL')
    .action((names: string[], { signal }: { signal: string }) =>
      actOnEach(names, name => clientOf(command).killTask(name, signal)))
  addExample(command, 'tapmesh kill -s HUP web')
}
