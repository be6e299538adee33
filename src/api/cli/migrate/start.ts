// Starts services in tapmesh, and waits until they run as they did in Swarm.
import { ConflictError } from '../../../base/errors.ts'
import type { ServiceTaskView, ServiceView } from '../../client.ts'
import { isFailed, progressOf } from '../service/progress.ts'
import { hasLocalData } from './engine.ts'
import type { Member } from './member.ts'
import type { PairedHost } from './plan/hosts.ts'
import { creationOf, type PlannedService } from './plan/services.ts'
import type { Session } from './swarm.ts'
import { START_MS_MAX, waitFor } from './wait.ts'

/** For how long the tasks of a service may fail and restart, as they do while their database starts. */
const FAILING_MS_MAX = 120_000
/** For how long a service with few attempts waits for those with data, which may in turn need it. */
const HEAD_START_MS = 60_000
/** After this, it prints why a service is not ready. */
const QUIET_MS = 10_000

/** The newest task of each slot. */
const lastTasks = (tasks: readonly ServiceTaskView[]): ServiceTaskView[] =>
  [...Map.groupBy(tasks, ({ slot }) => slot).values()].map(([newest]) => newest!)

/** Whether slots that ran in Swarm have failed in tapmesh, and get no further task. */
export function hasExhaustedSlots({ record }: Member, tasks: readonly ServiceTaskView[]): boolean {
  const slots = lastTasks(tasks).filter(({ id, state }) => id !== '' || state !== 'complete')
  return slots.some(isFailed) && slots.filter(task => !isFailed(task)).length < record.running
}

/**
 * Those with data come first. A service that gives up after some failures also waits until they run.
 * @param existing the names of those that an earlier run has created
 */
export async function startAll(session: Session, services: readonly PlannedService[], hosts: readonly PairedHost[],
  existing: readonly string[]): Promise<void> {
  const { client, report } = session
  const start = async (service: PlannedService): Promise<void> => {
    if (existing.includes(service.spec.Name)) return retry(session, service)
    report(`Starting ${service.spec.Name} in tapmesh`)
    await client.createService(creationOf(service, hosts))
  }
  const { first = [], last = [], others = [] } = Object.groupBy(services,
    ({ record, request: { restart }, spec }) =>
      record.running > 0 && (restart.condition === 'none' || restart.maxAttempts !== null) ? 'last'
        : hasLocalData(spec) ? 'first' : 'others')
  for (const service of [...first, ...others]) await start(service)
  const { false: clients = [], true: holders = [] } = Object.groupBy(last, ({ spec }) => `${hasLocalData(spec)}`)
  for (const [waiting, awaited] of [[holders, []], [clients, [...first, ...holders]]] as const) {
    const deadlineMs = performance.now() + HEAD_START_MS
    for (const service of waiting.length > 0 ? awaited : []) {
      await waitUntilRunning(session, service, deadlineMs - performance.now()).catch(unlessConflict)
    }
    for (const service of waiting) await start(service)
  }
  for (const service of services) await waitUntilRunning(session, service)
}

/** The last wait for the service reports it. */
function unlessConflict(error: unknown): void {
  if (!(error instanceof ConflictError)) throw error
}

export async function retry({ client, report }: Session, member: Member): Promise<void> {
  const { Name: name } = member.spec
  if (!hasExhaustedSlots(member, await client.serviceTasks(name))) return
  report(`Starting the failed slots of ${name} again`)
  await client.updateService(name, { retry: true })
}

/** As many tasks must run, or have completed here, as ran in Swarm. */
export async function waitUntilRunning({ client, lastingMs, report }: Session, member: Member,
  timeoutMs = START_MS_MAX): Promise<void> {
  const { record, spec: { Name: name } } = member
  const hint = `see \`tapmesh service ps --no-trunc ${name}\` and \`tapmesh service logs ${name}\``
  let failingSinceMs: number | undefined
  let quietUntilMs = performance.now() + QUIET_MS
  const seenMs = new Map<string, number>()
  /** A service that gives up after some failures counts once its task has lasted, so that this run reports them. */
  const hasLasted = ({ spec }: ServiceView, { id, state }: ServiceTaskView): boolean => {
    if (spec.task.restart.maxAttempts === null || state === 'complete') return true
    if (!seenMs.has(id)) seenMs.set(id, performance.now())
    return performance.now() - seenMs.get(id)! >= lastingMs
  }
  await waitFor(async () => {
    const [service, tasks] = [await client.service(name), await client.serviceTasks(name)]
    const { failedTask, failure, overall, waiting } = progressOf(service, tasks, new Set(), service.generation)
    const count = lastTasks(tasks).filter(task => isUp(task) && hasLasted(service, task)).length
    // A node that has left, or a user who has scaled the service, lowers the number.
    if (count >= Math.min(record.running, service.wanted - tasks.filter(isFromSwarm).length)) return undefined
    const isFailing = failure !== null && lastTasks(tasks).some(({ state }) => state === 'pending')
    if (isFailing && failingSinceMs === undefined) report(`Waiting for ${name}, which fails: ${failure}`)
    if (isFailing) failingSinceMs ??= performance.now()
    const isOver = hasExhaustedSlots(member, tasks) || failedTask?.state === 'rejected'
      || performance.now() - (failingSinceMs ?? Infinity) > FAILING_MS_MAX
    if (failure !== null && isOver)
      throw new ConflictError(`service ${name} does not run in tapmesh: ${failure}; ${hint}`)
    if (!isFailing && performance.now() > quietUntilMs) {
      report(`Waiting for ${name}: ${waiting || lastTasks(tasks).find(({ error }) => error !== '')?.error || overall}`)
      quietUntilMs = Infinity
    }
    return `service ${name} (${waiting || hint}) runs only ${overall}`
  }, timeoutMs)
}

const isFromSwarm = ({ id, state }: ServiceTaskView): boolean => id === '' && state === 'complete'

function isUp(task: ServiceTaskView): boolean {
  if (task.state === 'complete') return !isFailed(task) && !isFromSwarm(task)
  return task.state === 'running' && task.desired === 'running' && !task.isAway
}

/** A slot starts elsewhere only if its node has failed meanwhile, or cannot take it. */
export async function reportMovedSlots({ client, report }: Session, service: PlannedService,
  hosts: readonly PairedHost[]): Promise<void> {
  const { origins = {} } = creationOf(service, hosts)
  for (const { name, node, slot, state } of lastTasks(await client.serviceTasks(service.spec.Name))) {
    const before = hosts.find(host => host.node.id === origins[slot]?.node)?.node
    if (state !== 'running' || before === undefined || before.id === node?.id) continue
    if (service.record.idle?.includes(slot) && !hasLocalData(service.spec)) continue
    report(`Warning: ${name} ran on ${before.name} in Swarm, and runs on ${node?.name} in tapmesh`)
  }
}
