import test from 'ava'
import type { Clock } from '../../base/clock.ts'
import { type FromThread, type Notice, WORD_UNREAD, WORDS } from './messages.ts'
import { Outbox, UNREAD_MAX } from './outbox.ts'

function setUp(unread: number) {
  const words = new Int32Array(WORDS).fill(unread, WORD_UNREAD, WORD_UNREAD + 1)
  const [posted, timers]: [FromThread[], (() => void)[]] = [[], []]
  const clock = { after: (_: number, run: () => void) => timers.push(run) } as unknown as Clock
  return { words, posted, timers, outbox: new Outbox(words, clock, message => posted.push(message)) }
}

const vip = (action: 'add' | 'update' | 'remove', address: string, ...backends: string[]): Notice => ({ type: 'vip',
  action, vip: { address, scheduler: 'rr', backends } })

test('a program that keeps up gets every notice, and those of one change in one message', async t => {
  const { outbox, posted, words } = setUp(0)
  const notices = [vip('add', 'a'), vip('update', 'a', 'x'), vip('remove', 'a')]
  for (const notice of notices) outbox.notify(notice)
  await Promise.resolve()
  t.deepEqual(posted, [{ type: 'notices', notices }])
  t.is(words[WORD_UNREAD], 3)
})

test('a program that is far behind gets the net change of each subject when it catches up', t => {
  const { outbox, posted, timers, words } = setUp(UNREAD_MAX)
  const notices = [vip('add', 'new'), vip('update', 'new', 'x'), vip('add', 'brief'), vip('remove', 'brief'),
    vip('remove', 'back'), vip('add', 'back', 'y'), vip('remove', 'gone'), vip('add', 'gone'), vip('remove', 'gone')]
  for (const notice of notices) outbox.notify(notice)
  timers.shift()!()
  t.deepEqual([posted, timers.length], [[], 1])
  words[WORD_UNREAD] = 0
  timers.shift()!()
  const net = [vip('add', 'new', 'x'), vip('update', 'back', 'y'), vip('remove', 'gone')]
  t.deepEqual(posted, [{ type: 'notices', notices: net }])
})

test('a result never overtakes a notice', t => {
  const { outbox, posted } = setUp(UNREAD_MAX)
  outbox.notify(vip('add', 'a'))
  outbox.resolve({ type: 'result', id: 1 })
  t.deepEqual(posted.map(({ type }) => type), ['notices', 'result'])
})
