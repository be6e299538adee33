// Which event has which effect in each phase of a task.
import test from 'ava'
import { firstState, hasEnded, isAttached, isHalfMade, phaseOf, TASK_PHASES, transition } from './task-phase.ts'
import { TaskTable } from './task-table.ts'
import { ALWAYS, CONTAINER, taskIn } from './task.test-kit.ts'

const EXITED = { type: 'exited', exitCode: 3, at: 'now', error: null }
const RUN = { type: 'run', fields: {}, restartCount: 2, bootId: 'boot2' }

/** The next phase, "!" for a request, and the actions. Null: the event has no effect. */
function outcome(task, event): string | null {
  const next = transition(task, event)
  return next && [phaseOf({ ...task, ...next.patch }) + (next.isRequest === true ? '!' : ''),
    ...(next.actions ?? []).map(([action]) => action)].join(' ')
}

test('the phase follows from the stored fields', t => {
  t.deepEqual(TASK_PHASES.map(phase => phaseOf(taskIn(phase))), [...TASK_PHASES])
  for (const [fields, phase] of [
    [{ state: 'created' }, 'starting'],
    [{ state: 'created', command: [] }, 'running'],
    [{ complete: false }, 'starting'],
    [{ state: 'failed', complete: false }, 'exited'],
    [{ state: 'exited', container: CONTAINER }, 'exited'],
    [{ state: 'exited', container: CONTAINER, startedAt: null, finishedAt: 'end' }, 'exited'],
  ]) t.is(phaseOf(taskIn('running', fields)), phase, JSON.stringify(fields))
  t.deepEqual(['task', 'container', 'address'].map(firstState),
    [{ state: 'created', complete: false }, { state: 'exited', complete: false }, { state: 'created', complete: true }])
})

test('the phases without a run, with kernel objects, and with unfinished work', t => {
  const where = holds => TASK_PHASES.filter(phase => holds(taskIn(phase)))
  t.deepEqual(where(hasEnded), ['creating', 'idle', 'exited', 'restarting', 'removing'])
  t.deepEqual(where(isAttached), ['running', 'paused', 'stopping'])
  t.deepEqual(where(isHalfMade), ['creating', 'starting'])
  t.true(isHalfMade(taskIn('starting', { complete: true })))
})

test('a restart policy applies by exit code and attempts, unless a user has stopped the container', t => {
  for (const [policy, maxRetries, restartCount, exitCode, isStopped, phase] of [
    ['no', 0, 0, 1, false, 'exited'],
    ['always', 0, 0, 0, false, 'restarting'],
    ['unless-stopped', 0, 0, 0, true, 'exited'],
    ['on-failure', 0, 9, 1, false, 'restarting'],
    ['on-failure', 0, 0, 0, false, 'exited'],
    ['on-failure', 2, 1, 1, false, 'restarting'],
    ['on-failure', 2, 2, 1, false, 'exited'],
  ]) {
    const container = { restart: { policy, maxRetries }, restartCount, isStopped }
    t.is(phaseOf(taskIn('exited', { container, exitCode })), phase, JSON.stringify(container))
  }
})

for (const [event, outcomes] of [
  [{ type: 'prepared' }, { creating: 'exited!', starting: 'starting! start' }],
  [RUN, { idle: 'starting!', restarting: 'starting!' }],
  [{ type: 'spawned', pid: 8, pidStart: '1', at: 'now' }, { starting: 'starting' }],
  [{ type: 'set-up' }, { starting: 'starting! start' }],
  [{ type: 'pause' }, { running: 'paused! pause' }],
  [{ type: 'unpause' }, { paused: 'running unpause' }],
  [{ type: 'stop' }, { running: 'stopping', paused: 'stopping', stopping: 'stopping' }],
  [{ type: 'adopted' }, { stopping: 'running' }],
  [EXITED, { starting: 'exited die', running: 'exited die', paused: 'exited die', stopping: 'exited stop die' }],
  [{ type: 'start-failed', error: 'no' },
    { idle: 'idle', starting: 'exited die', running: 'exited die', paused: 'exited die', stopping: 'exited die',
      exited: 'exited', restarting: 'restarting' }],
  [{ type: 'remove' }, { creating: 'removing', idle: 'removing', restarting: 'removing' }],
  [{ type: 'suspend' }, { creating: 'creating!', restarting: 'exited! stop' }],
  [{ type: 'retried', restartCount: 1 }, { creating: 'creating', idle: 'idle', restarting: 'restarting' }],
  [{ type: 'boot', bootId: 'boot1' }, {}],
]) {
  test(`"${event.type}" has an effect only in its phases`, t => {
    const all = TASK_PHASES.map(phase => [phase, outcome(taskIn(phase), event)])
    t.deepEqual(Object.fromEntries(all.filter(([, next]) => next !== null)), outcomes)
  })
}

test('a process that ends during its setup has started too, and an OOM kill is reported', t => {
  const spawned = taskIn('starting', { pid: 8, complete: true })
  t.is(outcome(spawned, EXITED), 'exited start die')
  t.is(outcome(spawned, { type: 'stop' }), 'stopping start')
  t.is(outcome(taskIn('running'), { ...EXITED, oomKilled: true }), 'exited oom die')
  t.is(outcome(taskIn('running', { oomKilled: true }), EXITED), 'exited oom die')
})

test('a task without a process cannot be paused, and its removal is its end', t => {
  const task = taskIn('running', { pid: null, command: [] })
  t.is(outcome(task, { type: 'pause' }), null)
  t.is(outcome(task, { type: 'remove' }), 'removing die')
  t.is(outcome(taskIn('starting', { command: [] }), { type: 'remove' }), 'removing')
  t.false(transition(taskIn('idle'), { type: 'remove' }).patch.complete, 'the files of a container go next')
})

test('a run starts without the results of the last one, and a failed start has an exit code', t => {
  t.deepEqual(transition(taskIn('idle'), RUN).patch, { state: 'created', complete: false, error: null, exitCode: null,
    oomKilled: false, container: { ...CONTAINER, bootId: 'boot2', restartCount: 2 } })
  t.like(transition(taskIn('starting'), { type: 'spawned', pid: 8 }).patch, { complete: true, pid: 8 })
  t.like(transition(taskIn('starting'), { type: 'start-failed', error: 'no' }).patch, { complete: true, exitCode: 128 })
})

test('a reboot resumes only a container with the policy "always" that has run before', t => {
  const stopped = { ...ALWAYS, isStopped: true }
  const isStoppedAfter = fields =>
    transition(taskIn('exited', { container: stopped, ...fields }), { type: 'boot', bootId: 'boot2' }).patch.container
      .isStopped
  const unlessStopped = { container: { ...stopped, restart: { policy: 'unless-stopped' } } }
  t.deepEqual([{}, { startedAt: null }, { remove: true }, unlessStopped, { container: CONTAINER }].map(isStoppedAfter),
    [false, true, true, true, false])
})

test('a new restart policy does not start a container that has exited', t => {
  const update = task => transition(task, { type: 'update', container: ALWAYS, fields: {} })
  const tasks = [taskIn('exited', { container: CONTAINER }), taskIn('running', { container: CONTAINER }),
    taskIn('restarting'), taskIn('running', { container: { ...CONTAINER, isStopped: true } })]
  t.deepEqual(tasks.map(task => update(task).patch.container.isStopped), [true, false, false, true])
  t.true(update(tasks[0]).isRequest)
})

test('on a full disk the table refuses a request, unless it is sure, and records what has happened', t => {
  const task = taskIn('running')
  const tasks = new TaskTable({ commit() {
    throw new Error('disk full')
  }, note() {} }, [task])
  const actions = []
  tasks.onAction = (_, [action]) => actions.push(action)
  t.throws(() => tasks.advance(task, { type: 'pause' }))
  t.is(phaseOf(task), 'running')
  t.deepEqual([tasks.advance(task, { type: 'pause' }, true), phaseOf(task)], [true, 'paused'])
  t.deepEqual([tasks.advance(task, { type: 'unpause' }), phaseOf(task)], [true, 'running'])
  t.false(tasks.advance(task, { type: 'unpause' }))
  tasks.delete(task)
  tasks.advance(task, EXITED)
  t.deepEqual([actions, phaseOf(task)], [['pause', 'unpause'], 'exited'], 'a removed task has no events')
})
