// tapmesh service update: what is said is different from now on, all else stays as it is.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { refuseCreateOptions } from '../docker-words.ts'
import { complain } from '../failure.ts'
import { showingPulls } from '../image/progress.ts'
import { shareRegistryAuth } from '../image/registry-auth.ts'
import { print } from '../output.ts'
import { addExample, collect } from '../words.ts'
import { addSharedOptions, type UpdateOptions, updateOf } from './options.ts'
import { failedTasks, waitConverged } from './wait.ts'

/** Options that say how to wait, and not what to change. */
const WAITING = ['detach', 'quiet', 'rollback', 'socket']

export function define(command: Command): void {
  command
    .description('Update a service. Changing how its tasks run starts a rolling update, controlled by the --update-* '
      + 'options. Options that you omit keep their current values, and 0 removes a resource limit. For the syntax of '
      + 'values, run `tapmesh service create --help`.')
    .argument('<service>', 'service name or ID')
    .option('--args <command>', "new command line, quoted as one argument; for an image, the entrypoint's arguments")
    .option('--env-add <key=value>', 'add or update an environment variable', collect)
    .option('--env-rm <key>', 'remove an environment variable', collect)
    .option('--secret-add <secret>', 'add a secret', collect)
    .option('--secret-rm <name>', 'remove a secret', collect)
    .option('--config-add <config>', 'add a config', collect)
    .option('--config-rm <name>', 'remove a config', collect)
    .option('--publish-add <port>', 'add a published port', collect)
    .option('--publish-rm <target[/udp]>', 'remove a published port by its target port; IP::TARGET removes it from one '
      + 'address', collect)
    .option('--network-add <network>', 'add a network', collect)
    .option('--network-rm <network>', 'remove a network', collect)
    .option('--constraint-add <constraint>', 'add a placement constraint', collect)
    .option('--constraint-rm <constraint>', 'remove a placement constraint', collect)
    .option('--label-add <key=value>', 'add or update a label', collect)
    .option('--label-rm <key>', 'remove a label', collect)
    .option('--ulimit-add <name=soft[:hard]>', 'add or update a ulimit, such as nofile=1024:2048', collect)
    .option('--ulimit-rm <name>', 'remove a ulimit', collect)
    .option('--mount-add <mount>', 'add a mount, replacing any with the same target', collect)
    .option('--mount-rm <target>', 'remove a mount by its target path', collect)
    .option('--read-only', 'mount the root filesystem read-only')
    .option('--read-only=false', 'make the root filesystem writable')
    .option('--force', 'replace all tasks even if nothing changed')
    .option('--rollback', 'roll back to the previous specification')
  addSharedOptions(command)
  refuseCreateOptions(command)
  command.action(async (name: string, options: UpdateOptions) => {
    const client = clientOf(command)
    const others = Object.keys(options).filter(key =>
      command.getOptionValueSource(key) === 'cli' && !WAITING.includes(key))
    if (options.rollback === true && others.length > 0) {
      throw new UsageError('--rollback cannot be combined with other changes')
    }
    if (options.withRegistryAuth === true) {
      await shareRegistryAuth(client, [options.image ?? (await client.service(name)).spec.image?.reference])
    }
    const known = await failedTasks(client, name)
    const { service, pending } = await (options.rollback === true ? client.rollBackService(name)
      : showingPulls(client, client.updateService(name, updateOf(options))))
    print(name)
    for (const line of pending) complain(line)
    await waitConverged(client, service, options, known)
  })
  addSocketOption(command)
  addExample(command, 'tapmesh service update --replicas 3 web', 'tapmesh service update --image nginx:1.28 proxy',
    "tapmesh service update --args 'tapmesh whoami --port 81' --update-parallelism 2 web",
    'tapmesh service update -d --publish-rm 80 --publish-add 8081:80 web')
}
