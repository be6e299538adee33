// tapmesh service rebalance: moves the fewest tasks that spread a service evenly over its nodes.
import type { Command } from 'commander'
import { plural } from '../../../base/text.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { failedTasks, type WaitOptions, waitConverged } from './wait.ts'

export function define(command: Command): void {
  command
    .description('Spread the tasks of a service evenly across the nodes, for example after a node returns. Replaces as '
      + "few tasks as possible, following the service's update policy.")
    .argument('<service>', 'service name or ID')
    .option('-d, --detach', 'exit immediately instead of waiting for the tasks to move')
    .option('-q, --quiet', 'suppress progress output')
    .action(async (name: string, options: WaitOptions) => {
      const client = clientOf(command)
      const known = await failedTasks(client, name)
      const { moves, service } = await client.rebalanceService(name)
      print(moves === 0 ? `${name} is already balanced` : `${name}: moving ${plural(moves, 'task')}`)
      if (moves > 0) await waitConverged(client, service, options, known)
    })
  addExample(command, 'tapmesh service rebalance web')
}
