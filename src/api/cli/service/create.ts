// tapmesh service create: prints the id of the new service, and stays until its tasks run.
import type { Command } from 'commander'
import { NotFoundError, UsageError } from '../../../base/errors.ts'
import { isJobMode, JOB_POLICY_REFUSAL } from '../../../cluster/services/spec/modes.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { addHelpTopics } from '../help-topics.ts'
import { showingPulls } from '../image/progress.ts'
import { shareRegistryAuth } from '../image/registry-auth.ts'
import { imageWords } from '../image-words.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { addServiceOptions, type ServiceOptions } from './shared-options.ts'
import { waitConverged } from './wait.ts'

export function define(command: Command): void {
  command
    .description('Create a service that runs an image or a program as tasks on the nodes of the cluster. Prints the '
      + 'service ID and, without -d, waits for the service to converge. Ctrl-C stops waiting but leaves the service '
      + 'running.')
    .argument('[command...]', 'image or program, followed by its arguments')
  const requestOf = addServiceOptions(command, 'create')
  command
    .passThroughOptions()
    .action(async (words: string[], options: ServiceOptions) => {
      const client = clientOf(command)
      const request = requestOf()
      if (isJobMode(request.mode) && (request.update ?? request.rollback)) throw new UsageError(JOB_POLICY_REFUSAL)
      const body = { ...request, ...imageWords(command, words, request) }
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
        complain(`${missing}. The service stays pending until a node has it; to remove the service, run \`tapmesh `
          + `service rm ${service.name}\``)
      }
      for (const line of pending) complain(line)
      await waitConverged(client, service, options)
    })
  addHelpTopics(command, 'Image or program', 'Published ports', 'Jobs', 'Constraints', 'Load balancing schedulers',
    'Mounts', 'Secrets and configs', 'Placeholders', 'Units')
  addExample(command,
    'tapmesh service create --name proxy --network mynet -p 8081:80 nginx:1.27',
    'tapmesh service create --name web --network mynet -p 8080:80 --replicas 2 -- '
      + 'tapmesh whoami --port 80',
    'tapmesh service create -d --name util --network mynet --mode global -- sleep 1000000000',
    'tapmesh service create --name batch --mode replicated-job --replicas 10 --max-concurrent 2 -- sleep 1')
}
