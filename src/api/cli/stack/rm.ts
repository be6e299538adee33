// tapmesh stack rm: removes a stack's services, and then its networks, policies, secrets and configs.
import type { Command } from 'commander'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import type { TaskSelector } from '../../../cluster/policy/spec.ts'
import type { Client } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { forEachName, print } from '../output.ts'
import { addExample } from '../words.ts'
import { STACK_LABEL } from './file/plan.ts'
import { policiesOf, removePolicies } from './policies.ts'
import { untilDropped, untilRemoved } from './removal.ts'

/** Tasks end within their grace period, and hold networks until then. */
const FREE_MS = 120_000

export function define(command: Command): void {
  command
    .description('Remove one or more stacks, with their services, networks, policies, secrets and configs. Volumes are '
      + 'kept, and so are policies that the stack file did not create.')
    .argument('<stack...>', 'names of the stacks')
    .action(async (names: string[]) => {
      const client = clientOf(command)
      await forEachName(names, async name => {
        await removeStack(client, name)
        return ''
      })
    })
  addExample(command, 'tapmesh stack rm shop')
}

async function removeStack(client: Client, stack: string): Promise<void> {
  const isOurs = ({ labels }: { labels: Readonly<Record<string, string>> }): boolean => labels[STACK_LABEL] === stack
  const services = (await client.services()).filter(({ spec }) => isOurs(spec))
  const allPolicies = await policiesOf(client)
  const policies = allPolicies.filter(({ spec }) => isOurs(spec))
  const [networks, secrets, configs] = await Promise.all([client.networks(), client.secrets(), client.configs()])
  const rest = [
    ...secrets.filter(isOurs).map(({ id, name }) => ({ what: `secret ${name}`, remove: () => client.removeSecret(id) })),
    ...configs.filter(isOurs).map(({ id, name }) => ({ what: `config ${name}`, remove: () => client.removeConfig(id) })),
    ...networks.filter(isOurs).map(({ name }) => ({ what: `network ${name}`, remove: () => client.removeNetwork(name) })),
  ]
  if (services.length + rest.length + policies.length === 0) {
    throw new NotFoundError(`nothing found in stack: ${stack}`, { stack })
  }
  for (const { id, name } of services) {
    print(`Removing service ${name}`)
    const { pending } = await client.removeService(id)
    for (const line of pending) complain(line)
  }
  for (const { remove, what } of rest) {
    print(`Removing ${what}`)
    await untilRemoved(remove, ConflictError, FREE_MS)
  }
  await untilDropped(client, networks.filter(isOurs).map(({ id }) => id))
  await removePolicies(client, policies, services)
  const isInStack = (target: TaskSelector): boolean => target.stack === stack
    || services.some(({ name }) => name === target.service) || networks.filter(isOurs).some(({ name }) => name === target.network)
  const left = allPolicies.filter(({ spec }) => !isOurs(spec) && spec.targets.every(isInStack)).map(({ name }) => name)
  if (left.length > 0) {
    complain(`policies created outside the stack file remain, and apply if ${stack} is deployed again; to remove them, `
      + `run \`tapmesh policy rm ${left.join(' ')}\``)
  }
}
