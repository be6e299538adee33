// A bounded wait reports whether the promise settled in time, and passes on its rejection.
import { getEventListeners } from 'node:events'
import test from 'ava'
import { settlesWithin, untilAborted } from './promises.ts'

test('what settles in time, and what does not', async t => {
  t.true(await settlesWithin(Promise.resolve(), 10_000))
  t.false(await settlesWithin(new Promise(() => {}), 1))
  await t.throwsAsync(settlesWithin(Promise.reject(new Error('no')), 10_000), { message: 'no' })
})

test('an abort ends only its own wait, and a finished wait leaves no listener', async t => {
  const { promise, resolve } = Promise.withResolvers<number>()
  const [gone, { signal }] = [new AbortController(), new AbortController()]
  const [first, second] = [untilAborted(promise, gone.signal), untilAborted(promise, signal)]
  gone.abort(new Error('gone'))
  await t.throwsAsync(first, { message: 'gone' })
  await t.throwsAsync(untilAborted(promise, gone.signal), { message: 'gone' })
  resolve(7)
  t.deepEqual([await second, await untilAborted(promise, signal)], [7, 7])
  await t.throwsAsync(untilAborted(Promise.reject(new Error('no')), signal), { message: 'no' })
  t.deepEqual(getEventListeners(signal, 'abort'), [])
})
