// The control law, the classification of flows and the choice of sockets, in virtual time.
import test from 'ava'
import { BULK_BYTES, BulkFlows, IDLE_MS, LIGHT, LIGHT_BYTES_PER_MS } from './bulk-flows.ts'
import { Codel, MS_MASK } from './codel.ts'
import { ReadQueues } from './read-queues.ts'
import { SendQueues, SHARED_SOCKET, TARGET_MS } from './send-queues.ts'

const range = length => [...Array(length).keys()]

/** The times of the signals, for a queue that is observed every millisecond. */
function signalsOf(ms, isAbove, startMs = 10_000) {
  const codel = new Codel(2, 100)
  return range(ms).filter(n => {
    if (isAbove(n)) codel.observeAbove(1, startMs + n & MS_MASK)
    else codel.observeBelow(1)
    if (!codel.isDue(1)) return false
    codel.noteSignal(1)
    return true
  })
}

test('signals start after an interval and come ever faster, also when the clock wraps', t => {
  for (const startMs of [0, MS_MASK - 150]) t.deepEqual(signalsOf(400, () => true, startMs), [100, 200, 271, 329, 379])
})

test('a queue that drains once in each interval gets no signal', t => {
  t.deepEqual(signalsOf(5000, n => n % 100 !== 0), [])
})

test('congestion that returns soon continues at a higher rate, and later starts over', t => {
  t.deepEqual(signalsOf(700, n => n < 400 || n >= 500).slice(5), [600, 658])
  t.deepEqual(signalsOf(5210, n => n < 400 || n >= 5000).slice(5), [5100, 5200])
})

test('a read queue persists only while every iteration reads a full batch', t => {
  const firstDue = (stepMs, read) => {
    const queues = new ReadQueues(2, 20)
    return range(200).find(n => {
      const state = { iteration: n, isSignalDue: false }
      if (read(n)) queues.noteFullRead(state, 1, n * stepMs)
      return state.isSignalDue
    })
  }
  t.is(firstDue(1, () => true), 20)
  t.is(firstDue(1, n => n % 20 !== 0), undefined)
  t.is(firstDue(3, n => n % 2 === 0), undefined, 'bursts of exactly one batch')
  t.is(firstDue(1000, n => n < 4), undefined, 'stalls of the worker')
})

const makeFlows = () => new BulkFlows({ assign: peer => peer, isBacklogged: () => false })

test('a flow is bulk from when it is far ahead of the light rate until it pauses', t => {
  const flows = makeFlows()
  t.true(range(10_000).every(n => flows.add(1, 100 * LIGHT_BYTES_PER_MS, 5, 100 * n) === LIGHT))
  t.deepEqual(range(3).map(() => flows.add(2, BULK_BYTES / 2, 5, 0)), [LIGHT, LIGHT, 5])
  t.is(flows.add(2, 0, 6, IDLE_MS - 1), 5, 'its small frames follow')
  t.is(flows.add(2, 0, 6, IDLE_MS), LIGHT)
})

test('a flow that slows down becomes light when its bucket is empty', t => {
  const flows = makeFlows()
  for (let n = 0; n < 1000; n++) flows.add(1, 65_000, 5, 0)
  t.is(range(100).findIndex(n => flows.add(1, 10, 5, 500 * n) === LIGHT),
    Math.ceil(2 * BULK_BYTES / LIGHT_BYTES_PER_MS / 500))
})

test('a flow stays bulk while its own queue delays it by seconds', t => {
  const queues = new SendQueues()
  const flows = new BulkFlows(queues)
  flows.add(1, BULK_BYTES, 5, 0)
  const sockets = range(10).map(n => {
    const socket = flows.add(1, 3000, 5, 3000 * n)
    queues.sample(0, { queuedBytes: () => n < 8 ? 3000 : 0 }, 0, 0, 3000 * n)
    return socket
  })
  t.deepEqual(sockets, [...Array(9).fill(0), LIGHT])
})

test('short flows in the same set do not add up, hide a bulk flow or displace one', t => {
  const flows = makeFlows()
  const results = range(2000).map(n => [flows.add(1, 1400, 5, 0), flows.add(2 + n, 1400, 6, 0)])
  t.true(results.slice(100).every(([bulk, short]) => bulk === 5 && short === LIGHT))
  const sockets = range(5).map(n => [flows.add(3000 + n, BULK_BYTES, n, 0), flows.add(3000 + n, 1, n, 0)][1])
  t.deepEqual([...sockets, flows.add(1, 0, 9, 0)], [0, 1, 2, LIGHT, LIGHT, 5])
})

test('bulk flows get a socket each, and then share those of their peer', t => {
  const queues = new SendQueues()
  const start = (peer, nowMs) => {
    const socket = queues.assign(peer, nowMs)
    queues.sample(socket, {}, peer, 0, nowMs)
    return socket
  }
  t.deepEqual(range(10).map(() => start(7, 1)), [...range(8), 0, 1])
  t.deepEqual([1, 2, 1, 3, 4, 5].map(peer => start(peer, 2)), [8, 9, 8, 10, SHARED_SOCKET, SHARED_SOCKET])
  t.deepEqual([start(4, IDLE_MS), start(4, IDLE_MS + 1)], [SHARED_SOCKET, 0])
})

/** Sends a frame each millisecond for a second. Returns how many could use tunnel GSO, and whether a signal is due. */
function sendBeside(queuedBytes, frameBytes) {
  const queues = new SendQueues()
  const bypassed = range(1000).filter(nowMs => {
    queues.sample(0, { queuedBytes: () => queuedBytes }, 0, 0, nowMs)
    return queues.noteSent(0, frameBytes, nowMs)
  })
  return { bypassed: bypassed.length, isDue: queues.codel.isDue(0) }
}

test('the target of a socket grows with its rate', t => {
  t.false(sendBeside(TARGET_MS * 100_000, 100_000).isDue)
  t.true(sendBeside(TARGET_MS * 100_000, 90_000).isDue)
})

test('tunnel GSO is used only while the link has no queue', t => {
  t.true(sendBeside(0, 60_000).bypassed > 950)
  t.true(sendBeside(1000, 60_000).bypassed < 50)
})
