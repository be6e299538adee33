import test from 'ava'
import { Lag } from '../mesh/lag.ts'
import { makeCounters } from './counters.ts'
import { Inbox, INBOX_BYTES_MAX, SLICE_MS } from './inbox.ts'

/** An inbox whose messages each take half a slice. */
function setUp() {
  const [lag, counters] = [new Lag(), makeCounters()]
  const deferred: (() => void)[] = []
  const handled: string[] = []
  const socket = { isBehind: false }
  let nowMs = 0
  const inbox = new Inbox({
    lag,
    counters,
    nowMs: () => nowMs,
    defer: run => deferred.push(run),
    isSocketBehind: () => socket.isBehind,
    handle(event) {
      if (event.type === 'message') handled.push(`${event.from} ${event.waitedMs}`)
      nowMs += SLICE_MS / 2
    },
  })
  const turn = (): void => deferred.splice(0).forEach(run => run())
  return { counters, deferred, handled, inbox, socket, turn, isLagging: () => lag.isLagging(nowMs) }
}

test('messages are handled at once until a turn has used its time, and the others in order in later turns', t => {
  const { deferred, handled, inbox, isLagging, turn } = setUp()
  for (const from of 'abcde') inbox.push(from, new Uint8Array(1))
  t.deepEqual(handled.splice(0), ['a 0', 'b 0'])
  turn()
  inbox.push('f', new Uint8Array(1))
  t.deepEqual(handled.splice(0), ['c 0', `d ${SLICE_MS / 2}`])
  turn()
  t.deepEqual(handled, [`e ${SLICE_MS}`, `f ${SLICE_MS / 2}`])
  turn()
  t.deepEqual([deferred.length, isLagging()], [0, false])
})

test('while datagrams wait in the socket, a turn handles one message', t => {
  const { handled, inbox, socket, turn } = setUp()
  socket.isBehind = true
  for (const from of 'abcde') inbox.push(from, new Uint8Array(1))
  t.is(handled.length, 1)
  turn()
  t.is(handled.length, 2)
  socket.isBehind = false
  turn()
  t.is(handled.length, 4)
})

test('a backlog makes the node lag, and is limited', t => {
  const { counters, handled, inbox, isLagging, turn } = setUp()
  for (let n = 0; n < 30; n += 1) inbox.push('a', new Uint8Array(INBOX_BYTES_MAX / 20))
  for (let n = 0; n < 30; n += 1) turn()
  t.deepEqual([handled.length, counters.inboxFull, isLagging()], [2 + 19, 9, true])
})
