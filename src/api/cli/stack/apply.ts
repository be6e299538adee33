// Writes the changes of a stack that prepare.ts has checked.
import { ApiError, ConflictError, NoMajorityError, TapmeshError } from '../../../base/errors.ts'
import type { Client, ServiceChanged, ServiceView } from '../../client.ts'
import { BATCH_BYTES_MAX, BATCH_SERVICES_MAX } from '../../limits.ts'
import { complain } from '../failure.ts'
import { showingPulls } from '../image/progress.ts'
import { print } from '../output.ts'
import { failedTasks } from '../service/wait.ts'
import { createContent, obsoleteOf, removeContent } from './contents.ts'
import type { NamedService } from './file/plan.ts'
import { removePolicies, reportPolicyWarnings } from './policies.ts'
import { type Changes, withReplicas } from './prepare.ts'
import { untilDropped, untilRemoved } from './removal.ts'
import { choosesVip } from './vips.ts'

/** Of an update that other changes of the same service overtake. */
export const ATTEMPTS_MAX = 5
const TAKE_BACK_MS = 30_000
const BATCH_SERVICES_MIN = 8

/** `known`: its tasks that had failed before. */
export type Deployed = Readonly<{ service: ServiceView; known: ReadonlySet<string> }>
type Written = Deployed & Pick<ServiceChanged, 'pending' | 'pinned'>

/**
 * Networks, secrets and configs come first, because the daemon may still refuse them, and policies precede the tasks
 * that they protect. After a failure everything that was created is removed, unless existing services or policies were
 * changed already and may depend on it.
 */
export async function apply(client: Client, { before, contents, networks, policies, remove, services }: Changes,
): Promise<Deployed[]> {
  const undo: (() => Promise<unknown>)[] = []
  const removedNetworks: string[] = []
  const changed: string[] = []
  const deployed: Written[] = []
  // Each image is resolved once, so all services of this deploy get the same digest.
  const images = new Map<string | undefined, ServiceChanged['pinned']>()
  try {
    for (const { body, place } of networks) {
      print(`Creating network ${body.name}`)
      const { id, warnings = [] } = await located(place, client.createNetwork(body))
      for (const warning of warnings) complain(`${place}: ${warning}`)
      undo.unshift(() => client.removeNetwork(id).then(() => removedNetworks.push(id)))
    }
    for (const { body, planned: { kind, place } } of contents.filter(({ existing }) => existing === null)) {
      print(`Creating ${kind} ${body.name}`)
      const { id } = await located(place, createContent(client, kind, body))
      undo.unshift(() => removeContent(client, kind, id))
    }
    for (const { action, body, place } of policies.write.filter(one => one.action !== 'keep')) {
      print(`${action === 'create' ? 'Creating' : 'Updating'} policy ${body.name}`)
      const { pending, policy } =
        await located(place, action === 'create' ? client.createPolicy(body) : client.replacePolicy(body.name, body))
      for (const line of pending) complain(line)
      if (action === 'create') undo.unshift(() => client.removePolicy(policy.id))
      else changed.push(body.name)
    }
    for (const name of remove) {
      print(`Removing service ${name}`)
      for (const line of (await client.removeService(name)).pending) complain(line)
      changed.push(name)
    }
    const withPin = ({ body }: Changes['services'][number]): NamedService => ({ ...body, pinned: images.get(body.image) })
    // Services of a batch that was refused are created one by one, so that the error names its service.
    let batchFrom = 0
    while (deployed.length < services.length) {
      const rest = services.slice(deployed.length, deployed.length + BATCH_SERVICES_MAX)
      const batch = deployed.length < batchFrom ? [] : nextBatch(rest.map(withPin), before)
      let results = batch.length === 0 ? null : await createBatch(client, batch)
      if (results === null) {
        batchFrom = Math.max(batchFrom, deployed.length + batch.length)
        const [body, old] = [withPin(rest[0]!), before.get(rest[0]!.body.name)]
        results = [await located(rest[0]!.place, old === undefined ? create(client, body) : update(client, body, old))]
      }
      for (const result of results) {
        const old = before.get(result.service.name)
        images.set(services[deployed.length]!.body.image, result.pinned)
        deployed.push(result)
        if (old === undefined) undo.unshift(() => client.removeService(result.service.id))
        else if (result.service.version !== old.version) changed.push(old.name)
      }
    }
  } catch (error) {
    if (error instanceof NoMajorityError) {
      // Nothing could be removed either.
      if (undo.length + changed.length > 0) complain('the stack is partly deployed; deploy it again')
    } else if (changed.length === 0) {
      for (const step of [...undo, () => untilDropped(client, removedNetworks)]) {
        await untilRemoved(step, TapmeshError, TAKE_BACK_MS)
          .catch((cause: Error) => complain(`failed to clean up after the failed deployment: ${cause.message}`))
      }
    } else complain(`the stack is partly deployed (changed or removed: ${changed.join(', ')}); deploy it again`)
    throw error
  }
  await removePolicies(client, policies.remove, remove.map(name => before.get(name)!))
  await reportPolicyWarnings(client, policies, deployed.flatMap(({ pending }) => pending))
  for (const version of contents) {
    const { kind } = version.planned
    for (const { id, name } of obsoleteOf(version, [...before.values()])) {
      print(`Removing ${kind} ${name}`)
      await removeContent(client, kind, id).catch((error: Error) =>
        complain(`failed to remove ${kind} ${name}: ${error.message}`))
    }
  }
  return deployed
}

/** Keeps the class of the error, which decides the exit code. */
async function located<T>(place: string, request: Promise<T>): Promise<T> {
  try {
    return await request
  } catch (error) {
    if (error instanceof TapmeshError) error.message = `${place}: ${error.message}`
    throw error
  }
}

async function create(client: Client, body: NamedService): Promise<Written> {
  print(`Creating service ${body.name}`)
  const { pending, pinned, service } = await showingPulls(client, client.createService(withReplicas(body, undefined)))
  for (const line of pending) complain(line)
  return { service, pending, pinned, known: new Set() }
}

/**
 * The new services at the start of the list that choose a VIP: inVipOrder(). Otherwise those that need no pull, unless
 * they are too few to gain from a batch.
 */
function nextBatch(bodies: readonly NamedService[], before: Changes['before']): NamedService[] {
  const hasVips = choosesVip(bodies[0]!)
  const batch: NamedService[] = []
  let bytes = 0
  for (const body of bodies) {
    bytes += Buffer.byteLength(JSON.stringify(body))
    const fits = hasVips ? choosesVip(body) : body.image === undefined || body.pinned !== undefined
    if (before.has(body.name) || !fits || bytes > BATCH_BYTES_MAX / 2) break
    batch.push(body)
  }
  return batch.length < (hasVips ? 2 : BATCH_SERVICES_MIN) ? [] : batch
}

/** @returns null if the daemon refuses the batch, or is too old to know batches */
async function createBatch(client: Client, batch: readonly NamedService[]): Promise<Written[] | null> {
  const request = client.createServices(batch.map(body => withReplicas(body, undefined)))
  const results = await showingPulls(client, request).catch((error: unknown) => {
    if (!(error instanceof TapmeshError) || error instanceof ApiError || error instanceof NoMajorityError) throw error
    return null
  })
  return results && results.map(({ pending, pinned, service }) => {
    print(`Creating service ${service.name}`)
    for (const line of pending) complain(line)
    return { service, pending, pinned, known: new Set() }
  })
}

/** The number of replicas may come from the service itself, so the write must not undo a concurrent `scale`. */
async function update(client: Client, body: NamedService, old: ServiceView): Promise<Written> {
  print(`Updating service ${body.name} (id: ${old.id})`)
  const known = await failedTasks(client, old.id)
  for (let current = old, attempt = 1; ; attempt++) {
    const { name: _, ...spec } = withReplicas(body, current)
    try {
      const { pending, pinned, service } =
        await showingPulls(client, client.replaceService(old.id, { ...spec, version: current.version }))
      for (const line of pending) complain(line)
      return { service, pending, pinned, known }
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt === ATTEMPTS_MAX) throw error
      const now = await client.service(old.id)
      if (now.version === current.version) throw error
      current = now
    }
  }
}
