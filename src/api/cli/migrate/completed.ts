// Keeps completed tasks from running again. tapmesh can create a slot that has completed, and Swarm keeps one if its
// service stays as it is. Otherwise a service starts without those slots: with fewer replicas, or if it is global, with
// constraints against their nodes.
import { plural } from '../../../base/text.ts'
import type { ServiceView } from '../../client.ts'
import { isFailed } from '../service/progress.ts'
import type { SwarmSpec } from './engine.ts'
import type { Member } from './member.ts'
import { hasTemplate } from './outdated.ts'
import { takesJobs } from './plan/hosts.ts'
import { completedSlots, type MigrationRecord } from './record.ts'
import { type Session, type Swarm, usesSlot } from './swarm.ts'

const completedIn = (
  { completed = [], completedInTapmesh = [] }: MigrationRecord,
): string[] => [...completed, ...completedInTapmesh]

/** The record of what is left to run. It has no completed slot. */
export function withoutCompleted({ Mode }: SwarmSpec, record: MigrationRecord): MigrationRecord {
  const slots = completedIn(record)
  const running = Math.max(0, record.running - (record.completedInTapmesh?.length ?? 0))
  const rest = { ...record, running, completed: [], completedInTapmesh: [] }
  if (Mode.Replicated) {
    const left = record.nodes.map((_, n) => String(n + 1)).filter(slot => !slots.includes(slot))
    return { ...rest, nodes: left.map(slot => record.nodes[Number(slot) - 1]!),
      idle: left.flatMap((slot, n) => (record.idle?.includes(slot) ? String(n + 1) : [])) }
  }
  const added = slots.map(id => `node.id!=${id}`).filter(text => !record.constraints.includes(text))
  return { ...rest, nodes: record.nodes.filter(id => !slots.includes(id ?? '')),
    constraints: [...record.constraints, ...added] }
}

/** What a rollback starts. */
export function forSwarm(member: Member, swarm: Swarm): Member {
  const { record, spec } = member
  if (spec.Mode.Replicated) {
    const left = withoutCompleted(spec, record)
    return { ...member, record: usesSlot(spec, swarm) ? left : withIdleLast(left) }
  }
  // Swarm keeps the last task of each node. With this condition, it would not replace one that the migration has stopped.
  if (spec.TaskTemplate.RestartPolicy?.Condition === 'none' && withoutCompleted(spec, record).nodes.length > 0) {
    const TaskTemplate = { ...spec.TaskTemplate, ForceUpdate: (spec.TaskTemplate.ForceUpdate ?? 0) + 1 }
    return { ...member, spec: { ...spec, TaskTemplate }, record: withoutCompleted(spec, record) }
  }
  const kept = record.ports.length > 0 ? []
    : completedSlots({ ...member.swarm, Spec: spec }, swarm.tasks.filter(task => hasTemplate(task.Spec, spec)))
  const completed = record.completed?.filter(slot => !kept.includes(slot))
  return { ...member, record: withoutCompleted(spec, { ...record, completed }) }
}

/** A slot that had no task may have lacked only the port or the resources that a later one needs. */
function withIdleLast(record: MigrationRecord): MigrationRecord {
  const { idle = [], running = [] } = Object.groupBy(record.nodes,
    (_, n) => record.idle?.includes(String(n + 1)) ? 'idle' : 'running')
  return { ...record, nodes: [...running, ...idle], idle: idle.map((_, n) => String(running.length + n + 1)) }
}

/** Whether a slot would get the number of a completed one. */
export function isRenumbered(spec: SwarmSpec, record: MigrationRecord): boolean {
  const replicas = withoutCompleted(spec, record).nodes.length
  return spec.Mode.Replicated !== undefined && completedIn(record).some(slot => Number(slot) <= replicas)
}

/** For the plan. @param program the CLI of the system in which the service starts */
export function completedNotes(spec: SwarmSpec, record: MigrationRecord, program: 'docker' | 'tapmesh'): string[] {
  const count = completedIn(record).length
  if (count === 0) return []
  const replicas = record.nodes.length
  const [effect, undo] = spec.Mode.Global ? ['constraints against their nodes', 'removing the constraints']
    : [`${replicas - count} of ${plural(replicas, 'replica')}`, `\`${program} service scale ${spec.Name}=${replicas}\``]
  return [
    `service ${spec.Name}: completed tasks do not run again, so it gets ${effect}; ${undo} runs them, and so does `
    + 'the next deploy of a stack file with this service',
  ]
}

/** The slots of the record whose tasks have completed in the tapmesh service that the migration created. */
export async function completedSince({ client, nodes }: Session, record: MigrationRecord,
  service: ServiceView): Promise<string[]> {
  const { condition, maxAttempts } = service.spec.task.restart
  if (condition === 'any' && maxAttempts === null) return []
  const tasks = await client.serviceTasks(service.name)
  const done = [...Map.groupBy(tasks, ({ slot }) => slot)]
    .filter(([, [newest]]) => newest!.id !== '' && newest!.state === 'complete' && !isFailed(newest!)).map(([slot]) =>
      slot
    )
  if (done.length === 0) return []
  const isNew = (slot: string): boolean => record.completed?.includes(slot) !== true
  if (service.spec.mode === 'replicated') {
    const all = record.nodes.map((_, n) => String(n + 1))
    // Below a certain feature level, the service has only the slots that had not completed.
    const hasAll = tasks.some(({ id, state }) => id === '' && state === 'complete') || service.wanted >= all.length
    return (hasAll ? all : all.filter(isNew)).filter((_, n) => done.includes(String(service.slots?.[n] ?? n + 1)))
      .filter(isNew)
  }
  // Only a node's own engine knows its ID in the Swarm.
  const hosts = (await client.nodes()).filter(node => done.includes(node.id) && takesJobs(node))
  const reports = await nodes.run('inspect',
    new Map(hosts.map(node => [node, { images: [], ports: [], isBrief: true }])))
  return [...reports.values()].map(({ swarmId }) => swarmId).filter(id => id !== '' && isNew(id)).sort()
}
