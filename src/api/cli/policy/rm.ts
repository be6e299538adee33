// tapmesh policy rm: prints the name of each policy that it removed.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Remove one or more network policies. A task that no other policy selects is unrestricted again. For '
      + 'the other tasks, the connections that only these policies allowed end.')
    .argument('<name...>', 'policy names or IDs')
    .action((names: string[]) => actOnEach(names, async name => {
      for (const line of (await clientOf(command).removePolicy(name)).pending) complain(line)
    }))
  addExample(command, 'tapmesh policy rm db')
}
