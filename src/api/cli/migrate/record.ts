// The progress of a migration, as a label of each Swarm service.
//
// The label changes in the same update as the service itself, so an interruption cannot separate the two. It also keeps
// what stopping the service erases: its replicas, its ports, and the node of each slot. The journal has a copy.
import { z } from 'zod'
import { ConflictError } from '../../../base/errors.ts'
import { parseJson } from '../../../base/parse-json.ts'
import { compareText } from '../../../base/text.ts'
import { migrationPhase } from '../../../cluster/services/migration-journal.ts'
import { type Engine, hasEnded, isRunning, isWanted, type SwarmPort, type SwarmService, type SwarmSpec, type SwarmTask,
  updateObject } from './engine.ts'
import { failingSlots } from './unsettled.ts'

/** On a Swarm service, its record. On a tapmesh volume, the ID of the migration that copied it. */
export const MIGRATION_LABEL = 'tapmesh.migration'
/** A global service cannot be scaled, but no node meets this constraint. */
const NO_NODE = 'node.id==moved-to-tapmesh'

const recordShape = z.object({
  /** New each time a service stops in Swarm, so a copy from an earlier stop never counts. */
  id: z.string(),
  phase: migrationPhase,
  /** The Swarm node of each slot, or null if it has never run. For a global service, those that run it. */
  nodes: z.array(z.string().nullable()),
  running: z.number(),
  /** The slots that had completed when it stopped: positions in `nodes`, from 1, or node IDs for a global service. */
  completed: z.array(z.string()).optional(),
  /** Those that had completed since then when a rollback started. */
  completedInTapmesh: z.array(z.string()).optional(),
  /** Those that neither ran nor had completed. */
  idle: z.array(z.string()).optional(),
  /** It had no task to stop and no port. It gets no label, because any update could run its completed tasks again. */
  isUntouched: z.literal(true).optional(),
  constraints: z.array(z.string()),
  /** Its specification had no `Placement`. */
  lacksPlacement: z.literal(true).optional(),
  /** With the numbers that Swarm has chosen. */
  ports: z.array(z.custom<SwarmPort>()),
  /** As specified, if Swarm has chosen a number. */
  wantedPorts: z.array(z.custom<SwarmPort>()).optional(),
})
export type MigrationRecord = z.output<typeof recordShape>

/** @throws ConflictError if the label is damaged */
export function recordOf({ Labels, Name }: SwarmSpec): MigrationRecord | null {
  const text = Labels?.[MIGRATION_LABEL]
  if (text === undefined) return null
  const record = parseJson(text, recordShape)
  if (record !== null) return record
  throw new ConflictError(`Swarm service "${Name}" has an invalid label ${MIGRATION_LABEL}; restore its value from `
    + `PreviousSpec in \`docker service inspect ${Name}\`, or remove it if the service runs in Swarm`)
}

/** For each slot, or each node of a global service, the task that has its data. By slot number. */
export function currentTasks({ ID, Spec }: SwarmService, all: readonly SwarmTask[]): SwarmTask[] {
  const tasks = all.filter(({ DesiredState, ServiceID }) => ServiceID === ID && DesiredState !== 'remove')
  const rank = (task: SwarmTask): number =>
    Number(isRunning(task)) + Number(Boolean(task.Status.ContainerStatus?.ContainerID) && task.Status.State !== 'ready')
  const slots = [...Map.groupBy(tasks, ({ NodeID, Slot }) => Slot ?? NodeID).values()]
  const lastOf = (own: readonly SwarmTask[]): string => own.map(({ CreatedAt }) => CreatedAt).sort().at(-1)!
  // A slot that was scaled away keeps its earlier tasks.
  const present = Spec.Mode.Replicated === undefined ? slots.filter(own => own.some(isWanted))
    : slots.sort((a, b) => Number(b.some(isWanted)) - Number(a.some(isWanted)) || compareText(lastOf(b), lastOf(a)))
      .slice(0, Spec.Mode.Replicated.Replicas)
  return present
    .map(own => own.toSorted((a, b) => rank(b) - rank(a) || compareText(b.CreatedAt, a.CreatedAt))[0]!)
    .map(task => (rank(task) > 0 || Spec.Mode.Global ? task : { ...task, NodeID: undefined }))
    .sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0) || compareText(a.NodeID ?? '', b.NodeID ?? ''))
}

/** With the condition "any", Swarm withdraws a task without a successor once the slot has used up its attempts. */
function isFinal(task: SwarmTask): boolean {
  const { Condition = 'any', MaxAttempts } = task.Spec.RestartPolicy ?? {}
  return Condition !== 'any' || (Boolean(MaxAttempts) && !isWanted(task))
}

/** The slots whose last task has completed and is not restarted. They are named as in a record. */
export function completedSlots(service: SwarmService, all: readonly SwarmTask[]): string[] {
  const tasks = all.filter(({ DesiredState, ServiceID }) => ServiceID === service.ID && DesiredState !== 'remove')
  const done = [...Map.groupBy(tasks, ({ NodeID, Slot }) => Slot ?? NodeID).values()]
    .filter(own => !own.some(isRunning))
    .map(own => own.toSorted((a, b) => compareText(b.CreatedAt, a.CreatedAt))[0]!)
    .filter(task => task.Status.State === 'complete' && isFinal(task))
  const { Replicated } = service.Spec.Mode
  if (Replicated === undefined) return done.flatMap(({ NodeID }) => NodeID ?? []).sort()
  return currentTasks(service, all)
    .flatMap(({ Slot }, n) => (done.some(task => task.Slot === Slot) ? [String(n + 1)] : []))
}

/** The record that a service gets when it stops. */
export function firstRecord(id: string, service: SwarmService, all: readonly SwarmTask[]): MigrationRecord {
  const { Endpoint, Spec } = service
  const tasks = currentTasks(service, all)
  const ports = Spec.EndpointSpec?.Ports ?? []
  const chosen = (Endpoint?.Ports ?? []).filter(({ PublishedPort }) =>
    !ports.some(one => one.PublishedPort === PublishedPort)
  )
  const withNumber = (port: SwarmPort): SwarmPort => {
    const at = chosen.findIndex(one =>
      one.TargetPort === port.TargetPort && one.Protocol === port.Protocol
      && one.PublishMode === port.PublishMode && Boolean(one.PublishedPort)
    )
    return port.PublishedPort || at < 0 ? port : { ...port, PublishedPort: chosen.splice(at, 1)[0]!.PublishedPort }
  }
  const numbered = ports.map(withNumber)
  const nodes = Array.from({ length: Spec.Mode.Replicated?.Replicas ?? tasks.length },
    (_, n) => tasks[n]?.NodeID ?? null)
  const completed = completedSlots(service, all)
  // A task that keeps failing also runs for a moment.
  const failing = failingSlots(service, all)
  const isUp = (task: SwarmTask): boolean => isRunning(task) && !failing.includes(task.Slot!)
  const idle = nodes.flatMap((node, n) =>
    tasks[n] !== undefined && isUp(tasks[n]) ? []
      : Spec.Mode.Global ? node ?? [] : String(n + 1)
  ).filter(slot => !completed.includes(slot))
  const isOver = all.every(task => task.ServiceID !== service.ID || (hasEnded(task) && !isWanted(task)))
    && (Spec.Mode.Global ? completed.length > 0 : tasks.length >= nodes.length)
  return {
    id,
    phase: 'stopped',
    nodes,
    running: tasks.filter(isUp).length,
    completed,
    ...idle.length > 0 && { idle },
    ...isOver && ports.length === 0 && { isUntouched: true },
    constraints: Spec.TaskTemplate.Placement?.Constraints ?? [],
    ...Spec.TaskTemplate.Placement === undefined && { lacksPlacement: true },
    ports: numbered,
    ...numbered.some((port, n) => port !== ports[n]) && { wantedPorts: ports },
  }
}

/** The slots whose task ran when the service stopped, named as in a record. */
export function runningSlotsOf({ record, spec }: Readonly<{ record: MigrationRecord; spec: SwarmSpec }>): string[] {
  const slots = record.nodes.flatMap((id, n) => id === null ? [] : spec.Mode.Global ? id : String(n + 1))
  return slots.filter(slot => !record.idle?.includes(slot) && !record.completed?.includes(slot))
}

export const hasAutomaticPorts = ({ wantedPorts }: MigrationRecord): boolean => wantedPorts !== undefined

export function withRecord(spec: SwarmSpec, record: MigrationRecord | null): SwarmSpec {
  const { [MIGRATION_LABEL]: _, ...others } = spec.Labels ?? {}
  return { ...spec, Labels: record === null ? others : { ...others, [MIGRATION_LABEL]: JSON.stringify(record) } }
}

type Placed = Readonly<{ replicas: number; constraints: string[]; ports: SwarmPort[] }>

/**
 * It adds no empty part. Swarm replaces the tasks if `EndpointSpec` appears, and its managers crash, also at each later
 * start, if a service loses a `Placement` that its tasks have.
 */
export function placed(spec: SwarmSpec, { constraints, ports, replicas }: Placed): SwarmSpec {
  const { EndpointSpec, Mode, TaskTemplate } = spec
  const { Placement } = TaskTemplate
  return {
    ...spec,
    Mode: Mode.Replicated ? { Replicated: { Replicas: replicas } } : Mode,
    ...(EndpointSpec !== undefined || ports.length > 0) && { EndpointSpec: { ...EndpointSpec, Ports: ports } },
    TaskTemplate: { ...TaskTemplate,
      ...(Placement !== undefined || constraints.length > 0)
        && { Placement: { ...Placement, Constraints: constraints } } },
  }
}

/** Without its ports too, because Swarm reserves them for a service that has no task. */
export function stoppedSpec(spec: SwarmSpec, record: MigrationRecord): SwarmSpec {
  const constraints = spec.Mode.Global ? [...record.constraints, NO_NODE] : record.constraints
  return withRecord(placed(spec, { replicas: 0, constraints, ports: [] }), record)
}

export function originalSpec(spec: SwarmSpec, record: MigrationRecord): SwarmSpec {
  const { Placement: _, ...unplaced } = spec.TaskTemplate
  const own = record.lacksPlacement === true ? { ...spec, TaskTemplate: unplaced } : spec
  return withRecord(
    placed(own, { ...record, replicas: record.nodes.length, ports: record.wantedPorts ?? record.ports }), null,
  )
}

export const isStopped = ({ Mode, TaskTemplate }: SwarmSpec): boolean =>
  Mode.Replicated?.Replicas === 0 || TaskTemplate.Placement?.Constraints?.includes(NO_NODE) === true

/** Whether a user may have run the service in Swarm since the migration stopped it. Its copies would be outdated. */
export function wasRestarted({ PreviousSpec, Spec }: SwarmService): boolean {
  const wasRecorded = PreviousSpec?.Labels?.[MIGRATION_LABEL] !== undefined
  return !isStopped(Spec) || (wasRecorded && !isStopped(PreviousSpec))
}

export const updateSwarmService = (engine: Engine, id: string,
  change: (service: SwarmService) => SwarmSpec | null | Promise<SwarmSpec | null>): Promise<void> =>
  updateObject<SwarmService>(engine, `/services/${id}`, change)
