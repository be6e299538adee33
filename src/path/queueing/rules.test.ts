// The control law, the classification of flows and the choice of sockets, in virtual time.
import test from 'ava'
import { BULK_BYTES, BULK_BYTES_PER_MS, BulkFlows, EMPTY_MS, IDLE_MS, LIGHT, LIGHT_BYTES_PER_MS, NO_SOCKET,
  SIGNAL_BYTES } from './bulk-flows.ts'
import { Codel, MS_MASK } from './codel.ts'
import { ReadQueues } from './read-queues.ts'
import { ROUND_TRIP_MS_MAX, SendQueues, SHARED_SOCKET, TARGET_MS, TCP_SOURCE } from './send-queues.ts'
import { makeQueueing } from './state.ts'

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

const BULK = 5

/** add() returns LIGHT, or the socket that a flow got when it became bulk. */
function makeFlows(sockets = { isBacklogged: () => false }) {
  const flows = new BulkFlows(sockets)
  const add = (hash, bytes, nowMs, socket = BULK) => {
    const row = flows.add(hash, bytes, nowMs)
    if (row === LIGHT) return LIGHT
    if (flows.socketOf(row) === NO_SOCKET) flows.setSocket(row, socket)
    return flows.socketOf(row)
  }
  return { flows, add }
}

test('a flow becomes bulk when it is far ahead of the light rate', t => {
  const { add } = makeFlows()
  t.true(range(10_000).every(n => add(1, 100 * LIGHT_BYTES_PER_MS, 100 * n) === LIGHT))
  t.deepEqual(range(3).map(() => add(2, BULK_BYTES / 2, 0)), [LIGHT, LIGHT, BULK])
  t.is(add(2, 0, 1, 6), BULK, 'its small frames follow')
})

test('a flow keeps its class between large requests, and is light after a long pause', t => {
  const { add } = makeFlows()
  const request = nowMs => range(16).map(() => add(1, 65_000, nowMs))
  t.is(request(0)[0], LIGHT)
  for (const nowMs of [1200, 6000, 36_000]) t.deepEqual(request(nowMs), Array(16).fill(BULK))
  t.is(request(36_000 + EMPTY_MS)[0], LIGHT)
})

test('a flow that slows down becomes light when its bucket is empty', t => {
  const { add } = makeFlows()
  for (let n = 0; n < 1000; n++) add(1, 65_000, 0)
  t.is(range(100).findIndex(n => add(1, 10, 500 * n) === LIGHT), Math.ceil(EMPTY_MS / 500))
})

test('a flow stays bulk while its own queue delays it by seconds', t => {
  let nowMs = 0
  const { add } = makeFlows({ isBacklogged: () => nowMs < 300_000 })
  add(1, BULK_BYTES, 0)
  for (; nowMs < 300_000; nowMs += 3000) t.is(add(1, 3000, nowMs), BULK)
  t.is(add(1, 3000, nowMs + EMPTY_MS), LIGHT)
})

test('short flows in the same set do not add up, hide a bulk flow or displace an active one', t => {
  const { add } = makeFlows()
  const results = range(2000).map(n => [add(1, 1400, 0), add(2 + n, 1400, 0)])
  t.true(results.slice(100).every(([bulk, short]) => bulk === BULK && short === LIGHT))
  const start = (n, nowMs) => [add(3000 + n, 2 * BULK_BYTES, nowMs), add(3000 + n, 1, nowMs, n)][1]
  t.deepEqual([...range(5).map(n => start(n, 0)), add(1, 0, 0, 9)], [0, 1, 2, LIGHT, LIGHT, BULK])
  t.is(start(7, IDLE_MS), 7, 'a flow that has ended gives up its row')
})

test('between two signals a flow sends enough to recover, and has time to respond', t => {
  const signalsAt = (bytesPerMs, reactionMs) => {
    const { flows } = makeFlows()
    flows.add(1, BULK_BYTES, 0)
    flows.setSocket(flows.add(1, 0, 0), BULK)
    return range(1000).filter(nowMs => flows.takeSignal(flows.add(1, bytesPerMs, nowMs), reactionMs, nowMs))
  }
  t.deepEqual(signalsAt(SIGNAL_BYTES / 256 + BULK_BYTES_PER_MS, 0), [0, 256, 512, 768])
  t.deepEqual(signalsAt(100_000, 320), [0, 320, 640, 960])
})

function makeSockets() {
  const queues = new SendQueues()
  const start = (peer, nowMs, source = TCP_SOURCE) => {
    const socket = queues.assign(peer, source, nowMs)
    queues.sample(socket, {}, peer, 0, nowMs)
    return socket
  }
  return { queues, start }
}

test('bulk flows get a socket each, and then share those of their peer', t => {
  const { start } = makeSockets()
  t.deepEqual(range(10).map(() => start(7, 1)), [...range(8), 0, 1])
  t.deepEqual([1, 2, 1, 3, 4, 5].map(peer => start(peer, 2)), [8, 9, 8, 10, SHARED_SOCKET, SHARED_SOCKET])
  t.deepEqual([start(4, IDLE_MS), start(4, IDLE_MS + 1)], [SHARED_SOCKET, 2])
})

test('streams spread evenly, also over sockets that earlier streams have left with a queue', t => {
  const { queues, start } = makeSockets()
  for (const socket of range(8).map(() => start(7, 1))) {
    queues.sample(socket, { queuedBytes: () => socket % 3 === 0 ? 1000 : 0 }, 7, 0, 2)
  }
  const sockets = range(16).map(() => start(7, 2 * IDLE_MS))
  t.deepEqual([...Map.groupBy(sockets, socket => socket).values()].map(flows => flows.length), Array(8).fill(2))
})

test('datagrams share a socket neither with TCP nor with another task', t => {
  const { start } = makeSockets()
  for (let n = 0; n < 16; n++) start(7, 1)
  t.deepEqual([start(7, 1, 100), start(7, 1, 200), start(7, 1, 100)], [8, 9, 8])
  t.true(range(16).every(() => start(7, 1) < 8))
})

test('a flow that has paused loses its socket only if another owner has taken it', t => {
  const { queues, start } = makeSockets()
  for (const peer of range(12)) start(peer, 1)
  t.true(queues.belongsTo(SHARED_SOCKET, 11, TCP_SOURCE, 2))
  t.is(start(0, 5000, 100), 0)
  t.deepEqual([0, 1, SHARED_SOCKET].map(n => queues.belongsTo(n, n, TCP_SOURCE, 5000)), [false, true, false])
})

/** The time of the first signal for the first of some sockets, which all send 10 kB/ms and have `queuedMs` of it queued. */
function firstSignalMs(roundTripsMs, queuedMs) {
  const { queues, start } = makeSockets()
  queues.roundTrips = new Map(roundTripsMs.entries())
  const sockets = roundTripsMs.map((_, peer) => start(peer, 0))
  const found = range(2000).find(nowMs => {
    for (const socket of sockets) {
      queues.sample(socket, { queuedBytes: () => nowMs < 1000 ? 1 : queuedMs * 10_000 }, 0, 0, nowMs)
      queues.noteSent(socket, socket, 10_000, nowMs)
    }
    return queues.codel.isDue(0)
  })
  return found === undefined ? 'never' : found - 1000
}

test('flows that share a socket get signals by their bytes, and not by their frames', t => {
  const { queues, start } = makeSockets()
  const socket = start(7, 0)
  const signals = new Map([[3000, 0], [18_000, 0]])
  range(60_000).forEach(nowMs => {
    const bytes = nowMs % 3 === 0 ? 18_000 : 3000
    queues.sample(socket, { queuedBytes: () => nowMs % 131 === 0 ? 0 : 1 << 20 }, 7, 0, nowMs)
    if (queues.isSignalDue(socket, bytes)) {
      queues.codel.noteSignal(socket)
      signals.set(bytes, signals.get(bytes) + 1)
    }
    queues.noteSent(socket, 7, bytes, nowMs)
  })
  t.true(signals.get(18_000) > 2 * signals.get(3000), JSON.stringify([...signals]))
})

test('the target and the interval follow the round trip', t => {
  t.deepEqual([firstSignalMs([0], 6), firstSignalMs([80], 30), firstSignalMs([80], 31)], [100, 'never', 160])
  t.is(firstSignalMs([60_000], 151), 2 * ROUND_TRIP_MS_MAX)
})

test('flows share the target, and a short path has the same as a long one beside it', t => {
  t.deepEqual([15, 16].map(ms => firstSignalMs([80, 80, 80, 80], ms)), ['never', 160])
  t.deepEqual([10, 11].map(ms => firstSignalMs([0, 80], ms)), ['never', 100])
})

test("datagrams may queue as much as the TCP of all workers, which is estimated from this one's", t => {
  const isOverrun = (workers, datagramBytes) => {
    const { sockets } = makeQueueing(0, workers)
    const [tcp, udp] = [sockets.assign(7, TCP_SOURCE, 0), sockets.assign(7, 100, 0)]
    for (const nowMs of range(3000)) {
      sockets.sample(tcp, { queuedBytes: () => 400_000 }, 0, 0, nowMs)
      sockets.sample(udp, { queuedBytes: () => datagramBytes }, 0, 0, nowMs)
    }
    return sockets.isOverrun(udp)
  }
  t.deepEqual([isOverrun(1, 700_000), isOverrun(2, 700_000), isOverrun(2, 900_000)], [true, false, true])
})

/** Sends a frame each millisecond for a second. Returns how many could use tunnel GSO, and whether a signal is due. */
function sendBeside(queuedBytes, frameBytes) {
  const queues = new SendQueues()
  const bypassed = range(1000).filter(nowMs => {
    queues.sample(0, { queuedBytes: () => queuedBytes }, 0, 0, nowMs)
    return queues.noteSent(0, 0, frameBytes, nowMs)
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
