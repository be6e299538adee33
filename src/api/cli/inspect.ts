// tapmesh inspect: a JSON array of tasks, networks, volumes, services, nodes, secrets, configs and policies,
// whatever has the names.
import type { Command } from 'commander'
import { ConflictError, NotFoundError } from '../../base/errors.ts'
import type { Client, TaskView } from '../client.ts'
import { containerConfig, containerNetworks, containerState } from '../docker/views/container.ts'
import { ownStatusOf } from '../values/task-status.ts'
import { addHelpList, addHelpSection } from './help.ts'
import { defineInspect } from './inspections.ts'
import { networkInspection } from '../docker/views/network.ts'
import { nodeInspection } from '../docker/views/node.ts'
import { configInspection, secretInspection } from '../docker/views/secret.ts'
import { serviceInspection } from '../docker/views/service.ts'
import { volumeInspection } from '../docker/views/volume.ts'
import { addExample } from './words.ts'
import { FUNCTIONS } from './template/functions.ts'

export function define(command: Command): void {
  command
    .description('Display detailed information on tasks, networks, volumes, services, nodes, secrets, configs or '
      + 'policies as JSON. If objects of several types have the same name, the first type in this list is used.')
    .argument('<name...>', 'object names or IDs')
  defineInspect(command, '{{json .labels}}', anything)
  addHelpSection(command, 'Templates', `
In every command, --format takes Go template syntax: fields, pipelines,
variables, if, range and with. For tasks, Docker's .Name, .Id and .Created
also work, as do the main fields of .State, .Config and
.NetworkSettings.Networks.`)
  addHelpList(command, 'Template functions', Object.keys(FUNCTIONS))
  addExample(command, 'tapmesh inspect web', "tapmesh inspect -f '{{.pid}}' web")
}

/**
 * Templates can use Docker's field names. Except for OOMKilled they are not enumerable, and so not in the JSON: Go's
 * and PowerShell's parsers would confuse "State" with "state".
 */
function taskInspection(view: TaskView): Record<string, unknown> {
  const { oomKilled, ...task } = view
  const inspection = { ...task, OOMKilled: oomKilled }
  for (const [name, value] of Object.entries(dockerFields(view))) Object.defineProperty(inspection, name, { value })
  return inspection
}

/** Unlike in the Docker API, the name has no slash and the status is tapmesh's own. */
function dockerFields(task: TaskView): Record<string, unknown> {
  const { id, name } = task
  return {
    Id: id, ID: id, Name: name, Created: task.createdAt,
    State: { ...containerState(task), Status: ownStatusOf(task) },
    Config: containerConfig(task),
    NetworkSettings: { Networks: containerNetworks(task) },
  }
}

type Found = Readonly<{ name: string; inspection: unknown }>

async function found<T extends { name: string }>(view: Promise<T>, inspect: (view: T) => unknown): Promise<Found> {
  const object = await view
  return { name: object.name, inspection: inspect(object) }
}

/** The name of an object of any type, also of a task on another node, wins over an ID prefix. */
async function anything(client: Client, name: string): Promise<unknown> {
  const kinds: (() => Promise<Found>)[] = [
    () => found(client.task(name), taskInspection), () => found(client.network(name), networkInspection),
    () => found(client.volume(name), volumeInspection),
    ...await client.cluster() === null ? [] : [
      () => found(client.service(name), serviceInspection), () => found(client.node(name), nodeInspection),
      () => found(client.secret(name), secretInspection), () => found(client.config(name), configInspection),
      () => found(client.policy(name), policy => policy),
    ],
  ]
  let byId: Found | Error | undefined
  let elsewhere: NotFoundError | undefined
  for (const find of kinds) {
    try {
      const object = await find()
      if (object.name === name) return object.inspection
      byId ??= object
    } catch (error) {
      if (error instanceof ConflictError) byId ??= error
      else if (!(error instanceof NotFoundError)) throw error
      else if ('node' in error.facts) elsewhere ??= error
    }
  }
  if (elsewhere !== undefined) throw elsewhere
  if (byId === undefined) throw new NotFoundError(`no such object: ${name}`, { name })
  if (byId instanceof Error) throw byId
  return byId.inspection
}
