// What the daemon does while tapmesh-tasks.service stops and starts. The test takes the part of the unit.
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { processes } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { interruptedPath, type StopOrder, UNIT_DIRECTORY_VARIABLE } from '../../daemon/runtime/tasks/tasks-unit.ts'
import { startTestDaemon } from './daemon.test-kit.ts'

async function setUp(t: ExecutionContext) {
  const directory = process.env[UNIT_DIRECTORY_VARIABLE] = mkdtempSync(join(tmpdir(), 'tapmesh-unit-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const active = join(directory, 'active')
  const orders = () =>
    readdirSync(directory).filter(name => name.endsWith('.json'))
      .map(name => JSON.parse(readFileSync(join(directory, name), 'utf8')) as StopOrder)
  const unit = {
    orders,
    start: () => writeFileSync(active, ''),
    beginStop() {
      rmSync(active)
      for (const { home } of orders()) writeFileSync(interruptedPath(home.directory), '')
    },
    exitAll(code: number) {
      for (const { pid } of orders()) processes.get(pid!)!.exit(code)
    },
  }
  unit.start()
  const daemon = await startTestDaemon(t)
  const { client, logged } = daemon
  await client.initCluster({})
  await client.createNetwork({ name: 'net', attachable: true })
  return {
    ...daemon,
    directory,
    unit,
    states: async (service: string) => (await client.serviceTasks(service)).map(({ state }) => state),
    untilHeld: () => until(() => logged.some(line => line.includes('no task starts until')), 'a start to be held'),
  }
}

for (const isDaemonUp of [true, false]) {
  const when = isDaemonUp ? 'while the daemon runs' : 'without a daemon'
  test.serial(`tasks that the unit stops ${when} return with it, unless they are never restarted`, async t => {
    const { client, processOf, restart, states, unit, untilHeld } = await setUp(t)
    const services = {
      clean: { restart: { condition: 'on-failure' } },
      limited: { restart: { maxAttempts: 0 } },
      job: { mode: 'replicated-job' },
      once: { restart: { condition: 'none' } },
    } as const
    for (const [name, more] of Object.entries(services)) {
      await client.createService({ name, command: ['app'], ...more })
      await until(async () => (await states(name)).join() === 'running', `${name} to run`)
    }
    const stop = () => {
      unit.beginStop()
      unit.exitAll(0)
    }
    if (isDaemonUp) stop()
    else await restart(stop)
    await until(async () => (await client.tasks()).every(({ state }) => state === 'exited'), 'the exits')
    await untilHeld()
    t.deepEqual(unit.orders(), [])

    unit.start()
    for (const name of ['clean', 'limited', 'job']) {
      await processOf(name)
      await until(async () => (await states(name)).includes('running'), `${name} to run again`)
      t.deepEqual(await states(name), ['running', 'shutdown'], name)
    }
    t.deepEqual(await states('once'), ['complete'])
  })
}

test.serial('a daemon records how to stop the tasks of an earlier release', async t => {
  const { client, directory, restart, unit } = await setUp(t)
  const { id, pid } = await client.runTask({ command: ['app'], networks: [{ network: 'net' }], stopSignal: 'SIGINT',
    stopGraceMs: 600_000 })
  await restart(() => rmSync(join(directory, `${id}.json`)))
  t.like(unit.orders(), [{ id, pid, stopSignal: 2, stopGraceMs: 600_000 }])
})

test.serial('run waits for the unit to start, and fails if it does not', async t => {
  const { client, unit, untilHeld } = await setUp(t)
  const run = () => client.runTask({ command: ['app'], networks: [{ network: 'net' }] })
  unit.beginStop()
  const running = run()
  await untilHeld()
  unit.start()
  t.like(await running, { state: 'running' })
  unit.beginStop()
  await t.throwsAsync(run(), { message: /tapmesh-tasks\.service is not running/ })
  t.is((await client.tasks()).length, 1)
})

test.serial('stop does not repeat the signal that the unit has sent', async t => {
  const { client, processOf, unit } = await setUp(t)
  await client.runTask({ name: 'db', command: ['app'], networks: [{ network: 'net' }], stopSignal: 'SIGINT' })
  const db = await processOf('db')
  unit.beginStop()
  await client.stopTask('db', 0)
  t.deepEqual(db.signals, ['SIGKILL'])
})

test.serial('the unit learns that stop has sent the signal', async t => {
  const { client, processOf, unit } = await setUp(t)
  await client.runTask({ name: 'db', command: ['app'], networks: [{ network: 'net' }], stopSignal: 'SIGUSR1' })
  const db = await processOf('db')
  t.like(unit.orders(), [{ isSignaled: false }])
  const stopped = client.stopTask('db', 600_000)
  await until(() => db.signals.length > 0, 'the signal')
  t.like(unit.orders(), [{ isSignaled: true }])
  db.exit(0)
  await stopped
})
