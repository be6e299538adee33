// tapmesh stack deploy: what the files say is made, or changed where it is there already.
import { setTimeout as delay } from 'node:timers/promises'
import type { Command } from 'commander'
import { ConflictError, NotFoundError, TapmeshError, UsageError } from '../../../base/errors.ts'
import type { Client, ServiceView } from '../../client.ts'
import { clientOf, addSocketOption } from '../connect.ts'
import { complain } from '../failure.ts'
import { showingPulls } from '../image/progress.ts'
import { print } from '../output.ts'
import { failedTasks, waitConverged } from '../service/wait.ts'
import { addExample, collect } from '../words.ts'
import { type NamedService, planStack, STACK_LABEL, type StackPlan } from './file/plan.ts'
import { readStack } from './file/read.ts'
import { checkStackName } from './text.ts'

type Options = { composeFile?: string[]; detach?: string | boolean; prune?: boolean; quiet?: boolean }

export function define(command: Command): void {
  command
    .description('Make the services of stack files, with their networks, secrets and configs, or change what is '
      + 'there already.')
    .argument('<stack>', 'name of the stack')
    .option('-c, --compose-file <file>', 'stack file, "-" for the standard input; of several the later counts more', collect)
    .option('-d, --detach [yes]', 'do not wait until the services have converged (default: true)')
    .option('--prune', 'remove services of the stack that the files do not name')
    .option('-q, --quiet', 'wait, but show no progress')
    .option('--with-registry-auth', 'nodes pull as they have said by `tapmesh login`')
    .action(async (name: string, { composeFile = [], detach = true, prune, quiet }: Options) => {
      checkStackName(name)
      if (composeFile.length === 0) throw new UsageError('name a stack file: --compose-file FILE')
      const { stack, warnings } = readStack(composeFile, process.env)
      const plan = planStack(name, stack)
      for (const line of [...warnings, ...plan.warnings]) complain(line)
      const client = clientOf(command)
      const services = await client.services()
      checkNames(name, plan, services)
      await checkExternal(client, plan)
      if (prune === true) await removeOthers(client, name, services, plan.services)
      const changed = await deploy(client, plan, services)
      if (detach === true || detach === 'true') return
      for (const { known, service } of changed) await waitConverged(client, service, { quiet: quiet === true }, known)
    })
  addSocketOption(command)
  addExample(command, 'tapmesh stack deploy -c stack.yml shop',
    'tapmesh stack deploy -c stack.yml -c production.yml --prune --detach=false shop')
}

/** @throws ConflictError when a service of this name is somebody else's */
function checkNames(stack: string, plan: StackPlan, services: readonly ServiceView[]): void {
  const other = services.find(({ name, spec }) => spec.labels[STACK_LABEL] !== stack && plan.services.some(one => one.name === name))
  if (other === undefined) return
  throw new ConflictError(`there is a service "${other.name}" already that is not of the stack "${stack}"; choose another name `
    + `for the stack, or remove it with: tapmesh service rm ${other.name}`)
}

/** @throws NotFoundError that names all that is missing, before anything is made */
async function checkExternal(client: Client, { external }: StackPlan): Promise<void> {
  const [networks, secrets, configs] = await Promise.all([client.networks(), client.secrets(), client.configs()])
  const missing = (wanted: readonly string[], there: readonly { name: string }[], kind: string): string[] =>
    wanted.filter(name => !there.some(one => one.name === name)).map(name => `${kind} "${name}"`)
  const all = [...missing(external.networks, networks, 'network'), ...missing(external.secrets, secrets, 'secret'),
    ...missing(external.configs, configs, 'config')]
  if (all.length > 0) throw new NotFoundError(`the stack needs what is external, and not there: ${all.join(', ')}; create it first`)
}

async function removeOthers(client: Client, stack: string, services: readonly ServiceView[], wanted: readonly NamedService[],
): Promise<void> {
  const names = new Set(wanted.map(({ name }) => name))
  for (const { name, spec } of services) {
    if (spec.labels[STACK_LABEL] !== stack || names.has(name)) continue
    print(`Removing service ${name}`)
    await client.removeService(name)
  }
}

type Changed = Readonly<{ service: ServiceView; known: ReadonlySet<string> }>

/** What was made is taken back when something later cannot be: no part of a new stack is left. */
async function deploy(client: Client, plan: StackPlan, services: readonly ServiceView[]): Promise<Changed[]> {
  const undo: (() => Promise<unknown>)[] = []
  const networks = new Map((await client.networks()).map(network => [network.name, network]))
  const plain = plan.networks.find(({ encrypted, name }) => encrypted === true && networks.has(name) && networks.get(name)?.encrypted !== true)
  if (plain !== undefined) {
    throw new ConflictError(`network "${plain.name}" is there already and is not encrypted, which cannot be changed; `
      + 'give the encrypted one another name, or remove the stack first')
  }
  const changed: Changed[] = []
  try {
    for (const network of plan.networks) {
      if (networks.has(network.name)) continue
      print(`Creating network ${network.name}`)
      const { id } = await client.createNetwork(network)
      undo.unshift(() => client.removeNetwork(id))
    }
    for (const kind of ['secret', 'config'] as const) {
      const known = new Set((await (kind === 'secret' ? client.secrets() : client.configs())).map(({ name }) => name))
      for (const content of kind === 'secret' ? plan.secrets : plan.configs) {
        const isNew = !known.has(content.name)
        if (isNew) print(`Creating ${kind} ${content.name}`)
        const body = { ...content, keep: true }
        const { id } = await (kind === 'secret' ? client.createSecret(body) : client.createConfig(body))
        if (isNew) undo.unshift(() => kind === 'secret' ? client.removeSecret(id) : client.removeConfig(id))
      }
    }
    for (const body of plan.services) changed.push(await deployService(client, body, services, undo))
    return changed
  } catch (error) {
    for (const step of undo) await untilDone(step)
    throw error
  }
}

async function deployService(client: Client, body: NamedService, services: readonly ServiceView[],
  undo: (() => Promise<unknown>)[]): Promise<Changed> {
  const { name, ...spec } = body
  const before = services.find(one => one.name === name)
  if (before === undefined) {
    print(`Creating service ${name}`)
    const { pending, service } = await showingPulls(client, client.createService(body))
    undo.unshift(() => client.removeService(service.id))
    for (const line of pending) complain(line)
    return { service, known: new Set() }
  }
  print(`Updating service ${name} (id: ${before.id})`)
  const known = await failedTasks(client, before.id)
  const { pending, service } = await showingPulls(client, client.replaceService(before.id, spec))
  for (const line of pending) complain(line)
  return { service, known }
}

const TAKE_BACK_MS = 30_000
const LOOK_MS = 200

/** A network is in use until the last task in it has ended. */
async function untilDone(step: () => Promise<unknown>): Promise<void> {
  const untilMs = performance.now() + TAKE_BACK_MS
  for (;;) {
    try {
      await step()
      return
    } catch (error) {
      if (!(error instanceof TapmeshError) || performance.now() > untilMs) return complain(`not taken back: ${(error as Error).message}`)
      await delay(LOOK_MS)
    }
  }
}
