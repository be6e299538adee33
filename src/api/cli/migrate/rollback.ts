// Carries out the plan of a rollback.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import { forSwarm } from './completed.ts'
import { hasLocalData } from './engine.ts'
import { advance, inPhase, type Member } from './member.ts'
import { mayRunInTapmesh, type Rollback, withCompleted } from './plan/rollback.ts'
import { ingressPortsOf } from './plan/services.ts'
import { isStopped, stoppedSpec, updateSwarmService } from './record.ts'
import { restoreAll } from './restore-all.ts'
import { waitUntilStopped } from './stop.ts'
import type { Session } from './swarm.ts'
import { REACTION_MS_MAX } from './wait.ts'

/**
 * No service starts in Swarm before every node has confirmed that it runs no task of any of them.
 * @returns what is wrong with those that do not run as they did
 */
export async function rollBack(session: Session, plan: Rollback): Promise<string[]> {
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
  await journal.write(members.filter(member => !changed.includes(member)).map(({ spec }) => [spec.Name, null]),
    changed.length > 0 ? active : [])

  // The service at which a run was interrupted may have a task that must not get a node.
  const isBegun = ({ record, swarm: { Spec } }: Member): number =>
    record.phase === 'restoring' ? 1 + Number(!isStopped(Spec)) : 0
  const left = changed.toSorted((a, b) =>
    isBegun(b) - isBegun(a) || Number(hasLocalData(b.spec)) - Number(hasLocalData(a.spec))
  )
    .map(member => forSwarm(inPhase(member, 'restoring'), swarm))
  return restoreAll(session, left, plan)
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
