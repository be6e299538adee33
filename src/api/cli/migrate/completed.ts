// Keeps completed tasks from running again. Neither system can create a slot that has completed, so a service starts
// without those slots: with fewer replicas, or if it is global, with constraints against those nodes.
import { plural } from '../../../base/text.ts'
import type { ServiceView } from '../../client.ts'
import { isFailed } from '../service/progress.ts'
import type { SwarmSpec } from './engine.ts'
import { takesJobs } from './plan/hosts.ts'
import type { MigrationRecord } from './record.ts'
import type { Session } from './swarm.ts'

const completedIn = (
  { completed = [], completedInTapmesh = [] }: MigrationRecord,
): string[] => [...completed, ...completedInTapmesh]

/** The record of what is left to run. */
export function withoutCompleted({ Mode }: SwarmSpec, record: MigrationRecord): MigrationRecord {
  const slots = completedIn(record)
  const running = Math.max(0, record.running - (record.completedInTapmesh?.length ?? 0))
  if (Mode.Replicated) {
    return { ...record, running, nodes: record.nodes.filter((_, n) => !slots.includes(String(n + 1))) }
  }
  const added = slots.map(id => `node.id!=${id}`).filter(text => !record.constraints.includes(text))
  return { ...record, running, nodes: record.nodes.filter(id => !slots.includes(id ?? '')),
    constraints: [...record.constraints, ...added] }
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
  if (service.spec.task.restart.condition === 'any') return []
  const done = [...Map.groupBy(await client.serviceTasks(service.name), ({ slot }) => slot)]
    .filter(([, [newest]]) => newest!.state === 'complete' && !isFailed(newest!)).map(([slot]) => slot)
  if (done.length === 0) return []
  const isNew = (slot: string): boolean => record.completed?.includes(slot) !== true
  if (service.spec.mode === 'replicated') {
    const moved = record.nodes.map((_, n) => String(n + 1)).filter(isNew)
    return moved.filter((_, n) => done.includes(String(service.slots?.[n] ?? n + 1)))
  }
  // Only a node's own engine knows its ID in the Swarm.
  const hosts = (await client.nodes()).filter(node => done.includes(node.id) && takesJobs(node))
  const reports = await nodes.run('inspect', new Map(hosts.map(node => [node, { volumes: [], images: [], ports: [] }])))
  return [...reports.values()].map(({ swarmId }) => swarmId).filter(id => id !== '' && isNew(id)).sort()
}
