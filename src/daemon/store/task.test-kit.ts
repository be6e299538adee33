// Records of local tasks in each phase, with only the fields that the phase depends on.
import type { TaskPhase } from './task-phase.ts'
import type { TaskRecord } from './task-record.ts'

export const CONTAINER = { isStopped: false, restart: { policy: 'no', maxRetries: 0 }, restartCount: 0,
  bootId: 'boot1' }
export const ALWAYS = { ...CONTAINER, restart: { policy: 'always', maxRetries: 0 } }

const NO_RUN = { state: 'exited', pid: null, exitCode: 1, finishedAt: 'end' }
const FIELDS = {
  creating: { ...NO_RUN, complete: false, container: CONTAINER },
  idle: { ...NO_RUN, startedAt: null, finishedAt: null, container: { ...CONTAINER, isStopped: true } },
  starting: { state: 'created', complete: false, pid: null },
  running: {},
  paused: { paused: true },
  stopping: { state: 'stopping' },
  exited: NO_RUN,
  restarting: { ...NO_RUN, container: ALWAYS },
  removing: { ...NO_RUN, remove: true },
}

export function taskIn(phase: TaskPhase, fields: object = {}): TaskRecord {
  return { id: 'id', name: 'web', command: ['sleep'], state: 'running', complete: true, pid: 7, exitCode: null,
    remove: false, oomKilled: false, createdAt: '2026-01-01T00:00:00Z', startedAt: 'start', finishedAt: null,
    endpoints: [], container: undefined, ...FIELDS[phase], ...fields } as unknown as TaskRecord
}
