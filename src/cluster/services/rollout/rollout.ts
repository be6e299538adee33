// Updates and rollbacks, some slots at a time. Of all managers that are here one drives those of a
// service: it writes which slots are to be replaced now, and everybody else does it.
import { rendezvousFirst } from '../../../base/rendezvous.ts'
import { plural, printableLine } from '../../../base/text.ts'
import type { Write } from '../../tables/events.ts'
import { newRollout, placementRecords, reversal, rolloutWrite, storedRollout } from './changes.ts'
import { UNHEALTHY } from '../placement/claims.ts'
import type { Decider } from '../placement/decide.ts'
import { hasFailed, isDown, isGivenUp, isUnplaced, parallelismOf } from './disruption.ts'
import type { ClusterFacts, ServiceFact, TaskFact } from '../facts.ts'
import type { Majority } from '../placement/majority.ts'
import type { Now } from '../orders.ts'
import { leftBehindWarnings } from '../placement/volume-users.ts'
import { MOVING_TASKS_MAX, slotsToMove } from './rebalance.ts'
import { previousKey, type RolloutRow, type ServiceTaskState, type UpdatePolicy } from '../rows.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { policyOf } from '../slots.ts'
import { isCurrent, isOutdated, templateOf } from '../templates.ts'

/**
 * A rollout of a generation that the service has not: its row most often is on its way. After this
 * it is taken for what is left of a change that another one has overtaken, on two sides of a split.
 */
const AHEAD_WAIT_MS = 2000
/** Follows the message of a rollout while a slot without a node, or a restarting node, holds it up. */
const WAITING = '; waiting for '
/** How much of a task's error a message quotes. The row must also hold the slots, within the size limit of rows. */
const QUOTED_ERROR_BYTES_MAX = 256
/** What the slots of a rollout may take of its row, which older releases limit to 4 KiB. */
export const NAMED_SLOTS_BYTES_MAX = 2560
const STARTING_STATES: readonly ServiceTaskState[] = ['assigned', 'preparing', 'starting']

/** What is known of a rollout besides its row; forgotten when another node drives it. */
type Drive = {
  /** Differs between any two rollouts of a service. */
  rollout: string
  /** When the last slot was done, or the rollout begun. */
  doneAtMs: number
  /** A task of the new version has lasted for the monitor period. Until then the first new tasks hold up the rest. */
  isProven: boolean
  /** Ids of tasks that were seen starting: they belong to this rollout, whatever the clocks of their nodes show. */
  starting: Set<string>
  /** When tasks were first seen running, by id. */
  runningMs: Map<string, number>
  /** Slots in which a new task has failed. */
  failed: Set<string>
}

/** What one step of the orchestrator goes by. */
export type Scene = Readonly<{ now: Now; facts: ClusterFacts; decider: Decider; majority: Majority }>
type Wake = (atMs: number) => void
type Step = Scene & Readonly<{ service: ServiceFact; row: RolloutRow; slots: readonly SlotPlan[]
  policy: UpdatePolicy; drive: Drive; wake: Wake }>

export class RolloutDriver {
  readonly #node: string
  readonly #drives = new Map<string, Drive>()
  /** Since when the row of a rollout has been newer than its service. */
  readonly #aheadMs = new Map<string, number>()

  constructor(node: string) {
    this.#node = node
  }

  /** Ids of the services whose rollouts this node drives. */
  get driven(): Iterable<string> {
    return this.#drives.keys()
  }

  /** Must be called when the rows or plans of a service, or the managers, have changed. */
  step(id: string, scene: Scene, wake: Wake): Write[] {
    const { decider, facts, now } = scene
    const known = this.#drives.get(id)
    this.#drives.delete(id)
    const group = decider.slotsOf(id)
    if (group === undefined || group.job !== undefined) return []
    const service = group.service!
    const row = facts.rollouts.get(id)
    const policy = policyOf(service, row)
    const isSettled = policy === null && group.old.size === 0 && (row?.generation ?? 1) === service.generation
    if (isSettled || rendezvousFirst(id, facts.managers) !== this.#node) return []
    const slots = (policy === null ? [...group.old] : group.ordered)
      .filter(plan => plan.isWanted && mayBeReplaced(plan, facts))
    if (row?.generation !== service.generation) return this.#begin(now, service, row, slots, wake)
    if (policy === null) return reopen(now, service, row, slots)
    const drive = driveOf(known, service, row, policy, now.nowMs)
    this.#drives.set(id, drive)
    return advance({ ...scene, service, row, slots, policy, drive, wake })
  }

  #begin({ nowMs, wallMs }: Now, service: ServiceFact, row: RolloutRow | undefined, slots: readonly SlotPlan[],
    wake: Wake): Write[] {
    const { id, generation } = service
    const isFirst = row === undefined && generation === 1
    if (isFirst && !slots.some(plan => isOld(plan, service))) return []
    if (row !== undefined && row.generation > generation) {
      const aheadMs = this.#aheadMs.get(id) ?? nowMs
      this.#aheadMs.set(id, aheadMs)
      if (aheadMs + AHEAD_WAIT_MS > nowMs) return waitUntil(aheadMs + AHEAD_WAIT_MS, wake)
    }
    this.#aheadMs.delete(id)
    return [rolloutWrite(id, newRollout(generation, 'updating', wallMs))]
  }
}

function advance(step: Step): Write[] {
  const { now, service, row, slots, policy, drive, wake } = step
  const failed = failedTasks(step)
  for (const { slot } of failed) drive.failed.add(slot)
  const isTooMuch = drive.failed.size / slots.length > (policy.maxFailureRatio ?? 0)
  if (failed.length > 0 && (row.cause === 'rebalance' || (isTooMuch && policy.failureAction !== 'continue'))) {
    return fail(step, failed[0]!)
  }
  watchTrial(step)
  const named = new Set(row.slots)
  const inWork = stillAllowed(step, slots.filter(plan => named.has(plan.slot) && !isDone(plan, row)))
  if (inWork.length < named.size) drive.doneAtMs = now.nowMs
  const waiting = waitingSlots(step, inWork)
  // A restarting node would not learn of new tasks, and would lose the service when the old ones stop.
  const [restarting] = step.facts.restarting.map(({ name }) => name).sort()
  const ready = restarting === undefined ? nextSlots(step, inWork, waiting) : []
  const isFirst = named.size === 0 && isFresh(slots, service)
  const nextAtMs = isFirst ? now.nowMs : drive.doneAtMs + policy.delayMs
  if (ready.length > 0 && nextAtMs > now.nowMs) wake(nextAtMs)
  const working = nextAtMs <= now.nowMs ? [...inWork, ...fittingBeside(inWork, ready)] : inWork
  // The row is full of slots that stay named because their new task fails.
  if (ready.length > 0 && fittingBeside(inWork, ready).length === 0 && inWork.every(keepsOld)) {
    return fail(step, inWork[0]!.ended[0]!)
  }
  const names = working.map(plan => plan.slot)
  const obstacle = waiting.length > 0 && ready.length === 0 && inWork.length === 0
    ? slots.find(plan => isUnplaced(plan) && isDown(plan, policy)) : undefined
  const message = row.message.split(WAITING)[0]!
    + (restarting !== undefined && waiting.length > 0 ? `${WAITING}node ${restarting} to restart`
      : obstacle === undefined ? '' : `${WAITING}slot ${obstacle.slot}, which has no task: ${obstacle.reason}`)
  const next = storedRollout({ ...row, slots: names, message, moving: movingTasks(step, working) })
  if (names.join() !== row.slots.join() || next.message !== row.message) return [rolloutWrite(service.id, next)]
  if (waiting.length > 0 || !inWork.every(keepsOld) || (restarting !== undefined && row.cause === 'rebalance')) return []
  const mayYetProve = (plan: SlotPlan): boolean => !isGivenUp(plan, policy) && !isUnplaced(plan)
    && (isOnTrial(step, plan) || isDown(plan, policy))
  if (!drive.isProven && slots.some(mayYetProve)) return []
  const overAtMs = drive.doneAtMs + policy.monitorMs
  if (overAtMs > now.nowMs) return waitUntil(overAtMs, wake)
  return [rolloutWrite(service.id, completed(step, names.length))]
}

/** Notes when the first task of the new version has lasted for the monitor period. */
function watchTrial({ drive, now, policy, row, service, slots, wake }: Step): void {
  for (const { holder } of drive.isProven ? [] : slots) {
    if (holder?.state !== 'running' || !isCurrent(holder, service)) continue
    const provenAtMs = drive.runningMs.get(holder.id)! + policy.monitorMs
    const ranBefore = !drive.starting.has(holder.id) && holder.stateAt + policy.monitorMs <= row.startedAt
    if (ranBefore || provenAtMs <= now.nowMs) drive.isProven = true
    else wake(provenAtMs)
  }
}

/** @param kept slots whose old task runs on, because the new one fails: they stay named */
function completed({ drive, now, row }: Step, kept: number): RolloutRow {
  const what = `${nameOf(row)} completed`
  return { ...row, state: row.state === 'updating' ? 'completed' : 'rollback_completed',
    ...drive.failed.size > 0 && !drive.isProven ? { hasFailed: true } : {},
    finishedAt: now.wallMs, message: kept === 0 ? what
      : `${what}, but in ${plural(kept, 'slot')} the new task failed and the old task is still running` }
}

/** A node that was away brings back tasks of before. */
function reopen({ wallMs }: Now, service: ServiceFact, row: RolloutRow, slots: readonly SlotPlan[]): Write[] {
  const isOver = row.state === 'completed' || row.state === 'rollback_completed'
  const isBack = slots.some(plan => isOld(plan, service) && !row.slots.includes(plan.slot))
  if (!isOver || !isBack) return []
  const next = newRollout(row.generation, row.state === 'completed' ? 'updating' : 'rollback_started', wallMs)
  return [rolloutWrite(service.id, row.hasFailed === true ? next : { ...next, cause: 'straggler' })]
}

function fail({ now, facts, majority, service, row, policy }: Step, failed: TaskFact): Write[] {
  const isUpdate = row.state === 'updating'
  const previous = facts.rows.get(previousKey(service.id))
  const current = facts.rows.get(service.id)
  const why = `due to failure or early termination of task ${failed.id}${failureDetail(failed)}`
  const isWanted = nameOf(row) === 'update' && policy.failureAction === 'rollback'
  // Behind a split tasks may fail because others are missing; most of the cluster is not undone
  // for that.
  const mayDecide = majority.isAllThereCanBe
  if (!isWanted || !mayDecide || previous === undefined || current === undefined) {
    const hint = isWanted && !mayDecide ? '; not rolled back because most nodes are unreachable' : ''
    return [rolloutWrite(service.id, { ...row, slots: [], state: isUpdate ? 'paused' : 'rollback_paused',
      message: `${nameOf(row)} paused ${why}${hint}` })]
  }
  // The owner of the service chose this rollback with the update, so its constraints decide as those of a command do.
  const records = placementRecords(facts, service.id, { ...current, spec: previous.spec }, now.wallMs)
  const restored = { ...service, ...records, spec: previous.spec }
  const message = [`update rolled back ${why}`, ...leftBehindWarnings(facts, restored).slice(0, 1)]
  return reversal({ ...current, ...records }, service.id, previous.spec, now.wallMs, message.join('; ')).writes
}

function waitUntil(atMs: number, wake: Wake): Write[] {
  wake(atMs)
  return []
}

/** ": task: non-zero exit (1)"; empty if the task has neither an error nor an exit code. */
function failureDetail({ error, exitCode }: TaskFact): string {
  const line = printableLine(error).trim()
  if (line === '') return exitCode === null ? '' : `: exit code ${exitCode}`
  const { read } = new TextEncoder().encodeInto(line, new Uint8Array(QUOTED_ERROR_BYTES_MAX))
  return `: ${line.slice(0, read)}${read < line.length ? '…' : ''}`
}

function nameOf({ cause, state }: RolloutRow): string {
  return cause === 'rebalance' ? cause : state === 'updating' ? 'update' : 'rollback'
}

/** @param known the drive of the last step, which goes on if it is of the same rollout */
function driveOf(known: Drive | undefined, service: ServiceFact, row: RolloutRow, policy: UpdatePolicy,
  nowMs: number): Drive {
  const rollout = `${row.generation} ${row.state} ${row.startedAt} ${templateOf(service)}`
  if (known?.rollout === rollout) return known
  // Tasks that stay make these rollouts look as if a batch had just been replaced.
  const startsAtOnce = row.cause === 'rebalance' || (service.kept !== undefined && row.slots.length === 0)
  return { rollout, doneAtMs: startsAtOnce ? nowMs - policy.delayMs : nowMs,
    isProven: row.cause !== undefined, starting: new Set(), runningMs: new Map(), failed: new Set() }
}

/**
 * The named slots without those that the parallelism no longer has room for, because another slot has gone down
 * while the new version is unproven. Only a slot whose old task still serves can be taken back.
 */
function stillAllowed(step: Step, named: readonly SlotPlan[]): readonly SlotPlan[] {
  const { drive, policy, service, slots } = step
  if (drive.isProven || policy.failureAction === 'continue') return named
  const intact = named.filter(plan => isServing(plan) && isOld(plan, service) && !isGivenUp(plan, policy))
  const taken = slots.filter(plan => isDown(plan, policy) || isOnTrial(step, plan))
  const surplus = new Set(intact.slice(Math.max(0, parallelismOf(policy) - taken.length)))
  return named.filter(plan => !surplus.has(plan))
}

/**
 * Slots whose task is still to be replaced. Tasks that do not run come first, then those that are left from updates
 * that did not complete, and last those of the version that ran.
 */
function waitingSlots({ decider, facts, row, service, slots }: Step, inWork: readonly SlotPlan[]): SlotPlan[] {
  const named = new Set(row.slots)
  const old = slots.filter(plan => !named.has(plan.slot) && isOld(plan, service))
  if (old.length === 0 && row.cause === 'rebalance') {
    return inWork.length > 0 ? [] : slotsToMove(decider, service, slots).slice(0, MOVING_TASKS_MAX)
  }
  const previous = facts.rows.get(previousKey(service.id))
  const worth = (plan: SlotPlan): number => !isServing(plan) ? 0 : previous && isCurrent(plan.holder!, previous) ? 2 : 1
  return old.sort((a, b) => worth(a) - worth(b))
}

/** The waiting slots that the parallelism has room for. Slots that are down hold up only those that are not. */
function nextSlots(step: Step, inWork: readonly SlotPlan[], waiting: readonly SlotPlan[]): SlotPlan[] {
  const { policy, slots } = step
  // What fails while the old task runs on is tried again, and does not hold up the others.
  const busy = new Set(inWork.filter(plan => plan.holder === null || plan.successor !== null
    || !isGivenUp(plan, policy)))
  const isTaken = (plan: SlotPlan): boolean => busy.has(plan) || isDown(plan, policy) || plan.losers.length > 0
    || (policy.failureAction !== 'continue' && isOnTrial(step, plan))
  const roomBeside = (taken: readonly SlotPlan[]): number => Math.max(0, parallelismOf(policy) - taken.length)
  return [
    ...waiting.filter(plan => !isServing(plan)).slice(0, roomBeside([...busy].filter(plan => !isServing(plan)))),
    ...waiting.filter(isServing).slice(0, roomBeside(slots.filter(isTaken))),
  ]
}

/** The first of `next` that the row has room for. The others follow as slots are done. */
function fittingBeside(named: readonly SlotPlan[], next: readonly SlotPlan[]): SlotPlan[] {
  let bytes = 0
  return [...named, ...next].filter(({ slot }) => (bytes += `"${slot}",`.length) <= NAMED_SLOTS_BYTES_MAX)
    .slice(named.length)
}

/** The tasks that a rebalance replaces in these slots. */
function movingTasks({ row, service }: Step, slots: readonly SlotPlan[]): string[] | undefined {
  if (row.cause !== 'rebalance') return undefined
  return slots.flatMap(({ holder, leaving, losers, slot }) => row.slots.includes(slot)
    ? [holder, ...leaving, ...losers].flatMap(task => task !== null && row.moving?.includes(task.id) ? [task.id] : [])
    : isCurrent(holder!, service) ? [holder!.id] : [])
}

/** Tasks of the new generation that failed while, or soon after, they were started. */
function failedTasks({ now, service, row, slots, policy, drive }: Step): TaskFact[] {
  const before = { runningMs: drive.runningMs, starting: drive.starting }
  // One that is ill has failed, though it serves its last connections.
  const over = slots.flatMap(({ ended, leaving }) => [...ended, ...leaving.filter(isIll)])
  const live = slots.flatMap(({ holder, successor }) => [holder, successor]).filter(task => task !== null)
  drive.runningMs = new Map()
  drive.starting = new Set()
  for (const { id, state } of [...live, ...over]) {
    const runningMs = before.runningMs.get(id) ?? (state === 'running' ? now.nowMs : undefined)
    if (runningMs !== undefined) drive.runningMs.set(id, runningMs)
    if (before.starting.has(id) || STARTING_STATES.includes(state)) drive.starting.add(id)
  }
  return over.filter(task => {
    const isOurs = isCurrent(task, service) && (task.stateAt >= row.startedAt || drive.starting.has(task.id))
    if (!isOurs || !isFailure(task, service)) return false
    const runningMs = drive.runningMs.get(task.id)
    return runningMs === undefined || now.nowMs - runningMs <= policy.monitorMs
  })
}

/** Exit code 0 is a failure, too, unless the restart condition expects tasks to finish and this one did. */
function isFailure(task: TaskFact, { spec }: ServiceFact): boolean {
  if (task.state === 'complete') return spec.task.restart.condition === 'any' || task.error !== ''
  return task.state === 'failed' || task.state === 'rejected' || isIll(task)
}

function isIll({ error, state }: TaskFact): boolean {
  return state === 'draining' && error.startsWith(UNHEALTHY)
}

function isServing({ holder }: SlotPlan): boolean {
  return holder?.state === 'running'
}

/** Its new task runs, but no task of the new version has lasted for the monitor period yet. */
function isOnTrial({ drive, service }: Step, plan: SlotPlan): boolean {
  return !drive.isProven && isServing(plan) && !isOld(plan, service)
}

/** Its task is of the new generation and runs, or has failed, or there will be none. */
function isDone(plan: SlotPlan, row: RolloutRow): boolean {
  const { delayMs, holder, leaving, losers, node, service, successor } = plan
  if (holder === null) return leaving.length === 0 && (delayMs === null || node === null || hasFailed(plan))
  return isServing(plan) && !isOutdated(holder, service, row) && successor === null && losers.length === 0
}

/** A new task was tried beside the old one, and failed. */
function keepsOld(plan: SlotPlan): boolean {
  return isOld(plan, plan.service) && hasFailed(plan)
}

/** A node that takes no new tasks keeps the one of a global service that it has. */
function mayBeReplaced({ service, slot }: SlotPlan, { nodes }: ClusterFacts): boolean {
  return service.spec.mode === 'replicated' || nodes.get(slot)?.availability === 'active'
}

function isOld({ holder }: SlotPlan, service: ServiceFact): boolean {
  return holder !== null && !isCurrent(holder, service)
}

/** Nothing has been replaced yet, so nothing needs to be waited for. */
function isFresh(slots: readonly SlotPlan[], service: ServiceFact): boolean {
  return slots.every(plan => plan.holder === null || isOld(plan, service))
}
