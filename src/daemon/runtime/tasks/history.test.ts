// Which exited task is evicted at the task limit.
import test from 'ava'
import { nextEviction } from './history.ts'

/** `row` is the state in its row; null: it has none. */
const task = (name: string, slot: string | null, at: number, rest = {}) => ({ name,
  service: slot && { service: 's', slot, taskId: name }, createdAt: `${at}`, finishedAt: `${at}`, row: 'failed',
  ...rest })

function chosen(...tasks) {
  const rows = new Map(tasks.filter(({ row }) => row !== null).map(({ name, row }) => [`node/${name}`, { state: row }]))
  const link: any = { nodeId: 'node', records: { tasks: rows }, restoredTasks: new Map() }
  const eviction = nextEviction(tasks, link, ({ finishedAt }) => finishedAt !== null)
  return eviction && [eviction.task.name, eviction.isReplaced]
}

test('the oldest replaced task goes first, and the latest of a slot last', t => {
  t.deepEqual(chosen(task('only', '1', 1), task('b', '2', 3), task('a', '2', 2), task('c', '2', 4)), ['a', true])
  t.deepEqual(chosen(task('c', '2', 4), task('only', '1', 1)), ['only', false])
  t.deepEqual(chosen(task('of a removed service', '1', 1, { row: null })), ['of a removed service', false])
})

test('standalone tasks, running tasks and results that no row has stay', t => {
  t.is(chosen(task('standalone', null, 1), task('running', '1', 2, { finishedAt: null }),
    task('unreported', '2', 3, { row: 'running' }), task('job', '3', 4, { row: null, claim: { isJob: true } })),
    undefined)
})
