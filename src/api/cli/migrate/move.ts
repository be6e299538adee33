// Carries out a plan. Everything that can be done while the services run comes first; then one group moves at a time.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import { GRACE_MS_MAX } from '../../limits.ts'
import { progressOf } from '../service/progress.ts'
import { completedSince } from './completed.ts'
import { hasEnded, hasLocalData, type SwarmTask } from './engine.ts'
import type { Group, Plan } from './plan/plan.ts'
import { ingressPortsOf, type PlannedService } from './plan/services.ts'
import { firstRecord, type MigrationRecord, recordOf, stoppedSpec, updateSwarmService, wasRestarted,
  withRecord } from './record.ts'
import type { Session } from './swarm.ts'
import { REACTION_MS_MAX, waitFor } from './wait.ts'

/** For the tasks of a service to become ready. */
export const START_MS_MAX = 600_000
const DEFAULT_GRACE_MS = 10_000

/** No service is affected by it. */
export async function prepare({ client, nodes, report }: Session, plan: Plan): Promise<void> {
  for (const { node, update } of plan.hosts) {
    if (update === null) continue
    report(`Updating node ${node.name}`)
    await client.updateNode(node.id, update)
  }
  // Those with a subnet come first, so that none is chosen for another network.
  for (const network of plan.networks.toSorted((a, b) => Number(!a.subnet) - Number(!b.subnet))) {
    report(`Creating network ${network.name}`)
    for (const warning of (await client.createNetwork(network)).warnings ?? []) report(`Warning: ${warning}`)
  }
  for (const config of plan.configs) {
    report(`Copying config ${config.name}`)
    await client.createConfig(config)
  }
  const { manager: ofManagers = [], worker: ofWorkers = [] } = Object.groupBy(plan.secrets, ([{ role }]) => role)
  await nodes.run('copySecrets', new Map(ofManagers.map(([node, secrets]) => [node, { secrets }])))
  if (ofWorkers.length > 0) {
    await nodes.withRelay(ofWorkers.flatMap(([, secrets]) => secrets.map(({ name }) => name)),
      (relay, network) =>
        nodes.run('copySecrets', new Map(ofWorkers.map(([node, secrets]) => [node, { secrets, relay }])), network))
  }
  await nodes.run('fetchImages', plan.images)
}

/**
 * No service starts in tapmesh before Swarm has ended all tasks of the group, and the engine of each node has confirmed
 * it. The first ensures that no container is about to start; the second, that none has outlived its task.
 */
export async function moveGroup(session: Session, { hosts }: Plan, { copies, services }: Group): Promise<void> {
  const { client, engine, nodes, report } = session
  const stoppedMs = performance.now()
  const running = services.filter(({ swarm }) => recordOf(swarm.Spec) === null)
  for (const service of running) await stop(session, service)
  const ids = services.map(({ swarm }) => swarm.ID)
  const graceMs = Math.max(...services.map(({ request }) => request.stopGraceMs ?? DEFAULT_GRACE_MS))
  report('Waiting for the tasks in Swarm to exit')
  await waitFor(async () => {
    const filters = encodeURIComponent(JSON.stringify({ service: ids }))
    // A task without a node has no container, and gets none once Swarm has withdrawn it.
    const task = (await engine.json<SwarmTask[]>(`/tasks?filters=${filters}`))
      .find(one => !hasEnded(one) && (Boolean(one.NodeID) || ['running', 'ready'].includes(one.DesiredState)))
    const node = hosts.find(({ swarm }) => swarm.ID === task?.NodeID)?.node.name ?? task?.NodeID ?? 'no node'
    return task && `Swarm has not stopped the task of ${services[ids.indexOf(task.ServiceID)]!.spec.Name} on ${node}`
  }, Math.min(graceMs, GRACE_MS_MAX) + REACTION_MS_MAX)

  const existing = (await client.services()).map(({ name }) => name)
  const fresh = services.filter(({ spec }) => !existing.includes(spec.Name))
  const request = { migration: services[0]!.record.id, services: ids, copies,
    ports: fresh.flatMap(({ record }) => ingressPortsOf(record)) }
  await nodes.run('takeOver',
    new Map(hosts.filter(host => host.report !== null).map(({ node }) => [node, { ...request, node: node.id }])))

  for (const service of services.filter(({ record }) => record.phase === 'stopped')) {
    if (!fresh.includes(service))
      throw new ConflictError(`tapmesh has meanwhile got another service "${service.spec.Name}"`)
    await advance(session, service, 'starting')
  }
  for (const { request: whole, steering, unfinished } of fresh) {
    report(`Starting ${whole.name} in tapmesh`)
    await client.createService({ ...whole, ...unfinished, constraints: [...unfinished.constraints, ...steering] })
  }
  for (const service of services) await waitUntilRunning(session, service)
  const downtime = running.length < services.length ? ''
    : `, after ${Math.ceil((performance.now() - stoppedMs) / 1000)} s`
  report(`Running in tapmesh${downtime}: ${services.map(({ spec }) => spec.Name).join(', ')}`)
  for (const service of services) {
    await endSteering(session, service)
    await advance(session, service, 'moved')
  }
}

/** An update would run a task again that has completed meanwhile. */
async function endSteering(session: Session,
  { record, spec: { Name: name }, steering }: PlannedService): Promise<void> {
  const { client, report } = session
  if (steering.length === 0) return
  const completed = await completedSince(session, record, await client.service(name))
  if (completed.length === 0) await client.updateService(name, { constraintsRemove: steering })
  else
    report(
      `Warning: ${name} keeps the constraints ${steering.join(', ')}; removing them runs its completed tasks again`,
    )
}

/** The user may have confirmed the plan long after it was made. */
async function stop({ engine, report }: Session, { record, spec, swarm }: PlannedService): Promise<void> {
  report(`Stopping ${spec.Name} in Swarm`)
  await updateSwarmService(engine, swarm.ID, async now => {
    const filters = encodeURIComponent(JSON.stringify({ service: [swarm.ID] }))
    const { completed, nodes } = firstRecord(record.id, now, await engine.json(`/tasks?filters=${filters}`))
    if (!isDeepStrictEqual(now.Spec, swarm.Spec) || (hasLocalData(spec) && !isDeepStrictEqual(nodes, record.nodes))) {
      throw new ConflictError(`Swarm service "${spec.Name}" has changed or moved since the plan was made`)
    }
    if (!isDeepStrictEqual(completed, record.completed)) {
      throw new ConflictError(`a task of Swarm service "${spec.Name}" has completed or started since the plan was made`)
    }
    return stoppedSpec(now.Spec, record)
  })
}

function advance({ engine }: Session, { record, spec, swarm }: PlannedService,
  phase: MigrationRecord['phase']): Promise<void> {
  return updateSwarmService(engine, swarm.ID, now => {
    if (recordOf(now.Spec)?.id !== record.id || wasRestarted(now)) {
      throw new ConflictError(`Swarm service "${spec.Name}" was started again during the migration`)
    }
    return withRecord(now.Spec, { ...record, phase })
  })
}

/** As many tasks must run as did in Swarm. */
async function waitUntilRunning({ client }: Session, { record, spec: { Name: name } }: PlannedService): Promise<void> {
  await waitFor(async () => {
    const service = await client.service(name)
    const { failure, isThere, overall, waiting } = progressOf(service, await client.serviceTasks(name), new Set(),
      service.generation)
    if ((isThere && service.wanted > 0)
      || service.running >= Math.min(record.running, service.spec.replicas ?? Infinity)) return undefined
    const hint = `see \`tapmesh service ps --no-trunc ${name}\` and \`tapmesh service logs ${name}\``
    if (failure !== null) throw new ConflictError(`service ${name} does not run in tapmesh: ${failure}; ${hint}`)
    return `service ${name} (${waiting || hint}) runs only ${overall}`
  }, START_MS_MAX)
}
