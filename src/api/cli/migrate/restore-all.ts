// Starts the services of a rollback in Swarm, and watches them until they run.
//
// A task that fails at its start, as a client does before its database is up, gets a successor on any node. So a service
// whose slot has left its data is stopped, usually within its restart delay, and started again after the others. The same
// happens to one that has used up its attempts.
import { ConflictError } from '../../../base/errors.ts'
import { hasLocalData, isRunning, isWanted, type SwarmTask, tasksOf } from './engine.ts'
import { entryOf, type Member } from './member.ts'
import type { Rollback } from './plan/rollback.ts'
import { completedSlots, currentTasks, originalSpec, runningSlotsOf, stoppedSpec,
  updateSwarmService } from './record.ts'
import { Gate, restore } from './restore.ts'
import { waitUntilStopped } from './stop.ts'
import type { Session } from './swarm.ts'
import { START_MS_MAX, waitFor } from './wait.ts'

/** With the pauses between them, they give a database about two minutes. */
const ROUNDS_MAX = 20
/** For a service that has used up its attempts. */
const ATTEMPT_ROUNDS_MAX = 3

/** @param members in the order of their start @returns for each that does not run as it did, what is wrong */
export async function restoreAll(session: Session, members: readonly Member[], plan: Rollback): Promise<string[]> {
  const { engine, journal, lastingMs, report } = session
  const gate = new Gate(engine, plan.active)
  const started = new Set<Member>()
  let tasks: SwarmTask[] = []
  const stopStrays = async (round: number): Promise<void> => {
    tasks = started.size === 0 ? [] : await tasksOf(engine, [...started].map(({ swarm }) => swarm.ID))
    for (const member of [...started].filter(one => needsRepeat(one, tasks, plan, round))) {
      const { record, spec, swarm: { ID } } = member
      report(`Stopping ${spec.Name} in Swarm, because a task has failed; it starts again after the others`)
      started.delete(member)
      await journal.write([entryOf(member)], plan.active)
      await updateSwarmService(engine, ID, () => stoppedSpec(spec, record))
    }
  }
  for (let round = 1; started.size < members.length; round++) {
    for (const member of members.filter(one => !started.has(one))) {
      report(`Starting ${member.spec.Name} in Swarm`)
      if (round > 1) await waitUntilStopped(session, [member], plan.swarm)
      await restore(session, member, plan.swarm, gate)
      started.add(member)
      await journal.write([[member.spec.Name, null]], started.size < members.length ? plan.active : [])
      await stopStrays(round)
    }
    const waitMs = members.some(mayNeedRepeat) ? lastingMs : 0
    let sinceMs = performance.now()
    await waitFor(async () => {
      await stopStrays(round)
      const isStarting = started.size === members.length
        && members.some(member => countOf(member, tasks) < wantedOf(member, plan) && !hasGivenUp(member, tasks))
      if (isStarting) sinceMs = performance.now()
      return isStarting || performance.now() - sinceMs < waitMs ? 'starting' : undefined
    }, START_MS_MAX).catch((error: unknown) => {
      if (!(error instanceof ConflictError)) throw error
    })
  }
  return members.flatMap(member => faultsOf(session, member, tasks, plan))
}

const asRestored = ({ record, spec, swarm }: Member): Member['swarm'] => ({ ...swarm,
  Spec: originalSpec(spec, record) })

function mayNeedRepeat({ record, spec }: Member): boolean {
  const { Condition, MaxAttempts } = spec.TaskTemplate.RestartPolicy ?? {}
  return spec.Mode.Replicated !== undefined && record.running > 0 && Condition !== 'none'
    && (hasLocalData(spec) || Boolean(MaxAttempts))
}

function needsRepeat(member: Member, tasks: readonly SwarmTask[], plan: Rollback, round: number): boolean {
  return round < ROUNDS_MAX && mayNeedRepeat(member) && completedSlots(asRestored(member), tasks).length === 0
    && ((round < ATTEMPT_ROUNDS_MAX && hasGivenUp(member, tasks))
      || (hasLocalData(member.spec) && straysOf(member, tasks, plan).length > 0))
}

/** The tasks of slots that ran on another node, which could take them. */
function straysOf(member: Member, tasks: readonly SwarmTask[], { active }: Rollback): SwarmTask[] {
  const slots = runningSlotsOf(member)
  return tasks.filter(task => {
    const home = member.record.nodes[task.Slot! - 1] ?? ''
    return task.ServiceID === member.swarm.ID && isWanted(task) && slots.includes(String(task.Slot))
      && active.includes(home) && (task.NodeID || home) !== home
  })
}

/** Whether a slot that ran has failed, and gets no other task. */
function hasGivenUp(member: Member, all: readonly SwarmTask[]): boolean {
  const tasks = all.filter(({ ServiceID }) => ServiceID === member.swarm.ID)
  const slotOf = ({ NodeID, Slot }: SwarmTask): string => String(Slot ?? NodeID)
  return runningSlotsOf(member).some(slot => {
    const own = tasks.filter(task => slotOf(task) === slot && task.DesiredState !== 'remove')
    const last = own.toSorted((a, b) => a.CreatedAt < b.CreatedAt ? -1 : 1).at(-1)
    return !own.some(isWanted) && ['failed', 'rejected'].includes(last?.Status.State ?? '')
  })
}

function wantedOf({ record, spec }: Member, { active }: Rollback): number {
  return Math.min(record.running, spec.Mode.Global ? record.nodes.filter(id => active.includes(id!)).length : Infinity)
}

/** A short task may complete between two polls. A global service keeps the history of its earlier ones. */
function countOf(member: Member, tasks: readonly SwarmTask[]): number {
  const { record, spec, swarm: { ID } } = member
  return tasks.filter(task => task.ServiceID === ID && isWanted(task) && isRunning(task)).length
    + completedSlots(asRestored(member), tasks).filter(slot => spec.Mode.Replicated || record.nodes.includes(slot))
      .length
}

/** A slot without local data on another node is only a warning. */
function faultsOf({ report }: Session, member: Member, tasks: readonly SwarmTask[], plan: Rollback): string[] {
  const { record, spec } = member
  const nameOf = (id: unknown): string | undefined => plan.swarm.nodes.find(({ ID }) => ID === id)?.Description.Hostname
  const moved = straysOf(member, currentTasks(asRestored(member), tasks), plan).map(({ NodeID, Slot }) =>
    `Swarm runs ${spec.Name}.${Slot} on ${nameOf(NodeID)} instead of ${nameOf(record.nodes[Slot! - 1])}`
  )
  if (!hasLocalData(spec)) { for (const text of moved) report(`Warning: ${text}`) }
  const [count, wanted] = [countOf(member, tasks), wantedOf(member, plan)]
  return [
    ...hasLocalData(spec) ? moved.map(text => `${text}, WITHOUT ITS DATA; add a constraint for that node`) : [],
    ...count < wanted ? [`${spec.Name} runs only ${count} of ${wanted} tasks; see \`docker service ps ${spec.Name}\``]
      : [],
  ]
}
