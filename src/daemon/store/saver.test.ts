// Saving state while the disk fails: requests get the error, and other changes wait for the disk.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { SAVE_AGAIN_MS, Saver, type UnsavedFiles } from './saver.ts'

/** A disk that fails on demand, and a clock that the test advances. */
function world() {
  const disk = { isFull: false, value: 0, saved: 0, tries: 0 }
  const unsaved: UnsavedFiles = new Map()
  const clock = new FakeClock(77)
  const saver = new Saver({
    path: '/a/b', unsaved, clock, log: pino({ level: 'silent' }),
    write: () => {
      disk.tries += 1
      if (disk.isFull) throw new Error('disk full')
      disk.saved = disk.value
    },
  })
  return { disk, saver, unsaved, ring: () => clock.advance(SAVE_AGAIN_MS) }
}

test('a request is refused while the disk is full, and accepted afterwards', t => {
  const { disk, saver, unsaved } = world()
  disk.isFull = true
  t.throws(() => saver.save(), { message: 'disk full' })
  t.deepEqual([...unsaved.values()], [{ path: '/a/b', error: 'disk full', sinceMs: 77 }])
  disk.isFull = false
  disk.value = 2
  saver.save()
  t.is(disk.saved, 2)
  t.is(unsaved.size, 0)
})

test('a background change waits for the disk, and the latest state is saved', t => {
  const { disk, ring, saver, unsaved } = world()
  disk.isFull = true
  for (disk.value = 1; disk.value < 5; disk.value += 1) saver.saveSurely()
  t.is(disk.tries, 1, 'a full disk is not asked at each change')
  ring()
  t.is(disk.tries, 2)
  disk.isFull = false
  ring()
  t.is(disk.saved, 5)
  t.is(unsaved.size, 0)
  ring()
  t.is(disk.tries, 3, 'and then it is left alone')
})

test('closing tries once more, and then never again', t => {
  const { disk, ring, saver, unsaved } = world()
  disk.isFull = true
  saver.saveSurely()
  saver.close()
  t.is(disk.tries, 2)
  t.is(unsaved.size, 0)
  disk.isFull = false
  ring()
  saver.saveSurely()
  t.is(disk.tries, 2)
})

test('a change during a retry in the background is saved too', async t => {
  const clock = new FakeClock()
  const disk = { isFull: true, value: 1, saved: 0 }
  const saver = new Saver({ path: '/a/b', unsaved: new Map(), clock, log: pino({ level: 'silent' }), write: async () => {
    if (disk.isFull) throw new Error('disk full')
    disk.saved = await Promise.resolve(disk.value)
  } })
  saver.saveSurely()
  await nextTurn()
  disk.isFull = false
  clock.advance(SAVE_AGAIN_MS)
  disk.value = 2
  saver.saveSurely()
  await nextTurn()
  t.deepEqual([disk.saved, saver.isWaiting], [2, false])
})

test('a failure is logged once for each cause, and keeps the time of the first', t => {
  const [clock, unsaved, logged] = [new FakeClock(), new Map(), []]
  const causes = ['full', 'full', 'EIO']
  const log = { error: ({ err }) => logged.push(err.message), info: () => logged.push('saved') }
  const saver = new Saver({ path: '/a/b', unsaved, clock, log, write() {
    if (causes.length > 0) throw new Error(causes.shift())
  } })
  saver.saveSurely()
  clock.advance(2 * SAVE_AGAIN_MS)
  t.deepEqual([...unsaved.values()], [{ path: '/a/b', error: 'EIO', sinceMs: 0 }])
  for (let n = 0; n < 2; n += 1) saver.save()
  t.deepEqual([logged, clock.run(Infinity)], [['full', 'EIO', 'saved'], 0])
})

test('a write in the background that fails is not repeated for each change, nor after the close', async t => {
  const [clock, unsaved] = [new FakeClock(), new Map()]
  let tries = 0
  const saver = new Saver({ path: '/a/b', unsaved, clock, log: pino({ level: 'silent' }),
    write: () => Promise.reject(new Error(`try ${++tries}`)) })
  for (const step of ['saveSurely', 'saveSurely', 'close'] as const) {
    saver[step]()
    await nextTurn()
  }
  t.deepEqual([tries, unsaved.size, clock.run(Infinity)], [2, 0, 0])
})

test('retries do not pile up behind writes that take long to fail', async t => {
  const [clock, failures] = [new FakeClock(), []]
  const saver = new Saver({ path: '/a/b', unsaved: new Map(), clock, log: pino({ level: 'silent' }),
    write: () => new Promise((_resolve, reject) => failures.push(() => reject(new Error('EIO')))) })
  for (let n = 0; n < 4; n += 1) saver.saveSurely()
  const queued = []
  for (let n = 0; n < 6; n += 1) {
    failures.shift()()
    await nextTurn()
    clock.advance(SAVE_AGAIN_MS)
    queued.push(failures.length)
  }
  t.deepEqual(queued, [3, 2, 1, 1, 1, 1])
})
