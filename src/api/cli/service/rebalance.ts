// tapmesh service rebalance: moves the fewest tasks that spread a service evenly over its nodes.
import type { Command } from 'commander'
import { plural } from '../../../base/text.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { failedTasks, type WaitOptions, waitConverged } from './wait.ts'

export function define(command: Command): void {
  command
    .description('Spread a service evenly, for example after a node has returned. Only the tasks that must move '
      + 'are replaced, under the update policy of the service.')
    .argument('<service>', 'service, by name or id')
    .option('-d, --detach', 'do not wait until the tasks have moved')
    .option('-q, --quiet', 'wait, but show no progress')
    .action(async (name: string, options: WaitOptions) => {
      const client = clientOf(command)
      const known = await failedTasks(client, name)
      const { moves, service } = await client.rebalanceService(name)
      print(moves === 0 ? `${name} is already balanced` : `${name}: moving ${plural(moves, 'task')}`)
      if (moves > 0) await waitConverged(client, service, options, known)
    })
  addSocketOption(command)
  addExample(command, 'tapmesh service rebalance web')
}
