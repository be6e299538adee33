// Reads the slots of all services from Swarm and from tapmesh, once they have settled. A system only reports which task a
// slot has; the task itself reports its node, version and data.
import { isDeepStrictEqual } from 'node:util'
import { askJson } from '../../src/api/http-client.ts'
import type { Lab } from '../harness/lab.ts'
import { SWARM_SOCKET } from '../harness/swarm.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import type { Evidence, TaskEvent } from './evidence.ts'

type Template = {
  ContainerSpec: { Env: string[]; Mounts: { Type: string; Source: string }[] }
  Placement?: { Constraints?: string[] }
  RestartPolicy: { Condition: string }
  ForceUpdate: number
}
export type Port = { PublishedPort?: number; PublishMode: string }
export type Spec = {
  Name: string
  Mode: { Replicated?: { Replicas: number }; Global?: object; ReplicatedJob?: { TotalCompletions: number } }
  TaskTemplate: Template
  EndpointSpec?: { Ports?: Port[] }
}
export type SwarmService = {
  ID: string
  Spec: Spec
  PreviousSpec?: Spec
  Endpoint: { Ports?: Port[] }
  UpdateStatus?: { State: string }
}
export type SwarmNode = { ID: string; Spec: { Availability: string }; Description: { Hostname: string } }
export type DockerVolume = { Name: string; Mountpoint: string; Options: { device?: string } | null }
type SwarmTask = {
  ID: string
  ServiceID: string
  NodeID?: string
  Slot?: number
  CreatedAt: string
  DesiredState: string
  Spec: Template
  Status: { State: string; Err?: string; ContainerStatus?: { ContainerID: string } }
}

export type Slot = Readonly<{
  /** Its number, or the node's name for a global service. */
  key: string
  /** idle: it is pending, or has a version that exits. */
  state: 'running' | 'complete' | 'idle'
  /** The following are those of a running task. */
  start?: TaskEvent
  container?: string
  /** Whether it differs from the specification of its service. */
  isOutdated?: boolean
}>
export type SwarmState = SwarmService & Readonly<{ slots: Slot[] }>

export function askEngine<T>(lab: Lab, node: string, path: string): Promise<T> {
  return askJson(lab.path(node, SWARM_SOCKET), { method: 'GET', path, timeoutMs: DEADLINE_MS }) as Promise<T>
}

export const isJob = ({ Mode }: Spec): boolean => (Mode.Replicated ?? Mode.Global) === undefined
const isBroken = (environment: readonly string[]): boolean => environment.includes('BROKEN=1')
const byKey = (a: Slot, b: Slot): number => a.key.localeCompare(b.key, 'en', { numeric: true })
/** A global task that waits for its host-mode port stays pending after Swarm has withdrawn it. */
const WITHOUT_PROCESS = ['pending', 'complete', 'shutdown', 'failed', 'rejected']
/** Swarm waits a minute for such a task to stop, before it starts the next. */
const SETTLE_MS_MAX = 60_000 + DEADLINE_MS

class Unsettled extends Error {}

/** Polls until `look` throws no Unsettled. */
async function untilSettled<T>(system: string, look: () => Promise<T>): Promise<T> {
  let reason = ''
  return until(`${system} settles`, () =>
    look().catch((error: unknown) => {
      if (!(error instanceof Unsettled)) throw error
      reason = error.message
      return null
    }), SETTLE_MS_MAX).catch((error: Error) => {
      throw new Error(`${error.message}: ${reason}`, { cause: error })
    })
}

/** @returns the start of a task that keeps running */
function startOf(events: readonly TaskEvent[], name: string, id: string, environment: readonly string[]): TaskEvent {
  const last = events.findLast(({ task }) => task === id)
  if (last?.kind === 'start' && !environment.includes('ONCE=1')) return last
  throw new Unsettled(`task ${id} of ${name} is shown as running, and has reported ${last?.kind ?? 'nothing'}`)
}

export function settledSwarm(lab: Lab, evidence: Evidence): Promise<Map<string, SwarmState>> {
  return untilSettled('Swarm', async () => {
    const services = await askEngine<SwarmService[]>(lab, 'node1', '/services')
    const nodes = await askEngine<SwarmNode[]>(lab, 'node1', '/nodes')
    const tasks = await askEngine<SwarmTask[]>(lab, 'node1', '/tasks')
    const events = evidence.events()
    const active = nodes.filter(({ Spec }) => Spec.Availability === 'active')
    for (const { DesiredState, ID, NodeID, ServiceID, Status } of tasks) {
      const isUnwanted = ['shutdown', 'remove'].includes(DesiredState) || !active.some(node => node.ID === NodeID)
        || !services.some(service => service.ID === ServiceID)
      if (NodeID && isUnwanted && !WITHOUT_PROCESS.includes(Status.State))
        throw new Unsettled(`task ${ID} has not stopped`)
    }
    const states = services.map(service => {
      const own = tasks.filter(task => task.ServiceID === service.ID && task.DesiredState !== 'remove')
        .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt))
      return { ...service, slots: swarmSlots(service, own, nodes, events) }
    })
    // Swarm may have started a rollback between the requests.
    if (!isDeepStrictEqual(services, await askEngine(lab, 'node1', '/services')))
      throw new Unsettled('a service changes')
    return new Map(states.map(state => [state.Spec.Name, state]))
  })
}

/** A slot that a scale-down has removed keeps its older tasks. @param tasks newest first */
function currentTasks({ TaskTemplate }: Spec, replicas: number, tasks: readonly SwarmTask[]): SwarmTask[] {
  const newest = [...Map.groupBy(tasks, ({ Slot }) => Slot).values()].map(([task]) => task!)
  const { wanted = [], ended = [] } = Object.groupBy(newest,
    task => task.DesiredState === 'shutdown' ? 'ended' : 'wanted')
  const final = ended.filter(({ Spec, Status }) =>
    Status.State === 'complete' || (isBroken(Spec.ContainerSpec.Env) && isBroken(TaskTemplate.ContainerSpec.Env))
  )
  return [...wanted, ...final.slice(0, Math.max(0, replicas - wanted.length))]
}

/** @param tasks newest first */
function swarmSlots({ Spec, UpdateStatus }: SwarmService, tasks: readonly SwarmTask[], nodes: readonly SwarmNode[],
  events: readonly TaskEvent[]): Slot[] {
  const { Mode, Name, TaskTemplate } = Spec
  const update = UpdateStatus?.State ?? ''
  if (['updating', 'rollback_started'].includes(update)) throw new Unsettled(`${Name} is ${update}`)
  const replicas = Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.TotalCompletions
  const active = nodes.filter(node => node.Spec.Availability === 'active')
  const eligible = active.filter(({ ID }) => !TaskTemplate.Placement?.Constraints?.includes(`node.id!=${ID}`))
  const groups = replicas === undefined
    ? eligible.map(({ Description, ID }) => [Description.Hostname, tasks.find(({ NodeID }) => NodeID === ID)] as const)
    : currentTasks(Spec, replicas, tasks).map(task => [String(task.Slot ?? 0), task] as const)
  if (groups.length !== (replicas ?? eligible.length)) throw new Unsettled(`${Name} has ${groups.length} slots`)
  const hasFilledNodes = Spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host') === true
    && tasks.filter(({ Status }) => Status.State === 'running').length === active.length

  return groups.map(([key, task]): Slot => {
    if (task === undefined) throw new Unsettled(`${Name}.${key} has no task`)
    const { ID, Spec: { ContainerSpec, ForceUpdate }, Status: { ContainerStatus, State } } = task
    const isOutdated = !isDeepStrictEqual([ContainerSpec, ForceUpdate], [TaskTemplate.ContainerSpec,
      TaskTemplate.ForceUpdate])
    if (isOutdated && !update.endsWith('paused')) throw new Unsettled(`the update of ${Name}.${key} has not started`)
    if (isBroken(ContainerSpec.Env) || (State === 'pending' && hasFilledNodes)) return { key, state: 'idle' }
    if (State === 'complete' && TaskTemplate.RestartPolicy.Condition !== 'any') return { key, state: 'complete' }
    if (State !== 'running') throw new Unsettled(`${Name}.${key} is ${State}: ${task.Status.Err ?? 'no error'}`)
    return { key, state: 'running', start: startOf(events, Name, ID, ContainerSpec.Env), isOutdated,
      container: ContainerStatus!.ContainerID }
  }).sort(byKey)
}

/** @param expected the slots in Swarm, which show whether one may stay pending */
export function settledTapmesh(lab: Lab, evidence: Evidence,
  expected: ReadonlyMap<string, SwarmState>): Promise<Map<string, Slot[]>> {
  const client = lab.client('node1')
  const slotsOf = async (name: string): Promise<Slot[]> => {
    const { Spec: { Mode, TaskTemplate: { ContainerSpec: { Env } } }, slots: before } = expected.get(name)!
    const tasks = await client.serviceTasks(name)
    const events = evidence.events()
    const slots = [...Map.groupBy(tasks, ({ slot }) => slot)].flatMap(([slot, [task]]): Slot[] => {
      const { container, error, id, node, state } = task!
      const key = Mode.Global ? node?.name ?? slot : slot
      if (isBroken(Env) || (state === 'pending' && before.some(one => one.state === 'idle')))
        return [{ key, state: 'idle' }]
      if (state === 'complete') return [{ key, state }]
      if (state !== 'running') throw new Unsettled(`${name}.${key} is ${state}: ${error}`)
      return [{ key, state, start: startOf(events, name, id, Env), container: container! }]
    })
    return slots.sort(byKey)
  }
  return untilSettled('tapmesh', async () => {
    const names = (await client.services()).map(({ name }) => name)
    return new Map(await Promise.all(names.map(async name => [name, await slotsOf(name)] as const)))
  })
}
