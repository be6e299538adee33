// tapmesh service rollback: a service becomes again what it was before its last update.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { failedTasks, type WaitOptions, waitConverged } from './wait.ts'

export function define(command: Command): void {
  command
    .description('Revert the last change to a service. A second rollback undoes the first.')
    .argument('<service>', 'service name or ID')
    .option('-d, --detach', 'exit immediately instead of waiting for the service to converge')
    .option('-q, --quiet', 'suppress progress output')
    .action(async (name: string, options: WaitOptions) => {
      const client = clientOf(command)
      const known = await failedTasks(client, name)
      const { service, pending } = await client.rollBackService(name)
      print(name)
      for (const line of pending) complain(line)
      await waitConverged(client, service, options, known)
    })
  addExample(command, 'tapmesh service rollback web')
}
