// tapmesh service create: prints the id of the new service, and stays until its tasks run.
import type { Command } from 'commander'
import { NotFoundError } from '../../../base/errors.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { complain } from '../failure.ts'
import { showingPulls } from '../image/progress.ts'
import { shareRegistryAuth } from '../image/registry-auth.ts'
import { imageWords } from '../image-words.ts'
import { addMountOptions } from '../mounts.ts'
import { print } from '../output.ts'
import { addUlimitOption } from '../resource-words.ts'
import { addExample, collect, CONTENT_WORDS } from '../words.ts'
import { addSharedOptions, type CreateOptions, createOf } from './options.ts'
import { waitConverged } from './wait.ts'

export function define(command: Command): void {
  command
    .description('Run an image or a program as tasks on the nodes of the cluster. Without -d it waits '
      + 'until all of them run; Ctrl-C ends the wait, not the service.')
    .argument('[command...]', 'image or program, and its arguments; after "--" it is a program of the nodes')
    .option('--name <name>', 'name of the service (default: one is made up)')
    .option('--network <network>', 'network to join, in the order of eth0, eth2, …; or '
      + 'name=NETWORK,alias=NAME', collect)
    .option('--mode <mode>', 'replicated, or global: a task on each node (default: replicated)')
    .option('-p, --publish <[mode,][ip:]published:target[/udp]>', 'port that leads to the tasks, on '
      + 'every node (ingress, the default) or where a task runs (host)', collect)
    .option('-e, --env <key=value>', 'environment, any number of times', collect)
    .option('--env-file <file>', 'read variables from a file, one per line; --env overrides them', collect)
    .option(`--secret ${CONTENT_WORDS}`, 'secret that the tasks see as a file (default: /run/secrets/NAME)', collect)
    .option(`--config ${CONTENT_WORDS}`, 'config that they see as a file (default: /NAME)', collect)
    .option('--constraint <constraint>', 'only nodes such as node.hostname==node1 or '
      + 'node.labels.zone!=b', collect)
    .option('-l, --label <key=value>', 'label of the service, any number of times', collect)
  addUlimitOption(command)
  addMountOptions(command)
  addSharedOptions(command)
  command
    .passThroughOptions()
    .action(async (words: string[], options: CreateOptions) => {
      const client = clientOf(command)
      const body = createOf(imageWords(command, words, options), options)
      if (options.withRegistryAuth === true) {
        await shareRegistryAuth(client, [body.image ?? (body.orImage === true ? words[0] : undefined)])
      }
      const { missing, pending, service } = await showingPulls(client, client.createService(body))
      if (missing !== undefined && options.detach !== true) {
        await client.removeService(service.id) // nobody waits for what cannot begin
        throw new NotFoundError(missing)
      }
      print(service.id)
      if (missing !== undefined) {
        complain(`${missing}. The service waits for one; to end it: tapmesh service rm ${service.name}`)
      }
      for (const line of pending) complain(line)
      await waitConverged(client, service, options)
    })
  addSocketOption(command)
  addExample(command,
    'tapmesh service create --name proxy --network mynet -p 8081:80 nginx:1.27',
    'tapmesh service create --name web --network mynet -p 8080:80 --replicas 2 -- '
      + 'tapmesh whoami --port 80',
    'tapmesh service create -d --name util --network mynet --mode global -- sleep 1000000000')
}
