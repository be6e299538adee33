// The order of jobs, and which requests a write holds up or fails.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { Disk } from './disk.ts'

const stateOf = (promise: Promise<unknown>) => Promise.race([promise.then(() => 'resolved'), nextTurn('waits')])

test('jobs run one at a time, also after a failure, and the last one leaves the disk idle', async t => {
  const disk = new Disk()
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
  const failed = t.throwsAsync(disk.run(() => first.promise), { message: 'EIO' })
  let hasStarted = false
  const result = disk.run(() => (hasStarted = true, second.promise))
  await nextTurn()
  t.false(hasStarted)
  first.reject(new Error('EIO'))
  await failed
  t.not(disk.lastJob, null)
  t.is(await stateOf(disk.settled()), 'waits')
  second.resolve('done')
  t.deepEqual([await result, disk.lastJob], ['done', null])
})

test('a request ends when the writes that it has required are durable, also those after an await', async t => {
  const disk = new Disk()
  const write = Promise.withResolvers<void>()
  const request = disk.durably(async () => {
    await nextTurn()
    disk.require(write.promise)
    return 7
  })
  await nextTurn()
  t.deepEqual([await stateOf(request), await stateOf(disk.saved())], ['waits', 'waits'])
  write.resolve()
  t.is(await request, 7)
})

test('the first failed write fails the requests in progress, and no later one', async t => {
  const disk = new Disk()
  for (const message of ['first', 'second']) disk.require(Promise.reject(new Error(message)))
  await t.throwsAsync(disk.saved(), { message: 'first' })
  await t.notThrowsAsync(disk.saved())
})
