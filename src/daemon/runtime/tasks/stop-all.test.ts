// The stop command of the unit, with real processes, no daemon, and grace periods in virtual time.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { processStart } from '../../../kernel/process/processes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { stopAllTasks } from './stop-all.ts'
import { interruptedPath, TasksUnit } from './tasks-unit.ts'

const HOUR_MS = 3_600_000
/** Prints the signals that it gets, and exits when its stdin ends. */
const SERVER = `for (const name of ['SIGINT', 'SIGQUIT', 'SIGTERM']) process.on(name, () => console.log(name))
process.stdin.resume()
console.log('ready')`

function setUp(t: ExecutionContext) {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-stop-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const directory = join(root, 'unit')
  const unit = new TasksUnit(pino({ level: 'silent' }), directory)
  const clock = new FakeClock(0)
  const reports: string[] = []
  const start = async (name: string, signal: NodeJS.Signals, stopGraceMs: number, more = {}) => {
    const child = spawn(process.execPath, ['-e', SERVER], { detached: true })
    t.teardown(() => void child.kill('SIGKILL'))
    const exited = once(child, 'close')
    await once(child.stdout, 'data')
    const signals: string[] = []
    child.stdout.on('data', data => signals.push(String(data).trim()))
    const home = { id: name, netns: `absent-${name}`, directory: join(root, name), layer: null, cgroup: null }
    mkdirSync(home.directory)
    const task = { id: name, name, pid: child.pid, pidStart: processStart(child.pid!), tty: false, stopGraceMs }
    const register = (isSignaled = false) =>
      unit.register({ ...task, stopSignal: constants.signals[signal], ...more } as TaskRecord,
        { ...home, limiting: [] }, isSignaled)
    return { exited, signals, register, finish: () => child.stdin.end(),
      isMarked: () => existsSync(interruptedPath(home.directory)) }
  }
  const stopAll = () => {
    let isDone = false
    let waits = 0
    void stopAllTasks(directory, { clock, report: line => reports.push(line), onWait: () => waits += 1 })
      .then(() => isDone = true)
    /** Advances the clock, slowly enough that no grace period of an hour ends. */
    const runUntil = (holds: () => boolean, what: string) => until(() => (clock.advance(50), holds()), what)
    return { runUntil, waits: () => waits, isDone: () => isDone }
  }
  return { clock, directory, reports, start, stopAll }
}

test('all tasks get their own signals at once, and each is killed after its own grace period', async t => {
  const { clock, reports, start, stopAll } = setUp(t)
  const [database, deaf] = await Promise.all([start('database', 'SIGINT', 3 * HOUR_MS),
    start('deaf', 'SIGQUIT', HOUR_MS)])
  for (const task of [database, deaf]) task.register()
  const { isDone, runUntil, waits } = stopAll()
  await until(() => database.signals.length > 0 && deaf.signals.length > 0, 'both signals')
  t.true(database.isMarked() && deaf.isMarked())

  clock.advance(HOUR_MS)
  t.deepEqual(await deaf.exited, [null, 'SIGKILL'])
  const before = waits()
  await runUntil(() => waits() > before, 'another extension of the timeout')
  t.false(isDone())

  database.finish()
  t.deepEqual(await database.exited, [0, null])
  await runUntil(isDone, 'the end')
  t.deepEqual([database.signals, deaf.signals], [['SIGINT'], ['SIGQUIT']])
  t.deepEqual(reports, ['task "deaf" did not exit within its grace period of 3600 seconds; killing it'])
})

test('a task whose setup finishes during the stop is stopped too', async t => {
  const { start, stopAll } = setUp(t)
  const [first, late] = await Promise.all([start('first', 'SIGINT', HOUR_MS), start('late', 'SIGQUIT', HOUR_MS)])
  first.register()
  const { isDone, runUntil } = stopAll()
  late.register()
  await runUntil(() => late.signals.length > 0, 'the signal')
  t.deepEqual(late.signals, ['SIGQUIT'])
  for (const task of [first, late]) task.finish()
  await runUntil(isDone, 'the end')
})

test('a damaged record is reported, and another process with the PID of a task is left alone', async t => {
  const { directory, reports, start, stopAll } = setUp(t)
  const other = await start('other', 'SIGKILL', 0, { pidStart: '1' })
  other.register()
  writeFileSync(join(directory, 'damaged.json'), '{')
  const { isDone, runUntil } = stopAll()
  await runUntil(isDone, 'the end')
  other.finish()
  t.deepEqual(await other.exited, [0, null])
  t.false(other.isMarked())
  t.regex(reports.join('\n'), /^cannot stop the task in damaged\.json: [^\n]+$/)
})

test('a task that the daemon is already stopping gets its grace period, but no second signal', async t => {
  const { start, stopAll } = setUp(t)
  const [draining, other] = await Promise.all([start('draining', 'SIGINT', HOUR_MS), start('other', 'SIGINT', HOUR_MS)])
  draining.register(true)
  other.register()
  const { isDone, runUntil } = stopAll()
  await runUntil(() => other.signals.length > 0 && draining.isMarked(), 'both tasks to be handled')
  for (const task of [draining, other]) task.finish()
  await runUntil(isDone, 'the end')
  t.deepEqual([await draining.exited, draining.signals], [[0, null], []])
})
