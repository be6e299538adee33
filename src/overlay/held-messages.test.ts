import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from '../base/fake-clock.test-kit.ts'
import { HELD_MESSAGES_MAX, HeldMessages, SYNC_RETRY_MS } from './held-messages.ts'

function setUp() {
  const clock = new FakeClock()
  const syncs: PromiseWithResolvers<void>[] = []
  const sent: string[] = []
  const held = new HeldMessages<string>({ clock, send: message => sent.push(message),
    sync: () => syncs[syncs.push(Promise.withResolvers()) - 1]!.promise })
  const endSync = (error?: Error): Promise<void> => {
    if (error === undefined) syncs.shift()!.resolve()
    else syncs.shift()!.reject(error)
    return nextTurn()
  }
  const write = (message: string): void => {
    held.noteWrite()
    held.send(message)
  }
  return { clock, endSync, held, sent, syncs, write }
}

test('a message waits for a sync that has started after the last write before it', async t => {
  const { endSync, held, sent, write } = setUp()
  held.send('a')
  write('b')
  write('c')
  t.deepEqual(sent, ['a'])
  await endSync()
  t.deepEqual(sent, ['a', 'b'])
  await endSync()
  held.send('d')
  t.deepEqual(sent, ['a', 'b', 'c', 'd'])
})

test('nothing is sent after a failed sync, until another has succeeded', async t => {
  const { clock, endSync, held, sent, write } = setUp()
  write('a')
  for (const message of ['b', 'c']) {
    await endSync(new Error('EIO'))
    held.send(message)
    clock.advance(SYNC_RETRY_MS)
    await nextTurn()
    t.deepEqual(sent, [])
  }
  await endSync()
  t.deepEqual(sent, ['c'])
})

test('a sync that hangs holds a limited number of messages, and causes no further syncs', async t => {
  const { endSync, sent, syncs, write } = setUp()
  for (let n = 0; n < 3 * HELD_MESSAGES_MAX; n += 1) write('a')
  t.is(syncs.length, 1)
  await endSync()
  await endSync()
  t.is(sent.length, 1 + HELD_MESSAGES_MAX)
})

test('close() ends the retries', async t => {
  const { endSync, held, syncs, write } = setUp()
  write('a')
  await endSync(new Error('EIO'))
  held.close()
  await held.released
  t.is(syncs.length, 0)
})
