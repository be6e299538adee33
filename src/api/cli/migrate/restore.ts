// Starts a service in Swarm again: each slot on its node, with the ports and the previous specification that it had.
//
// Swarm knows nothing of volumes, and has no option to place a slot. So the service gains its replicas a few at a time, while
// all other nodes are paused. Every step can be repeated after an interruption.
import { isDeepStrictEqual } from 'node:util'
import { ApiError, ConflictError, messageOf, NotFoundError, TapmeshError } from '../../../base/errors.ts'
import { type Engine, graceMsOf, hasEnded, hasLocalData, isWanted, networksOf, type SwarmNode, type SwarmPort,
  type SwarmService, type SwarmSpec, type SwarmTask, tasksOf, updateObject } from './engine.ts'
import type { Member } from './member.ts'
import { hasTemplate } from './outdated.ts'
import { previousFor, startsFirst } from './previous.ts'
import { hasAutomaticPorts, isStopped, originalSpec, placed, recordOf, stoppedSpec, updateSwarmService,
  withRecord } from './record.ts'
import { waitUntilStopped } from './stop.ts'
import type { Session, Swarm } from './swarm.ts'
import { REACTION_MS_MAX, waitFor } from './wait.ts'

/** For a step without which the service can still start. */
const ATTEMPT_MS_MAX = 20_000

/** Pauses and activates the nodes of the Swarm that the user has left active. */
export class Gate {
  readonly #engine: Engine
  /** By ID. Unknown at first. */
  readonly #isOpen: Map<string, boolean | undefined>

  constructor(engine: Engine, ids: readonly string[]) {
    this.#engine = engine
    this.#isOpen = new Map(ids.map(id => [id, undefined]))
  }

  has(id: string | null | undefined): id is string {
    return this.#isOpen.has(id ?? '')
  }

  /** Pauses the others first. @param ids default: all */
  async open(ids: readonly string[] = [...this.#isOpen.keys()]): Promise<void> {
    for (const isOpen of [false, true]) {
      for (const [id, wasOpen] of this.#isOpen) {
        if (ids.includes(id) !== isOpen || wasOpen === isOpen) continue
        const Availability = isOpen ? 'active' : 'pause'
        this.#isOpen.set(id, undefined)
        await updateObject<SwarmNode>(this.#engine, `/nodes/${id}`,
          ({ Spec }) => [Availability, 'drain'].includes(Spec.Availability) ? null : { ...Spec, Availability })
          .catch((error: unknown) => {
            if (!(error instanceof NotFoundError)) throw error
          })
        this.#isOpen.set(id, isOpen)
      }
    }
  }
}

type Job = Readonly<{ session: Session; member: Member; swarm: Swarm; gate: Gate; final: SwarmSpec }>

/**
 * All nodes are active afterwards. They stay paused if the engine cannot be reached, or the command is killed.
 * @param member without the slots that must not run
 */
export async function restore(session: Session, member: Member, swarm: Swarm, gate: Gate): Promise<void> {
  const { record, spec } = member
  const job = { session, member, swarm, gate, final: originalSpec(spec, record) }
  const { spec: previous } = previousFor(member, swarm)
  if (recordOf((await serviceNow(job)).Spec) === null) {
    if (!await hasFinalSpec(job)) await reset(job)
    else if (!hasTemplate(previous.TaskTemplate, job.final)) return release(job)
  }
  try {
    await start(job, previous).catch(async (error: unknown) => {
      if (!(error instanceof SwapError)) throw error
      session.report(`Warning: ${spec.Name} does not get its previous specification back: ${error.message}`)
      await reset(job)
      await start(job, job.final)
    })
  } catch (error) {
    if (!isRefusal(error)) throw error
    // A task that waits would start on any node.
    if ((await tasksNow(job)).some(task => isWanted(task) && !task.NodeID)
      || recordOf((await serviceNow(job)).Spec) === null) {
      await reset(job)
    }
    await gate.open()
    throw error
  }
}

const isRefusal = (error: unknown): boolean => error instanceof TapmeshError && !(error instanceof ApiError)

class SwapError extends Error {}

/** A service keeps a `Placement` while any of its tasks has one: see placed(). */
async function update(job: Job, spec: SwarmSpec): Promise<void> {
  const { TaskTemplate } = spec
  const isLost = TaskTemplate.Placement === undefined
    && (await tasksNow(job)).some(task => task.Spec.Placement !== undefined && hasTemplate(task.Spec, spec))
  await updateSwarmService(job.session.engine, job.member.swarm.ID,
    () => isLost ? { ...spec, TaskTemplate: { ...TaskTemplate, Placement: {} } } : spec)
}

const serviceNow = ({ member, session }: Job): Promise<SwarmService> =>
  session.engine.json(`/services/${member.swarm.ID}`)

const tasksNow = async ({ member, session }: Job): Promise<SwarmTask[]> =>
  (await tasksOf(session.engine, [member.swarm.ID])).filter(({ DesiredState }) => DesiredState !== 'remove')

async function reset(job: Job): Promise<void> {
  const { member, session, swarm } = job
  await update(job, stoppedSpec(member.spec, member.record))
  await waitUntilStopped(session, [member], swarm)
}

async function hasFinalSpec(job: Job): Promise<boolean> {
  const { final } = job
  const { Spec } = await serviceNow(job)
  return isDeepStrictEqual(Spec.Mode, final.Mode) && hasTemplate(Spec.TaskTemplate, final)
    && (await tasksNow(job)).every(task => !isWanted(task) || hasTemplate(task.Spec, final))
}

/**
 * Swarm's previous specification is whatever the service had before its last update. So the last two updates are to the
 * previous version and back, while all nodes are paused and no task of that version can start. Swarm replaces the task of
 * one slot with it, which therefore starts twice, unless it is the only one.
 */
async function start(job: Job, previous: SwarmSpec): Promise<void> {
  const { final, gate, member: { record, spec } } = job
  const replicas = final.Mode.Replicated?.Replicas ?? 0
  const isOther = !hasTemplate(previous.TaskTemplate, final)
  await clearHistory(job)
  await reservePorts(job)
  if (!isOther || replicas > 1 || startsFirst(spec)) await placeSlots(job, spec.Mode.Replicated ? record.nodes : [])
  if (isOther) await gate.open([])
  try {
    await update(job, previous)
    if (isOther && replicas > 0) {
      // An update that follows too soon would not see the task, and leave it.
      await waitFor(async () =>
        (await tasksNow(job)).some(task => isWanted(task) && !hasTemplate(task.Spec, final))
          ? undefined : 'Swarm has not started the update', ATTEMPT_MS_MAX)
    }
    await update(job, final)
    await waitFor(async () => await hasFinalSpec(job) ? undefined : 'Swarm has not replaced its task', ATTEMPT_MS_MAX)
  } catch (error) {
    throw isRefusal(error) && previous !== final ? new SwapError(messageOf(error)) : error
  }
  await release(job)
}

/** Gives a slot that waits its node, once its last task has exited, and then makes all nodes active. */
async function release(job: Job): Promise<void> {
  const { gate, member: { record, spec } } = job
  const tasks = await tasksNow(job)
  const waiting = tasks.find(task => isWanted(task) && !task.NodeID && gate.has(record.nodes[(task.Slot ?? 0) - 1]))
  if (waiting !== undefined) {
    await waitFor(async () =>
      (await tasksNow(job)).some(task => !isWanted(task) && task.NodeID && !hasEnded(task))
        ? `a task of ${spec.Name} has not exited` : undefined,
      graceMsOf(spec) + REACTION_MS_MAX)
    await gate.open([record.nodes[waiting.Slot! - 1]!])
    await waitForNodes(job, [waiting.Slot!])
  }
  await gate.open()
}

/** Swarm would take the earlier task of a slot for one that has finished. Each update at 0 replicas removes some. */
async function clearHistory(job: Job): Promise<void> {
  const { spec } = job.member
  await waitFor(async () => {
    const { Spec } = await serviceNow(job)
    if (Spec.Mode.Replicated?.Replicas !== 0 || (await tasksNow(job)).length === 0) return undefined
    await update(job, Spec)
    return `Swarm has not removed the earlier tasks of ${spec.Name}`
  })
}

/**
 * Swarm keeps the number of a port when the service stops naming it. But it notices that change only together with one of
 * the networks, and would otherwise replace the tasks at each later update.
 */
async function reservePorts(job: Job): Promise<void> {
  const { record, spec } = job.member
  if (!hasAutomaticPorts(record) || !isStopped((await serviceNow(job)).Spec)) return
  const stopped = stoppedSpec(spec, record)
  const Networks = networksOf(spec).length > 0 && spec.Networks === undefined ? [] : [{ Target: 'bridge' }]
  const numbersOf = (ports: readonly SwarmPort[] = []): string => ports.map(port => port.PublishedPort ?? 0).join()
  for (const [Ports, TaskTemplate] of [[record.ports, { ...stopped.TaskTemplate, Networks }],
    [record.wantedPorts!, stopped.TaskTemplate]] as const) {
    await update(job, { ...stopped, TaskTemplate, EndpointSpec: { ...spec.EndpointSpec, Ports } })
    await waitFor(async () =>
      numbersOf((await serviceNow(job)).Endpoint?.Spec?.Ports) === numbersOf(Ports)
        ? undefined : `Swarm has not allocated the ports of ${spec.Name}`, ATTEMPT_MS_MAX).catch((error: unknown) => {
        if (!(error instanceof ConflictError)) throw error
        job.session.report(`Warning: ${error.message}; its next update may replace its tasks`)
      })
  }
}

/** Slots that follow each other on one node are added together. */
async function placeSlots(job: Job, nodes: readonly (string | null)[]): Promise<void> {
  const { final, gate, member: { record } } = job
  const present = (await serviceNow(job)).Spec.Mode.Replicated?.Replicas ?? 0
  // The last step of an interrupted run may still need its node.
  for (let replicas = Math.max(present, 1), first = 1; replicas <= nodes.length; first = ++replicas) {
    const node = nodes[replicas - 1]
    while (replicas > present && replicas < nodes.length && nodes[replicas] === node) replicas++
    await gate.open(gate.has(node) ? [node] : undefined)
    const { EndpointSpec, TaskTemplate } = final
    const step = placed(final, { replicas, constraints: TaskTemplate.Placement?.Constraints ?? [],
      ports: EndpointSpec?.Ports ?? [] })
    if (replicas > present) await update(job, withRecord(step, record))
    await waitForNodes(job, Array.from({ length: replicas - first + 1 }, (_, n) => first + n)
      .filter(slot => nodes[slot - 1] === node))
  }
}

/** A slot that did not run, or has no local data, may stay without its node. */
async function waitForNodes(job: Job, slots: readonly number[]): Promise<void> {
  const { gate, member: { record, spec }, session, swarm } = job
  const wanted = record.nodes[slots[0]! - 1]
  const isIdle = !gate.has(wanted) || slots.every(slot => record.idle?.includes(String(slot)))
  const isNeeded = hasLocalData(spec) && !isIdle
  const node = swarm.nodes.find(({ ID }) => ID === wanted)?.Description.Hostname
  await waitFor(async () => {
    const tasks = await tasksNow(job)
    const isSettled = (slot: number): boolean => tasks.some(task =>
      task.Slot === slot
      && (isWanted(task) || task.Status.State !== 'shutdown') && Boolean(task.NodeID || (isIdle && task.Status.Err))
    )
    const slot = slots.find(one => !isSettled(one))
    const cause = tasks.find(task => task.Slot === slot && isWanted(task))?.Status.Err ?? 'no reason'
    return slot === undefined ? undefined
      : `Swarm has not placed ${spec.Name}.${slot} on ${node ?? 'a node'} (${cause})`
  }, isNeeded ? REACTION_MS_MAX : ATTEMPT_MS_MAX).catch((error: unknown) => {
    if (isNeeded || !(error instanceof ConflictError)) throw error
    session.report(`Warning: ${error.message}`)
  })
}
