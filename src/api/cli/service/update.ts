// tapmesh service update: what is said is different from now on, all else stays as it is.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { showingPulls } from '../image/progress.ts'
import { shareRegistryAuth } from '../image/registry-auth.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { addServiceOptions, type ServiceOptions } from './shared-options.ts'
import { failedTasks, waitConverged } from './wait.ts'

export function define(command: Command): void {
  command
    .description('Update a service. Changing how its tasks run starts a rolling update, controlled by the --update-* '
      + 'options. Options that you omit keep their current values, and 0 removes a resource limit. For the syntax of '
      + 'values, run `tapmesh service create --help`.')
    .argument('<service>', 'service name or ID')
    .option('--rollback', 'roll back to the previous specification')
  const requestOf = addServiceOptions(command, 'update')
  command.action(async (name: string, options: ServiceOptions & { rollback?: boolean }) => {
    const client = clientOf(command)
    const change = requestOf()
    if (change.noHealthcheck === true) change.health = null
    if (options.rollback === true && (Object.keys(change).length > 0 || options.withRegistryAuth === true)) {
      throw new UsageError('--rollback cannot be combined with other changes')
    }
    if (options.withRegistryAuth === true) {
      await shareRegistryAuth(client, [change.image ?? (await client.service(name)).spec.image?.reference])
    }
    const known = await failedTasks(client, name)
    const { service, pending } = await (options.rollback === true ? client.rollBackService(name)
      : showingPulls(client, client.updateService(name, change)))
    print(name)
    for (const line of pending) complain(line)
    await waitConverged(client, service, options, known)
  })
  addExample(command, 'tapmesh service update --replicas 3 web', 'tapmesh service update --image nginx:1.28 proxy',
    "tapmesh service update --args 'tapmesh whoami --port 81' --update-parallelism 2 web",
    'tapmesh service update -d --publish-rm 80 --publish-add 8081:80 web')
}
