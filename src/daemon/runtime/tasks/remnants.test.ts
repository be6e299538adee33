import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { Remnants, UNKNOWN_GRACE_MS } from './remnants.ts'

const SLOT = { service: 'db', slot: '1' }
const TASK = { id: 'a', service: { ...SLOT, taskId: 't' }, stopSignal: 2, stopGraceMs: 3000, tty: false }

/** Task "a" has the process 7, which ignores all signals. */
function setUp(t: ExecutionContext) {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-remnants-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  mkdirSync(join(root, 'a'))
  const clock = new FakeClock(0)
  const running = new Map([['a', [7]]])
  const signals = new Set<string | number>()
  const remnants = new Remnants({ clock, log: pino({ level: 'silent' }), directoryOf: id => join(root, id) }, {
    list: () => new Map(running),
    requestStop: (_id, _pids, { stopSignal }) => signals.add(stopSignal),
    kill: () => signals.add('SIGKILL'),
  })
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 250) {
      await nextTurn()
      clock.advance(250)
    }
    await nextTurn()
  }
  return { pass, remnants, running, signals }
}

test('a service task without a record gets its own signal and grace period, and stays until it is gone', async t => {
  const { pass, remnants, running, signals } = setUp(t)
  remnants.saveOwner(TASK)
  remnants.stopUnrecorded(() => false, new Map())
  await pass(2500)
  t.deepEqual([...signals], [2])
  await pass(20_000)
  t.deepEqual([...signals], [2, 'SIGKILL'])
  await remnants.stopped()
  t.like(remnants.all.get('a'), { ...SLOT, pids: [7] })
  running.clear()
  await pass(6000)
  t.is(remnants.all.size, 0)
})

test('a task of an older release is identified by its row, and gets SIGTERM and a long grace period', async t => {
  const { pass, remnants, signals } = setUp(t)
  remnants.stopUnrecorded(() => false, new Map([['a', SLOT]]))
  await pass(UNKNOWN_GRACE_MS - 1000)
  t.deepEqual([...signals], [15])
})

test('standalone tasks and tasks with a record are left alone', t => {
  const { remnants, signals } = setUp(t)
  remnants.saveOwner({ ...TASK, service: null })
  remnants.stopUnrecorded(() => false, new Map())
  remnants.addSurvivor({ ...TASK, service: null })
  remnants.stopUnrecorded(() => true, new Map([['a', SLOT]]))
  t.deepEqual([signals.size, remnants.all.size], [0, 0])
})

test('a process that has survived SIGKILL occupies its slot', t => {
  const { remnants } = setUp(t)
  remnants.addSurvivor(TASK)
  t.like(remnants.all.get('a'), { ...SLOT, pids: [7] })
})
