// The lifecycle of a local task: a process, a container, a pod's namespace or an address that another engine holds.
//
//   creating -> idle -> starting -> running <-> paused
//                        ^    |        |          |
//                        |    |        +-> stopping <-+
//                        |    v        v      |
//               restarting <- exited <--------+          any phase without a run -> removing
//
// Only a container is ever creating, idle or restarting, and only it starts again. The phase is not stored: it follows
// from fields that every release reads. Only firstState() and transition() set those fields.
import type { ContainerRecord } from './container-record.ts'
import type { TaskRecord } from './task-record.ts'

export const TASK_PHASES = ['creating', 'idle', 'starting', 'running', 'paused', 'stopping', 'exited', 'restarting',
  'removing'] as const
export type TaskPhase = typeof TASK_PHASES[number]

/** As in Docker. */
const NOT_STARTED_EXIT_CODE = 128

type PhaseFields = 'complete' | 'paused' | 'state'
/** A change that leaves the phase to transition(). */
export type TaskPatch = Partial<Omit<TaskRecord, PhaseFields>> & { [Field in PhaseFields]?: never }

export type TaskEvent = Readonly<
  /** The files of a container exist, or the interfaces of a task without a command. */
  | { type: 'prepared' }
  | { type: 'run'; fields: TaskPatch; restartCount: number; bootId: string }
  | { type: 'spawned'; pid: number; pidStart: string; at: string }
  | { type: 'set-up' | 'pause' | 'unpause' | 'stop' | 'remove' }
  /** A new daemon has found the run. The stop that the last one started is over. */
  | { type: 'adopted' }
  | { type: 'exited'; exitCode: number; at: string; error: string | null; oomKilled?: boolean }
  | { type: 'start-failed'; error: string; exitCode?: number | undefined }
  /** A user has stopped the container, which suspends its restart policy. */
  | { type: 'suspend' }
  /** An attempt of the restart policy, which counts even if it fails. */
  | { type: 'retried'; restartCount: number }
  | { type: 'boot'; bootId: string }
  | { type: 'update'; container: ContainerRecord; fields: TaskPatch }
>

/** Docker's name for an event of a container, and its attributes. */
export type TaskAction = readonly [action: string, attributes?: Readonly<Record<string, string>>]

export type Transition = Readonly<{
  patch: Partial<TaskRecord>
  /** A request takes effect only if it is on disk. Anything else has happened already, and is saved when possible. */
  isRequest?: boolean
  actions?: readonly TaskAction[]
}>

export function phaseOf(task: TaskRecord): TaskPhase {
  const { command, complete, container, state } = task
  if (!complete && state !== 'exited' && state !== 'failed') return 'starting'
  if (state === 'stopping') return 'stopping'
  if (state === 'running') return task.paused === true ? 'paused' : 'running'
  if (state === 'created') return command.length === 0 ? 'running' : 'starting'
  if (task.remove) return 'removing'
  if (container === undefined) return 'exited'
  if (!complete) return 'creating'
  if (policyRestarts(container, task.exitCode)) return 'restarting'
  return task.startedAt === null && task.finishedAt === null ? 'idle' : 'exited'
}

function policyRestarts({ isStopped, restart, restartCount }: ContainerRecord, exitCode: number | null): boolean {
  if (isStopped || restart.policy === 'no') return false
  return restart.policy !== 'on-failure'
    || (exitCode !== 0 && (restart.maxRetries === 0 || restartCount < restart.maxRetries))
}

const RUN_PHASES: readonly TaskPhase[] = ['starting', 'running', 'paused', 'stopping']

/** Whether it has no run, and so is to hold nothing in the kernel. */
export const hasEnded = (task: TaskRecord): boolean => !RUN_PHASES.includes(phaseOf(task))

/** Whether it has a run whose kernel objects have all been created. */
export const isAttached = (task: TaskRecord): boolean => task.complete && !hasEnded(task)

/** Whether its creation, its start or the removal of its files has started and not finished. */
export const isHalfMade = (task: TaskRecord): boolean => !task.complete || phaseOf(task) === 'starting'

/** An address that another engine holds has nothing to set up. */
export function firstState(kind: 'task' | 'container' | 'address'): Pick<TaskRecord, 'complete' | 'state'> {
  return { state: kind === 'container' ? 'exited' : 'created', complete: kind === 'address' }
}

/** A new container waits for its first start. */
export const FIRST_POLICY_STATE = { isStopped: true, restartCount: 0 } as const

/** @returns null if the event has no effect in the task's phase */
export function transition(task: TaskRecord, event: TaskEvent): Transition | null {
  const phase = phaseOf(task)
  const { container } = task
  const policy = (change: Partial<ContainerRecord>): Transition | null =>
    container === undefined ? null : { patch: { container: { ...container, ...change } } }
  // A process that ends during its setup has started too.
  const lateStart: TaskAction[] = phase === 'starting' && task.pid !== null ? [['start']] : []
  switch (event.type) {
    case 'prepared':
      if (phase !== 'creating' && phase !== 'starting') return null
      return { patch: { complete: true }, isRequest: true, actions: phase === 'starting' ? [['start']] : [] }
    case 'run': {
      if (container === undefined || !['idle', 'exited', 'restarting'].includes(phase)) return null
      const { bootId, fields, restartCount } = event
      return { isRequest: true,
        patch: { ...fields, state: 'created', complete: false, error: null, exitCode: null, oomKilled: false,
          container: { ...container, bootId, restartCount, isStopped: false } } }
    }
    case 'spawned':
      if (phase !== 'starting') return null
      return { patch: { complete: true, pid: event.pid, pidStart: event.pidStart, startedAt: event.at } }
    case 'set-up':
      return phase === 'starting' ? { patch: { state: 'running' }, isRequest: true, actions: [['start']] } : null
    case 'pause':
      if (phase !== 'running' || task.pid === null) return null
      return { patch: { paused: true }, isRequest: true, actions: [['pause']] }
    case 'unpause':
      return task.paused === true ? { patch: { paused: undefined }, actions: [['unpause']] } : null
    case 'stop':
      return task.pid === null ? null : { patch: { state: 'stopping' }, actions: lateStart }
    case 'adopted':
      return phase === 'stopping' ? { patch: { state: 'running' } } : null
    case 'exited': {
      if (hasEnded(task)) return null
      const { at, error, exitCode, oomKilled = task.oomKilled } = event
      const actions = [...lateStart]
      if (oomKilled) actions.push(['oom'])
      if (phase === 'stopping') actions.push(['stop'])
      return { patch: { state: 'exited', pid: null, pidStart: null, exitCode, finishedAt: at, error, oomKilled },
        actions: [...actions, die(exitCode)] }
    }
    case 'start-failed': {
      if (phase === 'creating' || phase === 'removing') return null
      const { error, exitCode = NOT_STARTED_EXIT_CODE } = event
      // Clients that wait for the exit need its event.
      return { patch: { state: 'exited', complete: true, pid: null, pidStart: null, exitCode, error },
        actions: hasEnded(task) ? [] : [...lateStart, die(exitCode)] }
    }
    case 'remove':
      // A task with a process needs no mark: the next daemon finds that it has ended, or undoes its start.
      if (container === undefined && task.command.length > 0) return null
      return { patch: { state: 'exited', remove: true, ...container && { complete: false } },
        actions: hasEnded(task) || phase === 'starting' ? [] : [die(0)] }
    case 'suspend':
      if (container?.isStopped !== false) return null
      return { ...policy({ isStopped: true })!, isRequest: true, actions: phase === 'restarting' ? [['stop']] : [] }
    case 'retried':
      return policy({ restartCount: event.restartCount })
    case 'boot': {
      if (container === undefined || container.bootId === event.bootId) return null
      const resumes = container.restart.policy === 'always' && task.startedAt !== null && phase !== 'removing'
      return policy({ bootId: event.bootId, isStopped: container.isStopped && !resumes })
    }
    case 'update': {
      // A new policy does not start a container that has exited.
      const isStopped = container!.isStopped || (hasEnded(task) && phase !== 'restarting')
      return { patch: { ...event.fields, container: { ...event.container, isStopped } }, isRequest: true,
        actions: [['update']] }
    }
  }
}

const die = (exitCode: number): TaskAction => ['die', { exitCode: String(exitCode) }]
