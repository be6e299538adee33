import { deepStrictEqual, ok } from 'node:assert/strict'
import test from 'ava'
import { makeRandom, pick } from '../../../base/prng.ts'
import type { RestoredTask } from '../orders.ts'
import { ENDED_STATES, type ServiceTaskRow, TASK_STATES, taskRow } from '../rows.ts'
import { taskOf } from '../services.test-kit.ts'
import { claimedState, restoredState, statusOf, type TaskEvent, type TaskState, transition } from './task-state.ts'

const task = 't'
const EVENTS = {
  settled: { type: 'settled' },
  delayed: { type: 'delayed', error: 'no address' },
  launched: { type: 'launched', hasImage: false },
  pulling: { type: 'launched', hasImage: true },
  released: { type: 'released' },
  dismissed: { type: 'dismissed', error: 'why' },
  removed: { type: 'dismissed', error: 'removed', isAtOnce: true },
  spared: { type: 'spared', isSpared: true },
  unspared: { type: 'spared', isSpared: false },
  signalled: { type: 'signalled' },
  lost: { type: 'lost' },
  forgotten: { type: 'forgotten', keepsPlace: false },
  placeKept: { type: 'forgotten', keepsPlace: true },
  prepared: { type: 'prepared', task },
  started: { type: 'started', task, container: 'c' },
  late: { type: 'late', task, error: 'slow' },
  running: { type: 'running', task, container: 'c' },
  listening: { type: 'listening', task, listens: 2 },
  unhealthy: { type: 'unhealthy', task, error: 'unhealthy' },
  refused: { type: 'refused', task, error: 'busy', isForGood: false },
  rejected: { type: 'refused', task, error: 'no such image', isForGood: true },
  exited: { type: 'ended', task, exitCode: 0 },
  crashed: { type: 'ended', task, exitCode: 1 },
  interrupted: { type: 'ended', task, exitCode: 0, isInterrupted: true },
} as const satisfies Record<string, TaskEvent>
type Name = keyof typeof EVENTS
const NAMES = Object.keys(EVENTS) as Name[]

const at = (ms: number) => ({ nowMs: ms, wallMs: ms })
const rowOf = (more: Partial<ServiceTaskRow> = {}) => taskRow.parse(taskOf('web.1@n1', 'assigned', more))
/** The nth event happens at n seconds. */
const after = (names: readonly Name[], row = rowOf()): TaskState =>
  names.reduce((state, name, n) => transition(state, EVENTS[name], at((n + 1) * 1000)), claimedState(row))
const nameOf = (state: TaskState): string => (state.phase === 'ended' ? state.outcome : state.phase)

/** By event: the next phase, or the outcome of a task that ends. Other events must change nothing. */
type Next = Partial<Record<Name, string>>
const WITHDRAWN: Next = { dismissed: 'shutdown', removed: 'shutdown', lost: 'failed' }
const ENDS: Next = {
  lost: 'failed',
  refused: 'failed',
  rejected: 'rejected',
  exited: 'complete',
  crashed: 'failed',
  interrupted: 'shutdown',
}
const PREPARES: Next = { ...WITHDRAWN, ...ENDS, unhealthy: 'shutdown', started: 'starting', running: 'running' }
const LEAVES: Next = {
  lost: 'failed',
  refused: 'shutdown',
  rejected: 'shutdown',
  exited: 'shutdown',
  crashed: 'shutdown',
  interrupted: 'shutdown',
}
const all = (phase: string, ...names: Name[]): Next => Object.fromEntries(names.map(name => [name, phase]))
const STARTING: Name[] = ['settled', 'launched']
const RUNNING: Name[] = [...STARTING, 'started', 'running']

const TABLE: [path: Name[], phase: string, row: string, next: Next][] = [
  [[], 'claimed', 'assigned running', { ...WITHDRAWN, settled: 'waiting' }],
  [['settled'], 'waiting', 'preparing running', { ...WITHDRAWN, delayed: 'waiting', launched: 'starting',
    pulling: 'preparing' }],
  [['settled', 'pulling'], 'preparing', 'preparing running', { ...PREPARES, prepared: 'standby',
    listening: 'preparing' }],
  [['settled', 'pulling', 'prepared'], 'standby', 'preparing running', { ...PREPARES, released: 'starting',
    delayed: 'standby', listening: 'standby' }],
  [STARTING, 'starting', 'starting running',
    { ...ENDS, ...all('starting', 'started', 'late', 'listening'),
      ...all('cancelled', 'dismissed', 'removed', 'unhealthy'), running: 'running' }],
  [[...STARTING, 'started'], 'starting', 'starting running',
    { ...ENDS, ...all('starting', 'late', 'listening'), ...all('draining', 'dismissed', 'removed', 'unhealthy'),
      running: 'running' }],
  [RUNNING, 'running', 'running running',
    { ...ENDS, ...all('running', 'delayed', 'listening'), ...all('draining', 'dismissed', 'removed', 'unhealthy') }],
  [[...STARTING, 'dismissed'], 'cancelled', 'starting shutdown',
    { ...LEAVES, ...all('cancelled', 'late', 'listening'), ...all('draining', 'started', 'running') }],
  [[...RUNNING, 'dismissed'], 'draining', 'draining shutdown',
    { ...LEAVES, ...all('draining', 'spared', 'started', 'listening'), signalled: 'stopping' }],
  [[...RUNNING, 'dismissed', 'signalled'], 'stopping', 'draining shutdown', { ...LEAVES, listening: 'stopping' }],
  [[...STARTING, 'started', 'unhealthy', 'signalled'], 'stopping', 'starting shutdown',
    { ...LEAVES, ...all('stopping', 'late', 'running', 'listening'), ...all('failed', 'exited', 'crashed') }],
  [[...RUNNING, 'crashed'], 'failed', 'failed running', { forgotten: 'failed', placeKept: 'shutdown' }],
]
for (const [path, phase, row, next] of TABLE) {
  test(`every event in ${phase}, after [${path.join(', ')}]`, t => {
    const state = after(path)
    t.is(nameOf(state), phase)
    t.is(`${statusOf(state).state} ${statusOf(state).desired}`, row)
    for (const name of NAMES) {
      if (next[name] === undefined) t.deepEqual(after([...path, name]), state, name)
      else t.is(nameOf(after([...path, name])), next[name], name)
    }
  })
}

test('the row shows the time of its last change of state, and the last reason', t => {
  t.like(statusOf(after(['settled', 'delayed'])), { stateAt: 1000, error: 'no address' })
  t.like(statusOf(after(['settled', 'delayed', 'pulling'])), { stateAt: 1000, error: '' })
  t.like(statusOf(after([...RUNNING, 'dismissed', 'signalled'])), { stateAt: 5000, error: 'why' })
  t.like(statusOf(after([...RUNNING, 'dismissed', 'signalled', 'crashed'])), { stateAt: 7000, error: 'why',
    exitCode: 1 })
})

test('a standby task does not start before it is released, even without an image', t => {
  t.is(after(STARTING, rowOf({ standby: 'preparing' })).phase, 'preparing')
})

test('a task of a job completes only if it exits before the stop signal', t => {
  const job = rowOf({ isJob: true })
  t.is(nameOf(after([...RUNNING, 'dismissed', 'exited'], job)), 'complete')
  t.is(nameOf(after([...RUNNING, 'dismissed', 'signalled', 'exited'], job)), 'shutdown')
})

test('a drain restarts when the task is no longer spared', t => {
  t.like(after([...RUNNING, 'dismissed', 'spared']), { stop: { soonestMs: 6000, latestMs: 8000 } })
  t.like(after([...RUNNING, 'dismissed', 'spared', 'unspared']), { stop: { soonestMs: 8000, latestMs: 10_000 } })
})

const LOCALS = ['starting', 'running', 'ended', 'none'] as const
const restored = (row: Partial<ServiceTaskRow>, local: RestoredTask['local']): TaskState =>
  restoredState({ id: task, row: rowOf(row), local, container: local === 'none' ? null : 'c', exitCode: 0 }, at(0))
const RESTORED: [row: Partial<ServiceTaskRow>, byLocal: string[]][] = [
  [{ state: 'preparing' }, ['starting', 'running', 'complete', 'failed']],
  [{ state: 'starting' }, ['starting', 'running', 'complete', 'failed']],
  [{ state: 'running' }, ['running', 'running', 'complete', 'failed']],
  [{ state: 'starting', desired: 'shutdown' }, ['draining', 'draining', 'shutdown', 'failed']],
  [{ state: 'draining', desired: 'shutdown', isJob: true }, ['draining', 'draining', 'shutdown', 'failed']],
  [{ state: 'rejected' }, ['rejected', 'rejected', 'rejected', 'rejected']],
]
test('a new daemon derives the state from the row and the process', t => {
  for (const [row, byLocal] of RESTORED)
    t.deepEqual(LOCALS.map(local => nameOf(restored(row, local))), byLocal, row.state)
})

const PHASES = ['claimed', 'waiting', 'preparing', 'standby', 'starting', 'running', 'cancelled', 'draining',
  'stopping', 'ended']
const rankOf = ({ state }: Pick<ServiceTaskRow, 'state'>): number =>
  ENDED_STATES.includes(state) ? TASK_STATES.length : TASK_STATES.indexOf(state)

test('no sequence of events takes a task back, or starts or stops it twice', t => {
  const random = makeRandom(1)
  const seen = new Set<string>()
  const gentle = NAMES.filter(name => !(name in LEAVES))
  for (let run = 0; run < 1000; run += 1) {
    const row = rowOf([{}, { isJob: true as const }, { standby: 'preparing' as const }][run % 3])
    const isAdopted = run % 5 === 0
    let state = isAdopted ? restored(RESTORED[pick(random, RESTORED.length)]![0], LOCALS[pick(random, 4)]!)
      : claimedState(row)
    const orders = { launched: Number(isAdopted), signalled: 0 }
    for (let n = 1; n <= 40; n += 1) {
      // Most events that end a task are left out at first, so that the late states are reached.
      const names = n < 30 ? gentle : NAMES
      const event = EVENTS[names[pick(random, names.length)]!]
      const next = transition(Object.freeze(state), event, at(n))
      const [before, now] = [statusOf(state), statusOf(next)]
      const what = `run ${run}: ${event.type} in ${state.phase}`
      if (next !== state && (event.type === 'launched' || event.type === 'signalled'))
        ok(++orders[event.type] === 1, what)
      ok(PHASES.indexOf(next.phase) >= PHASES.indexOf(state.phase), what)
      ok(rankOf(now) >= rankOf(before), what)
      ok(before.desired === 'running' || now.desired === 'shutdown', what)
      ok(rankOf(now) === rankOf(before) ? now.stateAt === before.stateAt : now.stateAt === n, what)
      if (state.phase === 'ended' && event.type !== 'forgotten') deepStrictEqual(next, state, what)
      seen.add(next.phase)
      state = next
    }
  }
  t.deepEqual([...seen].sort(), PHASES.toSorted())
})
