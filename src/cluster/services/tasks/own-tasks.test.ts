// Which service tasks a node keeps across a restart of its daemon.
import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { VALUE_OCTETS_MAX } from '../../tables/rows.ts'
import { deciderOf } from '../placement/decide.ts'
import { makeDrainCounters } from './drains.ts'
import { ClusterFacts, type TaskFact } from '../facts.ts'
import type { LocalEvent, RestoredTask } from '../orders.ts'
import { HISTORY_TOTAL_MAX } from '../placement/restarts.ts'
import type { ServiceTaskState } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { CheckedOrchestrator } from '../snapshots.test-kit.ts'
import { templateOf } from '../templates.ts'
import { OwnTasks } from './own-tasks.ts'

/** The ended tasks of "web" that a starting daemon discards. */
function forgottenOf(replicas: number, state: ServiceTaskState, container: string | null) {
  const task = taskOf('web.1@n1', state, { desired: 'shutdown', container })
  const { id, node: _, isHidden: __, ...row } = task
  const restored: RestoredTask = { id, row, local: container === null ? 'none' : 'ended', container,
    exitCode: 0 }
  const machine = new CheckedOrchestrator({ node: 'n1', makeId: () => 'x', restored: [restored],
    drainCounters: makeDrainCounters() },
    { nowMs: 0, wallMs: 0 })
  return machine.step({ nowMs: 10, wallMs: 10 }, { nodes: [nodeOf('n1')], tasks: [task],
    services: [serviceOf('web', replicas)], rollouts: new Map(), rows: new Map(), leases: new Map(),
    networks: new Map(), mayJudge: true, isFollowed: true }, []).forgets
}

const rows: [name: string, ...Parameters<typeof forgottenOf>, forgotten: string[]][] = [
  ['one that has failed', 1, 'failed', 'c', []],
  ['one that an update has ended', 1, 'shutdown', 'c', []],
  ['one that was withdrawn before it ran', 1, 'shutdown', null, ['web.1@n1']],
  ['one whose slot is not wanted any more', 0, 'shutdown', 'c', ['web.1@n1']],
]
for (const [name, replicas, state, container, forgotten] of rows) {
  test(`what a new daemon forgets: ${name}`, t =>
    t.deepEqual(forgottenOf(replicas, state, container), forgotten))
}

test('beyond its share of the history, a node forgets its oldest tasks, but not the last of a slot that has run', t => {
  const tasks = ['1', '1', '1', '1', '2', '2', '3'].map((slot, n) => {
    const hasRun = n !== 5
    return taskOf(`web.${slot}@n0`, hasRun ? 'failed' : 'rejected',
      { id: `t${n}`, createdAt: n, stateAt: n, container: hasRun ? 'c' : null })
  })
  for (const [share, forgotten] of [[3, []], [1, ['t1', 't0']], [0, ['t2', 't1', 't0']]] as const) {
    const own = new OwnTasks('n0', tasks.map(({ id, ...row }) =>
      ({ id, row, local: 'ended', container: row.container, exitCode: 1 })), { nowMs: 0, wallMs: 0 })
    const decider = deciderOf({ nodes: [nodeOf('n0')], services: [serviceOf('web', 3)], rollouts: new Map(), tasks })
    for (const task of own) t.false(own.forget(task, decider.planOf(task.row), { nowMs: 0, wallMs: 0 }))
    t.deepEqual(own.takeSurplusHistory(Math.floor(HISTORY_TOTAL_MAX / (share + 1)) + 1), [...forgotten])
    t.is([...own].length, tasks.length - forgotten.length)
  }
})

/** One node with the single-replica service "web". Its clock advances with each step. */
function nodeWith(restored: RestoredTask[] = []) {
  let nowMs = 0
  let ids = 0
  const machine = new CheckedOrchestrator({ node: 'n1', makeId: () => `task${ids += 1}`, restored,
    drainCounters: makeDrainCounters() }, { nowMs, wallMs: nowMs })
  let replicas = 1
  let tasks: TaskFact[] = []
  return {
    scale(to: number) { replicas = to },
    /** @returns the row of each task, and the orders */
    step(afterMs: number, ...events: LocalEvent[]) {
      nowMs += afterMs
      const orders = machine.step({ nowMs, wallMs: nowMs }, { nodes: [nodeOf('n1')], tasks,
        services: [serviceOf('web', replicas)], rollouts: new Map(), rows: new Map(), leases: new Map(),
        networks: new Map(), mayJudge: true, isFollowed: true }, events)
      const rows = orders.writes.flatMap(({ key, value }) => value === null ? []
        : [[key.slice(3), JSON.parse(new TextDecoder().decode(value))] as const])
      const written = new Set(rows.map(([id]) => id))
      tasks = [...tasks.filter(({ id }) => !written.has(id)),
        ...rows.map(([id, row]) => ({ ...row, id, node: 'n1', isHidden: false }))]
      return { ...orders, row: (id: string) => tasks.find(task => task.id === id)!,
        orders: orders.starts, starts: orders.starts.map(({ task }) => task) }
    },
  }
}

const container = 'c'

test('only the rows between a claim and its running task may wait, and none of a task with mounts', t => {
  for (const mounts of [[], [{ type: 'volume', source: 'data', target: '/data' }]]) {
    const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
    facts.services.set('web', serviceOf('web', 1, { mounts }))
    const tasks = new OwnTasks('n1', [], { nowMs: 0, wallMs: 0 })
    const { id, node: _, isHidden: __, ...row } = taskOf('web.1@n1', 'assigned')
    const own = tasks.add(id, row, 0)
    const events = [{ type: 'listening' }, { type: 'settled' }, { type: 'launched' }, { type: 'running', container }]
    t.deepEqual(events.map(event => {
      own.apply(event, { nowMs: 0, wallMs: 0 })
      const { key, mayWait } = tasks.write(id, facts)!
      facts.tasks.set(key, own.fact)
      return mayWait === true
    }), [false, mounts.length === 0, mounts.length === 0, false])
  }
})

test('a task that gets unhealthy is drained, stopped, and counts as failed', t => {
  const node = nodeWith()
  t.deepEqual(node.step(1).starts, ['task1'])
  t.is(node.step(1, { type: 'started', task: 'task1', container }).row('task1').state, 'starting')
  t.is(node.step(1, { type: 'late', task: 'task1', error: 'why' }).row('task1').error, 'why')
  t.like(node.step(1, { type: 'running', task: 'task1', container }).row('task1'),
    { state: 'running', container, error: '' })
  const ill = node.step(1, { type: 'unhealthy', task: 'task1', error: 'unhealthy: refused' })
  t.like(ill.row('task1'), { state: 'draining', desired: 'shutdown', error: 'unhealthy: refused' })
  t.deepEqual(ill.stops, [], 'its connections have a moment')
  t.deepEqual(node.step(1000).stops, ['task1'])
  t.like(node.step(1, { type: 'ended', task: 'task1', exitCode: 143 }).row('task1'),
    { state: 'failed', error: 'unhealthy: refused', exitCode: 143 })
  t.deepEqual(node.step(4990).starts, [])
  t.deepEqual(node.step(10).starts, ['task2'], 'after the restart delay')
})

test('a task reports how many ports it listens on, and its successor is expected to do the same', t => {
  const node = nodeWith()
  t.is(node.step(1).orders[0]!.listens, null, 'nothing is known')
  node.step(1, { type: 'started', task: 'task1', container })
  t.false('listens' in node.step(1, { type: 'running', task: 'task1', container }).row('task1'))
  t.is(node.step(1, { type: 'listening', task: 'task1', listens: 2 }).row('task1').listens, 2)
  node.step(1, { type: 'ended', task: 'task1', exitCode: 1 })
  t.like(node.step(5000).orders[0], { task: 'task2', listens: 2 })
})

test('why a process exited is reported, even if the daemon was down at the time', t => {
  const error = 'out of memory (limit 512 MiB)'
  const node = nodeWith()
  node.step(1)
  node.step(1, { type: 'started', task: 'task1', container })
  const { isHidden: _, id, node: __, ...row } = node.step(1, { type: 'running', task: 'task1', container }).row('task1')
  const failed = { state: 'failed', error: `task: non-zero exit (137): ${error}`, exitCode: 137 }
  t.like(node.step(1, { type: 'ended', task: 'task1', exitCode: 137, error }).row('task1'), failed)
  const after = nodeWith([{ id, row, local: 'ended', container, exitCode: 137, error }])
  t.like(after.step(1).row('task1'), failed)
})

test('a task that never gets healthy is stopped at once, because it got no traffic', t => {
  const node = nodeWith()
  node.step(1)
  node.step(1, { type: 'started', task: 'task1', container })
  t.deepEqual(node.step(1, { type: 'unhealthy', task: 'task1', error: 'unhealthy' }).stops, ['task1'])
  t.like(node.step(1, { type: 'ended', task: 'task1', exitCode: null }).row('task1'),
    { state: 'failed', error: 'unhealthy', container }, 'its output can be found')
})

test('a task that is no longer needed is stopped without waiting for its health', t => {
  const node = nodeWith()
  node.step(1)
  node.step(1, { type: 'started', task: 'task1', container })
  node.scale(0)
  t.deepEqual(node.step(1).stops, ['task1'])
  t.like(node.step(1, { type: 'ended', task: 'task1', exitCode: 143 }).row('task1'), { state: 'shutdown' })
})

test('a task that was given up while starting is stopped as soon as it has started', t => {
  const node = nodeWith()
  node.step(1)
  node.scale(0)
  t.deepEqual(node.step(1).stops, [])
  t.deepEqual(node.step(1, { type: 'started', task: 'task1', container }).stops, ['task1'])
})

const START_FIRST = { ...serviceOf('web', 1).spec.update, order: 'start-first' as const }
const rests: [name: string, others: string[], order: 'start-first' | 'stop-first', atMs: number][] = [
  ['at once when updates stop first', ['n2'], 'stop-first', 0],
  ['at once when no other node takes its task', [], 'start-first', 0],
  ['after a while when none does so, as one of an older release', ['n2'], 'start-first', 15_000],
]
for (const [name, others, order, atMs] of rests) {
  test(`a drained node gives up a task: ${name}`, t => {
    const service = serviceOf('web', 1, {}, { update: { ...START_FIRST, order } })
    const { id, node: _, isHidden: __, ...row } = taskOf('web.1@n1', 'running', { template: templateOf(service) })
    const machine = new CheckedOrchestrator({ node: 'n1', makeId: () => 'x', drainCounters: makeDrainCounters(),
      restored: [{ id, row, local: 'running', container, exitCode: null }] }, { nowMs: 0, wallMs: 0 })
    const nodes = [nodeOf('n1', { availability: 'drain' }), ...others.map(other => nodeOf(other))]
    for (let nowMs = 0; nowMs <= atMs; nowMs += 500) {
      const { writes } = machine.step({ nowMs, wallMs: nowMs }, { nodes, tasks: [], services: [service],
        rollouts: new Map(), rows: new Map(), leases: new Map(), networks: new Map(), mayJudge: true,
        isFollowed: true }, [])
      const { state } = JSON.parse(new TextDecoder().decode(writes[0]!.value!))
      t.is(state, nowMs < atMs ? 'running' : 'draining', `after ${nowMs} ms`)
    }
  })
}

test('a new daemon waits for the health of a task that was not in service yet', t => {
  const { id: _, node: __, isHidden: ___, ...row } = taskOf('web.1@n1', 'starting',
    { template: templateOf(serviceOf('web', 1)) })
  const node = nodeWith([{ id: 'old', row, local: 'starting', container, exitCode: null }])
  t.like(node.step(1).row('old'), { state: 'starting', container: null })
  t.like(node.step(1, { type: 'running', task: 'old', container }).row('old'), { state: 'running', container })
})

test('the error of a task is truncated to what its row can hold', t => {
  for (const error of ['\u0001'.repeat(1000), '\ud83d'.repeat(1000), 'я'.repeat(3000), 'x'.repeat(5000)]) {
    const { id, node: _, isHidden: __, ...row } = taskOf('web.1@n1', 'assigned')
    const now = { nowMs: 0, wallMs: 0 }
    const tasks = new OwnTasks('n1', [], now)
    tasks.add(id, row, 0).apply({ type: 'dismissed', error }, now)
    const value = tasks.write(id, new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() }))!.value!
    t.true(value.length <= VALUE_OCTETS_MAX && value.length > VALUE_OCTETS_MAX - 6)
    t.true(error.startsWith(JSON.parse(new TextDecoder().decode(value)).error))
  }
})
