// tapmesh service scale: how many tasks services are to have.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import type { ServiceView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain, ExitError } from '../failure.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'
import { failedTasks, type WaitOptions, waitConverged } from './wait.ts'

type Scaled = { service: ServiceView; known: Set<string> }

export function define(command: Command): void {
  command
    .argument('<service=replicas...>', 'service and its number of replicas')
    .option('-d, --detach', 'exit immediately instead of waiting for the services to converge')
    .option('-q, --quiet', 'suppress progress output')
    .action(async (words: string[], options: WaitOptions) => {
      const client = clientOf(command)
      const wanted = new Map(words.map(scaleOf)) // when one word is wrong, nothing is done
      const scaled: Scaled[] = []
      const failure = await forEachName([...wanted.keys()], async name => {
        const replicas = wanted.get(name)!
        const known = await failedTasks(client, name)
        const { service, pending } = await client.updateService(name, { replicas })
        for (const line of pending) complain(line)
        scaled.push({ service, known })
        return `${name} scaled to ${replicas}`
      }).then(() => null, (error: unknown) => error)
      if (failure !== null && !(failure instanceof ExitError)) throw failure
      for (const { service, known } of scaled) if (!await waitConverged(client, service, options, known)) break
      if (failure !== null) throw failure
    })
  addExample(command, 'tapmesh service scale web=3', 'tapmesh service scale web=3 db=0')
}

/** "web=3" -> ["web", 3] */
export function scaleOf(word: string): [service: string, replicas: number] {
  const [, service, replicas] = /^([^=]+)=(-?\d{1,9})$/.exec(word) ?? []
  if (service === undefined) {
    throw new UsageError(`invalid scale "${word}"; expected SERVICE=REPLICAS, such as web=3`)
  }
  return [service, Number(replicas)]
}
