// Carries out the plan of a rollback.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import { forSwarm } from './completed.ts'
import { hasLocalData, isRunning, tasksOf } from './engine.ts'
import { advance, inPhase, type Member } from './member.ts'
import { mayRunInTapmesh, type Rollback, withCompleted } from './plan/rollback.ts'
import { ingressPortsOf } from './plan/services.ts'
import { completedSlots, currentTasks, isStopped, originalSpec, stoppedSpec, updateSwarmService } from './record.ts'
import { Gate, restore } from './restore.ts'
import { waitUntilStopped } from './stop.ts'
import type { Session, Swarm } from './swarm.ts'
import { REACTION_MS_MAX, START_MS_MAX, waitFor } from './wait.ts'

/** No service starts in Swarm before every node has confirmed that it runs no task of any of them. */
export async function rollBack(session: Session, plan: Rollback): Promise<void> {
  const { engine, journal, report } = session
  const { active, members, swarm } = plan
  await removeFromTapmesh(session, plan)
  const changed = members.filter(({ record }) => record.isUntouched !== true)
  const stopped = changed.filter(({ record }) => record.phase !== 'restoring')
  for (const { record, spec, swarm: { ID } } of stopped.filter(({ isRestarted }) => isRestarted)) {
    // Swarm has placed its slots without regard to their data.
    report(`Stopping ${spec.Name} in Swarm`)
    await updateSwarmService(engine, ID, () => stoppedSpec(spec, record))
  }
  if (stopped.length > 0) await waitUntilStopped(session, stopped, swarm)
  await advance(session, changed, 'restoring', false)
  await journal.write(members.filter(member => !changed.includes(member)).map(({ spec }) => [spec.Name, null]), active)

  const gate = new Gate(engine, active)
  // The service at which a run was interrupted may have a task that must not get a node.
  const isBegun = ({ record, swarm: { Spec } }: Member): number =>
    record.phase === 'restoring' ? 1 + Number(!isStopped(Spec)) : 0
  const left = changed.toSorted((a, b) =>
    isBegun(b) - isBegun(a) || Number(hasLocalData(b.spec)) - Number(hasLocalData(a.spec))
  )
    .map(member => forSwarm(inPhase(member, 'restoring'), swarm))
  for (const member of left) {
    report(`Starting ${member.spec.Name} in Swarm`)
    await restore(session, member, swarm, gate)
    await journal.write([[member.spec.Name, null]])
  }
  await gate.open()
  await journal.write([], [])
  for (const member of left) await waitUntilRunning(session, member, active)
  for (const member of left.filter(({ spec }) => spec.Mode.Replicated)) await reportMovedSlots(session, member, swarm)
  report(`Running in Swarm: ${members.map(({ spec }) => spec.Name).join(', ')}`)
}

async function removeFromTapmesh(session: Session, { members, nodes, removed }: Rollback): Promise<void> {
  const { client, report } = session
  const started = members.filter(mayRunInTapmesh)
  if (started.length === 0) return
  for (const member of started) {
    // The user may have confirmed the plan long after it was made.
    if (isDeepStrictEqual((await withCompleted(session, member, removed)).record, member.record)) continue
    throw new ConflictError(`a task of service "${member.spec.Name}" has completed or started since the plan was made`)
  }
  await advance(session, started, 'returning', false)
  for (const { name } of removed) {
    report(`Removing ${name} from tapmesh`)
    await client.removeService(name)
  }
  report('Waiting for the tasks in tapmesh to exit')
  const request = {
    services: started.map(({ spec }) => spec.Name),
    ports: started.filter(({ swarm: { Spec } }) => !Spec.EndpointSpec?.Ports?.length)
      .flatMap(({ record }) => ingressPortsOf(record)),
    timeoutMs: Math.max(0, ...removed.map(({ spec }) => spec.task.stopGraceMs ?? 0)) + REACTION_MS_MAX,
  }
  await session.nodes.run('release', new Map(nodes.map(node => [node, request])))
}

async function waitUntilRunning({ engine }: Session, { record, spec, swarm: service }: Member,
  active: readonly string[]): Promise<void> {
  const restored = { ...service, Spec: originalSpec(spec, record) }
  const wanted = Math.min(record.running,
    spec.Mode.Global ? record.nodes.filter(id => active.includes(id!)).length : Infinity)
  await waitFor(async () => {
    const tasks = (await tasksOf(engine, [service.ID])).filter(({ DesiredState }) => DesiredState !== 'remove')
    // A short task may complete between two polls. A global service keeps the history of its earlier ones.
    const done = completedSlots(restored, tasks).filter(slot => spec.Mode.Replicated || record.nodes.includes(slot))
    const count = tasks.filter(isRunning).length + done.length
    return count >= wanted ? undefined
      : `service ${spec.Name} (see \`docker service ps ${spec.Name}\`) runs only ${count} of ${wanted} tasks`
  }, START_MS_MAX)
}

/** Swarm starts a task that has failed on any node. */
async function reportMovedSlots({ engine, report }: Session, { record, spec, swarm: service }: Member,
  { nodes }: Swarm): Promise<void> {
  const nameOf = (id: unknown): string | undefined => nodes.find(({ ID }) => ID === id)?.Description.Hostname
  for (const task of currentTasks({ ...service, Spec: originalSpec(spec, record) },
    await tasksOf(engine, [service.ID]))) {
    const before = nameOf(record.nodes[task.Slot! - 1])
    if (!isRunning(task) || before === undefined || before === nameOf(task.NodeID)) continue
    report(
      `Warning: Swarm runs ${spec.Name}.${task.Slot} on ${nameOf(task.NodeID)}, and ${
        hasLocalData(spec) ? 'ITS DATA IS' : 'it ran'
      } on ${before}`,
    )
  }
}
