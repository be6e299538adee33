// tapmesh service update: what is said is different from now on, all else stays as it is.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { refuseCreateOptions } from '../docker-words.ts'
import { complain } from '../failure.ts'
import { showingPulls } from '../image/progress.ts'
import { shareRegistryAuth } from '../image/registry-auth.ts'
import { print } from '../output.ts'
import { addExample, collect, CONTENT_WORDS } from '../words.ts'
import { addSharedOptions, type UpdateOptions, updateOf } from './options.ts'
import { failedTasks, waitConverged } from './wait.ts'

/** Options that say how to wait, and not what to change. */
const WAITING = ['detach', 'quiet', 'rollback', 'socket']

export function define(command: Command): void {
  command
    .description('Change a service. A change of what its tasks are started with replaces them, as '
      + '--update-parallelism, --update-delay and --update-order say.')
    .argument('<service>', 'service, by name or id')
    .option('--args <command>', 'program and arguments, in one word; of an image what it is given')
    .option('--env-add <key=value>', 'set an environment variable', collect)
    .option('--env-rm <key>', 'remove one', collect)
    .option(`--secret-add ${CONTENT_WORDS}`, 'give the tasks a secret', collect)
    .option('--secret-rm <name>', 'take one away', collect)
    .option(`--config-add ${CONTENT_WORDS}`, 'give the tasks a config', collect)
    .option('--config-rm <name>', 'take one away', collect)
    .option('--publish-add <[mode,][ip:]published:target[/udp]>', 'publish a port', collect)
    .option('--publish-rm <target[/udp]>', 'publish a target port no longer', collect)
    .option('--network-add <network>', 'join a network', collect)
    .option('--network-rm <network>', 'leave a network', collect)
    .option('--constraint-add <constraint>', 'one more constraint', collect)
    .option('--constraint-rm <constraint>', 'one less', collect)
    .option('--label-add <key=value>', 'set a label', collect)
    .option('--label-rm <key>', 'remove a label', collect)
    .option('--ulimit-add <name=soft[:hard]>', 'set a ulimit, as nofile=1024:2048', collect)
    .option('--ulimit-rm <name>', 'remove one', collect)
    .option('--mount-add <type=…,source=…,target=…>', 'one more mount, in place of another with this target', collect)
    .option('--mount-rm <target>', 'one less', collect)
    .option('--read-only', 'let the tasks write to nothing but their mounts')
    .option('--read-only=false', 'let them write to all')
    .option('--force', 'replace all tasks although nothing has changed')
    .option('--rollback', 'go back to what stood before the last update')
  addSharedOptions(command)
  refuseCreateOptions(command)
  command.action(async (name: string, options: UpdateOptions) => {
    const client = clientOf(command)
    const others = Object.keys(options).filter(key =>
      command.getOptionValueSource(key) === 'cli' && !WAITING.includes(key))
    if (options.rollback === true && others.length > 0) {
      throw new UsageError('--rollback changes everything back; say nothing else with it')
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
