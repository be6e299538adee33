// The life of a service task on its node: its states, the one function that changes them, and the row that follows.
//
//   claimed -> waiting -> preparing -> standby -> starting -> running -> draining -> stopping -> ended
//                                                     \-----> cancelled ---^
//
// A task may skip states, and never goes back.
import type { LocalEvent, Now, RestoredTask } from '../orders.ts'
import { INTERRUPTED, LOST, NOT_SAVED } from '../placement/claims.ts'
import { ENDED_STATES, type ServiceTaskRow, type ServiceTaskState } from '../rows.ts'
import { DRAIN_LEAST_MS, DRAIN_MOST_MS, isImmediate, type StopTime } from './drains.ts'

/** 128 + SIGKILL, for a task whose exit was not observed. */
const LOST_EXIT_CODE = 137
const UNRECORDED = 'the record of the task on its node was lost'

/** The fields of the row that a state holds as they are. */
type Report = Readonly<
  Pick<ServiceTaskRow,
    'awaitsPorts' | 'container' | 'error' | 'exitCode' | 'isJob' | 'listens' | 'pid' | 'standby' | 'stateAt'>
>

/** A task that has given up its slot, and may still have a process. */
type Leaving = {
  /** It has been in service, so other nodes may send it connections. */
  hasServed: boolean
  /** Why its health check failed; null: it leaves for another reason. */
  illness: string | null
}

type Phase =
  /** A competing claim may still be in transit. */
  | { phase: 'claimed' }
  /** It waits for its addresses and network policies. */
  | { phase: 'waiting' }
  /** Its start is ordered; its image is being pulled. */
  | { phase: 'preparing' }
  /** It starts when the task that it replaces has ended. */
  | { phase: 'standby' }
  | { phase: 'starting' }
  | { phase: 'running' }
  /** Its process is being started, and is to be stopped as soon as it exists. */
  | ({ phase: 'cancelled' } & Leaving)
  /** @param isSpared it is not stopped yet, because a restarting node still sends it connections */
  | ({ phase: 'draining'; stop: StopTime; isSpared: boolean } & Leaving)
  /** Its stop is ordered. */
  | ({ phase: 'stopping' } & Leaving)
  /** @param isForgotten only its row is left */
  | {
    phase: 'ended'
    outcome: ServiceTaskState
    desired: ServiceTaskRow['desired']
    wasLaunched: boolean
    isForgotten: boolean
  }

/** @param process the local task. The row names it only once it is in service or has ended. */
export type TaskState = Readonly<Phase & { report: Report; process: string | null }>
type StateIn<P extends Phase['phase']> = Extract<TaskState, { phase: P }>
type LeavingState = StateIn<'cancelled' | 'draining' | 'stopping'>

/** What the agent reports, and what the orchestrator decides. */
export type TaskEvent =
  | LocalEvent
  | Readonly<
    /** No competing claim has arrived. */
    | { type: 'settled' }
    /** Why it cannot go on to its next state yet. */
    | { type: 'delayed'; error: string }
    | { type: 'launched'; hasImage: boolean }
    | { type: 'released' }
    /** It gives up its slot. @param isAtOnce without time for its connections */
    | { type: 'dismissed'; error: string; isAtOnce?: boolean }
    | { type: 'spared'; isSpared: boolean }
    | { type: 'signalled' }
    /** Its process is gone without a trace. */
    | { type: 'lost' }
    /** Its local task is removed. @param keepsPlace the row only records where the slot was */
    | { type: 'forgotten'; keepsPlace: boolean }
  >

/** An event that does not apply to a state leaves it as it is. */
export function transition(state: TaskState, event: TaskEvent, now: Now): TaskState {
  if (state.phase === 'ended') return event.type === 'forgotten' ? forget(state, event.keepsPlace) : state
  const { phase } = state
  switch (event.type) {
    case 'settled':
      return phase === 'claimed' ? enter(state, { phase: 'waiting' }, now) : state
    case 'delayed':
      return ['waiting', 'standby', 'running'].includes(phase) ? amend(state, { error: event.error }) : state
    case 'launched': {
      if (phase !== 'waiting') return state
      const mustPrepare = event.hasImage || state.report.standby !== undefined
      return amend(enter(state, { phase: mustPrepare ? 'preparing' : 'starting' }, now), { error: '' })
    }
    case 'released':
      return phase === 'standby' ? enter(state, { phase: 'starting' }, now) : state
    case 'dismissed':
      return dismiss(state, event, null, now)
    case 'spared': {
      if (phase !== 'draining' || state.isSpared === event.isSpared) return state
      // The node that is back gets the full time to learn of the drain.
      const stop = event.isSpared || isImmediate(state.stop) ? state.stop : whenKnown(now)
      return { ...state, isSpared: event.isSpared, stop }
    }
    case 'signalled':
      return phase === 'draining' ? enter(state, { phase: 'stopping', ...leavingOf(state) }, now) : state
    case 'lost':
      return end(state, 'failed', LOST, now)
    case 'forgotten':
      return state
    default:
      return isLaunched(state) ? follow(state, event, now) : state
  }
}

/** Applies what the agent reports of a launched task that has not ended. */
function follow(state: TaskState, event: LocalEvent, now: Now): TaskState {
  switch (event.type) {
    case 'prepared':
      return state.phase === 'preparing' ? amend(enter(state, { phase: 'standby' }, now), { standby: 'ready' }) : state
    case 'started': {
      const begun = { ...event.awaitsPorts === true ? amend(state, { awaitsPorts: true }) : state,
        process: event.container }
      if (isLeaving(begun)) return hurry(begun, now)
      return shownState(state) === 'preparing' ? enter(begun, { phase: 'starting' }, now) : begun
    }
    case 'late':
      return shownState(state) === 'starting' ? amend(state, { error: event.error }) : state
    case 'running': {
      if (['running', 'draining'].includes(shownState(state))) return state
      const { container, listens, pid } = event
      const serving = amend(state, { container, error: '', stateAt: now.wallMs,
        ...(listens !== undefined && { listens }), ...(pid !== undefined && { pid }) })
      return isLeaving(serving) ? hurry({ ...serving, hasServed: true }, now)
        : enter(serving, { phase: 'running' }, now)
    }
    case 'listening':
      return amend(state, { listens: event.listens })
    case 'unhealthy':
      return dismiss(state, event, event.error, now)
    case 'refused':
      if (isLeaving(state)) return end(state, 'shutdown', '', now)
      if (event.error.startsWith(NOT_SAVED)) return end(state, 'shutdown', event.error, now, 'shutdown')
      return end(state, event.isForGood ? 'rejected' : 'failed', event.error, now)
    case 'ended':
      return exit(amend(state, { exitCode: event.exitCode, container: state.report.container ?? state.process }), event,
        now)
  }
}

function dismiss(
  state: TaskState,
  { error, isAtOnce }: Readonly<{ error: string; isAtOnce?: boolean }>,
  illness: string | null,
  now: Now,
): TaskState {
  if (isLeaving(state)) return state
  if (state.phase === 'running') {
    const stop = isAtOnce === true ? atOnce(now) : whenKnown(now)
    return enter(state, { phase: 'draining', stop, isSpared: false, hasServed: true, illness }, now, error)
  }
  if (state.phase !== 'starting') return end(state, 'shutdown', error, now, 'shutdown')
  // It has no connections, and it may be long before it is ready.
  const cancelled = { ...state, phase: 'cancelled', hasServed: false, illness } as const
  return state.process === null ? cancelled : hurry(cancelled, now)
}

/** Has the process stopped without a wait. */
function hurry(state: LeavingState, now: Now): TaskState {
  if (state.phase === 'stopping') return state
  return enter(state, { phase: 'draining', stop: atOnce(now), isSpared: false, ...leavingOf(state) }, now)
}

function exit(state: TaskState, event: Extract<LocalEvent, { type: 'ended' }>, now: Now): TaskState {
  const { error, exitCode } = event
  if (event.isInterrupted === true) {
    return end(state, 'shutdown', isLeaving(state) ? state.report.error : INTERRUPTED, now, 'shutdown')
  }
  if (isLeaving(state)) {
    if (state.illness !== null) return end(state, 'failed', state.illness, now)
    // A task of a job that finishes before it gets the stop signal has done its work.
    const hasFinished = state.report.isJob === true && exitCode === 0 && state.phase !== 'stopping'
    if (!hasFinished) return end(state, 'shutdown', state.report.error, now)
  }
  if (exitCode === 0) return end(state, 'complete', error ?? '', now)
  return end(state, 'failed', `task: non-zero exit (${exitCode ?? 'killed'})${error == null ? '' : `: ${error}`}`, now)
}

function end(state: TaskState, outcome: ServiceTaskState, error: string, now: Now,
  desired = desiredOf(state)): TaskState {
  return enter(state, { phase: 'ended', outcome, desired, wasLaunched: isLaunched(state), isForgotten: false }, now,
    error)
}

function forget(state: StateIn<'ended'>, keepsPlace: boolean): TaskState {
  const { container, exitCode } = state.report
  if (!keepsPlace) return amend({ ...state, isForgotten: true }, { container: null })
  // An exit code shows that it has run: see volume-homes.ts.
  return amend(
    { ...state, isForgotten: true, outcome: 'shutdown' },
    { container: null, exitCode: exitCode ?? (container === null ? null : LOST_EXIT_CODE) },
  )
}

/** The row's time and error change only together with the state that it shows. */
function enter(state: TaskState, phase: Phase, { wallMs }: Now, error = ''): TaskState {
  const next = { ...phase, report: state.report, process: state.process }
  return shownState(next) === shownState(state) ? next : amend(next, { stateAt: wallMs, error })
}

function amend(state: TaskState, change: Partial<Report>): TaskState {
  return { ...state, report: { ...state.report, ...change } }
}

const leavingOf = ({ hasServed, illness }: Leaving): Leaving => ({ hasServed, illness })
const atOnce = ({ nowMs }: Now): StopTime => ({ soonestMs: nowMs, latestMs: nowMs })
const whenKnown = ({ nowMs }: Now): StopTime => ({ soonestMs: nowMs + DRAIN_LEAST_MS, latestMs: nowMs + DRAIN_MOST_MS })

function isLeaving(state: TaskState): state is LeavingState {
  return state.phase === 'cancelled' || state.phase === 'draining' || state.phase === 'stopping'
}

/** Whether its start has been ordered. */
export function isLaunched(state: TaskState): boolean {
  return state.phase === 'ended' ? state.wasLaunched : state.phase !== 'claimed' && state.phase !== 'waiting'
}

function desiredOf(state: TaskState): ServiceTaskRow['desired'] {
  return state.phase === 'ended' ? state.desired : isLeaving(state) ? 'shutdown' : 'running'
}

function shownState(state: TaskState): ServiceTaskState {
  if (isLeaving(state)) return state.hasServed ? 'draining' : 'starting'
  if (state.phase === 'ended') return state.outcome
  if (state.phase === 'claimed') return 'assigned'
  return state.phase === 'starting' || state.phase === 'running' ? state.phase : 'preparing'
}

/** The fields of the row that follow from the state. */
export function statusOf(state: TaskState): Report & Pick<ServiceTaskRow, 'desired' | 'state'> {
  return { ...state.report, desired: desiredOf(state), state: shownState(state) }
}

export function claimedState(row: ServiceTaskRow): TaskState {
  return { phase: 'claimed', report: reportOf(row), process: null }
}

/** The state of a task of an earlier daemon, from its row and from what is left of its process. */
export function restoredState(task: RestoredTask, now: Now): TaskState {
  const { container: process, local, row } = task
  const report = reportOf(row)
  if (ENDED_STATES.includes(row.state)) {
    const { desired, state: outcome } = row
    return { phase: 'ended', outcome, desired, wasLaunched: row.container !== null, isForgotten: false, report,
      process }
  }
  const known = { process, report: local === 'starting' ? report : { ...report, container: row.container ?? process } }
  const leaving = { ...known, hasServed: row.state === 'draining', illness: null }
  if (local === 'unrecorded') {
    return amend({ ...leaving, phase: 'stopping', hasServed: true, illness: UNRECORDED },
      { error: `${UNRECORDED}; waiting for its processes to exit`, stateAt: now.wallMs })
  }
  // One that was leaving may have got the signal. If it lives, the other nodes may not have heard of the drain.
  const state: TaskState = row.desired === 'running'
    ? { ...known, phase: row.state === 'running' ? 'running' : 'starting' }
    : local === 'ended' ? { ...leaving, phase: 'stopping' }
    : { ...leaving, phase: 'draining', stop: whenKnown(now), isSpared: false }
  if (local === 'none') return transition(state, { type: 'lost' }, now)
  if (local === 'ended') return transition(state, { ...task, type: 'ended', task: task.id }, now)
  return local === 'running' && state.phase === 'starting' ? enter(state, { phase: 'running' }, now) : state
}

function reportOf(row: ServiceTaskRow): Report {
  const { awaitsPorts, container, error, exitCode, isJob, listens, pid, standby, stateAt } = row
  return { container, error, exitCode, isJob, listens, standby, stateAt, ...awaitsPorts && { awaitsPorts },
    ...(pid !== undefined && { pid }) }
}
