// Stops services in Swarm.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import { GRACE_MS_MAX } from '../../limits.ts'
import { graceMsOf, hasEnded, hasLocalData, isWanted, type SwarmService, tasksOf } from './engine.ts'
import { entryOf, type Member } from './member.ts'
import { firstRecord, type MigrationRecord, stoppedSpec, updateSwarmService } from './record.ts'
import type { Session, Swarm } from './swarm.ts'
import { REACTION_MS_MAX, waitFor } from './wait.ts'

/**
 * The user may have confirmed the plan long after it was made, so a whole group is checked before any of it stops.
 * @param planned the Swarm when the plan was made @throws ConflictError if the plan no longer holds
 */
export async function checkUnchanged(session: Session, members: readonly Member[], planned: Swarm): Promise<void> {
  for (const member of members.filter(({ isFresh }) => isFresh)) {
    await recordNow(session, member, await session.engine.json(`/services/${member.swarm.ID}`), planned)
  }
}

/** @returns them with the nodes that their slots had last */
export async function stopAll<T extends Member>(session: Session, members: readonly T[], planned: Swarm): Promise<T[]> {
  const { engine, journal, report } = session
  const fresh = members.filter(({ isFresh }) => isFresh)
  if (fresh.length === 0) return [...members]
  await journal.write(fresh.map(entryOf).map(([name, entry]) => [name, { ...entry, isStopping: true }]))
  const records = new Map<T, MigrationRecord>()
  // Clients stop first, so that none fails and starts on another node because its database is gone.
  for (const member of fresh.toSorted((a, b) => Number(hasLocalData(a.spec)) - Number(hasLocalData(b.spec)))) {
    if (member.record.isUntouched === true) continue
    report(`Stopping ${member.spec.Name} in Swarm`)
    await updateSwarmService(engine, member.swarm.ID, async now => {
      records.set(member, await recordNow(session, member, now, planned))
      return stoppedSpec(now.Spec, records.get(member)!)
    })
  }
  return members.map(member => ({ ...member, record: records.get(member) ?? member.record }))
}

/** @throws ConflictError if the plan no longer holds */
async function recordNow({ engine }: Session, { record, spec, swarm }: Member, now: SwarmService,
  planned: Swarm): Promise<MigrationRecord> {
  const tasks = await tasksOf(engine, [swarm.ID])
  // One that has used up its attempts since the plan was made is stopped as planned.
  const { isUntouched, ...current } = firstRecord(record.id, now, tasks)
  // A task that has visited another node has changed a volume that may be copied already.
  const hasMoved = !isDeepStrictEqual(current.nodes, record.nodes)
    || tasks.some(({ ID, NodeID }) =>
      NodeID !== undefined && !record.nodes.includes(NodeID) && !planned.tasks.some(task => task.ID === ID)
    )
  if (!isDeepStrictEqual(now.Spec, swarm.Spec) || (hasLocalData(spec) && hasMoved)) {
    throw new ConflictError(`Swarm service "${spec.Name}" has changed or moved since the plan was made`)
  }
  if (!isDeepStrictEqual(current.completed, record.completed)
    || (record.isUntouched === true && isUntouched !== true)) {
    throw new ConflictError(`a task of Swarm service "${spec.Name}" has completed or started since the plan was made`)
  }
  return current
}

export async function waitUntilStopped({ engine }: Session, members: readonly Member[],
  { nodes }: Swarm): Promise<void> {
  const ids = members.map(({ swarm }) => swarm.ID)
  const graceMs = Math.max(...members.map(({ spec }) => graceMsOf(spec)))
  await waitFor(async () => {
    // A task without a node has no container, and gets none once Swarm has withdrawn it.
    const task = (await tasksOf(engine, ids)).find(one => !hasEnded(one) && (Boolean(one.NodeID) || isWanted(one)))
    const node = nodes.find(({ ID }) => ID === task?.NodeID)?.Description.Hostname ?? task?.NodeID ?? 'no node'
    return task && `Swarm has not stopped the task of ${members[ids.indexOf(task.ServiceID)]!.spec.Name} on ${node}`
  }, Math.min(graceMs, GRACE_MS_MAX) + REACTION_MS_MAX)
}
