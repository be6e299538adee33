import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { syncPath } from '../../base/durable-files.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { syncs } from '../../base/syncs.test-kit.ts'
import { DiskWatch } from './disk-watch.ts'

const LIMIT = 20

function setUp(t: ExecutionContext) {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-watch-`)
  const clock = new FakeClock()
  const changes: string[] = []
  const disk = { syncSeconds: 0, refusal: null as Error | null }
  syncs.background = () => new Promise<void>(resolve => clock.after(1000 * disk.syncSeconds, resolve))
  const sync = (): Promise<void> => syncPath(directory)
  const watch = new DiskWatch({ directory, clock, limitSeconds: LIMIT,
    probe: () => disk.refusal === null ? sync() : Promise.reject(disk.refusal),
    onChange: problem => changes.push(problem?.fault ?? 'works') })
  t.teardown(() => {
    syncs.background = () => null
    watch.close()
    rmSync(directory, { recursive: true })
  })
  const pass = async (seconds: number): Promise<void> => {
    for (let n = 0; n < seconds; n += 1) {
      clock.advance(1000)
      await nextTurn()
      await nextTurn()
    }
  }
  return { changes, clock, disk, pass, sync, watch }
}

test.serial('slow syncs that follow and overlap each other are no fault', async t => {
  const { changes, disk, pass, sync } = setUp(t)
  disk.syncSeconds = 15
  for (let n = 0; n < 10; n += 1) {
    void sync()
    await pass(10)
  }
  t.deepEqual(changes, [])
})

test.serial('a sync over the limit is a fault, until a later one stays within it', async t => {
  const { changes, disk, pass, sync, watch } = setUp(t)
  disk.syncSeconds = 25
  void sync()
  await pass(LIMIT)
  t.deepEqual(changes, [])
  await pass(1)
  t.regex(watch.problem!.reason, /^a sync of \S+ has taken more than 20 s; check/)
  await pass(100)
  t.deepEqual(changes, ['hung'])
  disk.syncSeconds = 8
  await pass(40)
  t.deepEqual(changes, ['hung', 'works'])
})

test.serial('the time in which the process did not run does not count', async t => {
  const { changes, clock, disk, pass, sync } = setUp(t)
  disk.syncSeconds = 62
  void sync()
  clock.leap(60_000)
  await pass(30)
  t.deepEqual(changes, [])
})

test.serial('the syncs of another directory do not count', async t => {
  const { changes, disk, pass } = setUp(t)
  disk.syncSeconds = 25
  void syncPath(tmpdir())
  await pass(30)
  t.deepEqual(changes, [])
})

test.serial('failures are a fault when they last, and until the probe succeeds too', async t => {
  const { changes, disk, pass, watch } = setUp(t)
  const failFor = async (seconds: number): Promise<void> => {
    for (let n = 0; n < seconds; n += 1) {
      await t.throwsAsync(watch.follow(Promise.reject(new Error('EIO'))), { message: 'EIO' })
      await pass(1)
    }
  }
  for (let n = 0; n < 2; n += 1) {
    await failFor(LIMIT)
    await watch.follow(Promise.resolve())
  }
  t.deepEqual(changes, [])
  await failFor(LIMIT + 1)
  t.deepEqual(watch.problem, { fault: 'failing', reason: 'EIO' })
  disk.refusal = new Error('disk full')
  await watch.follow(Promise.resolve())
  await pass(5)
  t.deepEqual(watch.problem, { fault: 'failing', reason: 'disk full' })
  disk.refusal = null
  await pass(3)
  t.deepEqual(changes, ['failing', 'works'])
})

test.serial('the timer runs only while there is something to watch', async t => {
  const { changes, clock, disk, pass, sync, watch } = setUp(t)
  const ticks = (): number => clock.run(clock.nowMs() + 5000)
  void sync()
  await pass(3)
  t.is(ticks(), 0)
  disk.syncSeconds = 1000
  void sync()
  await pass(1)
  t.is(ticks(), 5)
  watch.close()
  await t.throwsAsync(watch.follow(Promise.reject(new Error('EIO'))))
  t.deepEqual([ticks(), changes], [0, []])
})
