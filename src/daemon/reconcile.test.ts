import test from 'ava'
import { Rota, ROUND_TASKS_MAX } from './reconcile.ts'
import type { TaskRecord } from './store/state.ts'

const tasksOf = (count: number, more = {}): TaskRecord[] => Array.from({ length: count }, (_, n) =>
  ({ name: `task${n}`, complete: true, state: 'running', error: null, givenNetns: null, ...more }) as TaskRecord)

test('with few tasks, each is checked in every round, except those that have ended', t => {
  const rota = new Rota()
  const few = tasksOf(ROUND_TASKS_MAX)
  for (let round = 0; round < 3; round += 1) t.deepEqual(rota.take([...tasksOf(5, { state: 'exited' }), ...few]), few)
  t.deepEqual(rota.take(few.slice(1)), few.slice(1))
})

test('many tasks take turns, however many new ones arrive', t => {
  const rota = new Rota()
  const old = tasksOf(3 * ROUND_TASKS_MAX)
  const seen = [0, 1, 2].flatMap(round => rota.take([...tasksOf(round * 100), ...old]))
  t.deepEqual(seen, old)
})

test('tasks with a fault and containers of other engines do not wait for their turn', t => {
  const rota = new Rota()
  const urgent = [{ error: 'no' }, { givenNetns: {} }, { handedOver: {} }].flatMap(more => tasksOf(1, more))
  const all = [...tasksOf(200), ...urgent]
  for (let round = 0; round < 3; round += 1) {
    const due = rota.take(all)
    t.deepEqual(due.slice(0, 3), urgent)
    t.is(due.length, 3 + ROUND_TASKS_MAX)
  }
})

test('routed containers take turns', t => {
  t.is(new Rota().take(tasksOf(250, { givenNetns: {}, routed: true })).length, ROUND_TASKS_MAX)
})
