// Queueing in the whole packet path, in virtual time.
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { FLOW_BULK_SHIFT } from '../../kernel/io/port.ts'
import { ECN_CE, ECN_ECT_0 } from '../../wire/ecn.ts'
import { TUNNEL_HIT } from '../cache/state.ts'
import { breathe, TOKEN_BULK, TOKEN_UNDERLAY } from '../engine.ts'
import { parseFrame } from '../frame.ts'
import { payloadOf, udpFrame } from '../frames.test-kit.ts'
import { Lab } from '../lab.test-kit.ts'
import { A, ACK, B, faultOf, payloadAt, PSH, shapeOf, TCP, unpacked } from '../offload/offload.test-kit.ts'
import { anySpec, specOf, superFrame } from '../offload/superpacket.test-kit.ts'
import { measureUsage, mergeUsage } from '../shares/usage.ts'
import { MS_MASK } from './codel.ts'
import { SERIES_GAP_SECONDS } from './overruns.ts'
import { DATAGRAM_BYTES, SHARED_SOCKET, TARGET_BYTES_MIN } from './send-queues.ts'
import { signalCongestion } from './signal.ts'
import { RECEIVE_INTERVAL_MS, TAP_INTERVAL_MS } from './state.ts'

const MORE_FRAGMENTS = 0x2000

const socketOf = ({ flow }) => flow >> FLOW_BULK_SHIFT
const stream = over => superFrame(specOf({ size: 1300, segments: 10, ...over }))
const datagram = (bytes, over) => ({ octets: udpFrame(A, B, payloadOf(bytes), over) })

/** Task A sends to task B through a FIFO that drains at this rate. */
function linkLab(bytesPerMs, hasQueueing = true) {
  const lab = new Lab({ strict: true, hasQueueing })
  const [near, far] = lab.hosts
  const a = near.addEndpoint(A.address)
  far.addEndpoint(B.address)
  lab.share()
  const [queue, sent] = [[], []]
  const bytesOf = some => some.reduce((sum, { octets }) => sum + octets.length, 0)
  near.underlay.queuedBytes = (_, flow) => bytesOf(queue.filter(one => socketOf(one) === socketOf({ flow })))
  let credit = 0
  /** Sends these frames in each of `ms` milliseconds. */
  const send = (ms, ...frames) => {
    for (let n = 0; n < ms; n++) {
      for (const { header, octets } of frames)
        a.port.inbound.push({ octets, vnetHeader: header, source: 0, tos: 0, flow: 0 })
      lab.clock.advance(1)
      breathe(near.plane, near.waiter, 0)
      while (far.underlay.inbound.length > 0) queue.push(far.underlay.inbound.shift())
      for (credit += bytesPerMs; queue.length > 0 && credit > 0; sent.push(queue.shift()))
        credit -= queue[0].octets.length
      credit = Math.min(credit, 0)
    }
  }
  return { a, lab, near, far, send, sent, queuedBytes: () => bytesOf(queue) }
}

test('light flows share one socket and replay window, and each bulk flow has others', t => {
  const { send, sent } = linkLab(Infinity)
  const frames = [stream({ sourcePort: 1 }), stream({ sourcePort: 2 }), stream({ segments: 1, flags: ACK | PSH }),
    datagram(20)]
  send(200, ...frames)
  t.deepEqual([-22, -12, -2, -1].map(n => [socketOf(sent.at(n)), sent.at(n).flow & 3]), [[1, 1], [2, 2], [0, 0], [0,
    0]])
})

test('steady flows and bursts on a link with spare capacity lose nothing', t => {
  const { near, send } = linkLab(16_000)
  send(400, stream(), datagram(1400))
  for (let burst = 0; burst < 3; burst++) {
    send(20, ...Array(50).fill(datagram(1400)))
    send(100)
  }
  t.deepEqual([near.drops(), near.count('congestion.marked')], [{}, 0])
})

for (const version of [4, 6]) {
  test(`a stream that fills the link loses single segments, and a light flow none: IPv${version}`, t => {
    const { near, send, sent } = linkLab(10_000)
    send(300, stream({ version }), datagram(20))
    send(200)
    t.deepEqual(near.drops(), { congestion: 3 })
    t.is(sent.length, 300 * 11 - 3)
    t.is(sent.filter(({ octets }) => octets.length < 100).length, 300)
    t.is(near.count('frames.tap_in') + near.count('frames.segmented'), sent.length + 3)
  })

  test(`with ECN it is marked instead: IPv${version}`, t => {
    const { near, send, sent } = linkLab(10_000)
    send(300, stream({ version, tos: ECN_ECT_0 }))
    send(200)
    t.deepEqual([near.drops(), near.count('congestion.marked')], [{}, 3])
    const marked = sent.filter(({ tos }) => tos === ECN_CE).map(({ octets }) => octets.subarray(8))
    t.deepEqual(marked.map(frame => [faultOf(frame), frame[15] >> (version === 4 ? 0 : 4) & 3]),
      Array(30).fill(['', ECN_CE]))
  })
}

test('the last segment of a message is never dropped', t => {
  const { near, send } = linkLab(1000)
  send(40, stream())
  send(300, stream({ segments: 1, flags: ACK | PSH }))
  t.deepEqual(near.drops(), {})
  send(3, stream())
  t.deepEqual(near.drops(), { congestion: 1 })
})

for (const [name, frames, tos] of [['in batches', 8, 0], ['by the flow cache', 1, 0], ['with ECN', 8, ECN_ECT_0]]) {
  test(`UDP that ignores signals keeps a bounded queue and a full link: ${name}`, t => {
    const { near, queuedBytes, send, sent } = linkLab(725 * frames)
    send(3000, ...Array(frames).fill(datagram(1400, { tos })))
    t.true(queuedBytes() < 1.3 * (DATAGRAM_BYTES + TARGET_BYTES_MIN))
    t.true(sent.length >= 1499 * frames)
    t.is(near.count('flow_cache.hits') > 0, frames === 1)
  })
}

test('a stream and a flood fare the same when the clock wraps', t => {
  const outcome = startMs => {
    const { lab, near, queuedBytes, send } = linkLab(10_000)
    lab.clock.advance(startMs - lab.clock.nowMs())
    send(1500, stream({ segments: 3 }), ...Array(10).fill(datagram(1400)))
    return [near.drops(), queuedBytes()]
  }
  t.deepEqual(outcome(MS_MASK - 1200), outcome(10_000))
})

test('a fast flood is bounded sooner than a slow one', t => {
  const firstDropMs = frames => {
    const { near, send } = linkLab(2900)
    let ms = 0
    for (; near.drops().congestion === undefined; ms++) send(1, ...Array(frames).fill(datagram(1400)))
    return ms
  }
  t.true(firstDropMs(20) < 200)
  t.true(firstDropMs(4) < 600)
})

test('key frames that take 0.4 s to leave a slow link pass whole', t => {
  const { near, send, sent } = linkLab(1250)
  for (let frame = 0; frame < 200; frame++) {
    if (frame % 50 === 0) send(6, ...Array(62).fill(datagram(1400)))
    else send(6, datagram(1400))
    send(34)
  }
  t.deepEqual([near.drops(), sent.length], [{}, 4 * 372 + 196 * 6])
})

test('so do key frames whose queue lasts almost until the next one', t => {
  const { near, send, sent } = linkLab(1250)
  for (let frame = 0; frame < 200; frame++) {
    if (frame % 50 === 0) send(10, ...Array(62).fill(datagram(1400)))
    else send(10, datagram(1400), datagram(1400))
    send(30)
  }
  send(200)
  t.deepEqual([near.drops(), sent.length], [{}, 4 * 620 + 196 * 20])
})

test('datagrams lose nothing for the queue of TCP streams, however long it is', t => {
  const { queuedBytes, send, sent } = linkLab(10_000)
  const streams = Array.from({ length: 16 }, (_, n) => stream({ sourcePort: n + 1, segments: 2 }))
  send(60, ...streams)
  for (let n = 0; n < 500; n++)
    send(1, ...[0, 1, 2].map(k => streams[(3 * n + k) % 16]), datagram(1400), datagram(1400))
  t.true(queuedBytes() > 2_000_000)
  send(300)
  t.is(sent.filter(({ octets }) => octets.length === 8 + datagram(1400).octets.length).length, 1000)
})

test('datagrams with ECN are marked for a queue that is too short for drops', t => {
  for (const [tos, isMarked] of [[0, false], [ECN_ECT_0, true]]) {
    const { near, send } = linkLab(5000)
    send(300, ...Array(4).fill(datagram(1400, { tos })))
    t.deepEqual([near.drops(), near.count('congestion.marked') > 0], [{}, isMarked])
  }
})

test("datagrams leave the shared socket instead of being dropped for its queue, which may be another peer's", t => {
  const { near, send, sent } = linkLab(Infinity)
  const { sockets } = near.plane.queueing
  near.underlay.queuedBytes = (_, flow) => socketOf({ flow }) === SHARED_SOCKET + 1 ? 8 << 20 : 8
  for (let peer = 0; peer < SHARED_SOCKET; peer++) {
    sockets.sample(sockets.assign(peer, peer, 0), near.underlay, 0, 0, near.plane.clock.nowMs())
  }
  send(1500, ...Array(4).fill(datagram(1400)))
  t.deepEqual([near.drops(), [...new Set(sent.map(socketOf))]], [{}, [0, SHARED_SOCKET + 1, 1]])
})

/** Lets other tasks take all sockets but the shared one. Returns a function that sends beside them for 20 ms. */
function crowdSockets({ lab, near, send }) {
  const tasks = Array.from({ length: SHARED_SOCKET }, (_, n) => near.addEndpoint(`10.0.1.${100 + n}`))
  lab.share()
  const sendEach = () => tasks.forEach(task => task.send(udpFrame(task, B, payloadOf(1300))))
  for (let n = 0; n < 600; n++) {
    sendEach()
    send(4)
  }
  return (...frames) => {
    sendEach()
    send(20, ...frames)
  }
}

test('a flood is bounded and reported also if other tasks have taken all sockets', t => {
  const link = linkLab(5000)
  const { a, near, queuedBytes, send, sent } = link
  const step = crowdSockets(link)
  const others = () => sent.filter(({ octets }) => octets.length < 1400).length
  const flood = Array(8).fill(datagram(1400))
  for (let n = 0; n < 10; n++) step(...flood)
  t.true(sent.some(one => socketOf(one) === SHARED_SOCKET + 1))
  for (let n = 0; n < 190; n++) step(...flood)
  t.true(queuedBytes() < 2 * DATAGRAM_BYTES, `${queuedBytes()} bytes are queued`)
  t.deepEqual(measureUsage(near.plane).overruns.map(({ sender }) => sender.slot), [a.slot])
  send(200)
  t.is(others(), SHARED_SOCKET * 800, 'the other tasks lose nothing')
})

test('a fragmented datagram is dropped whole or not at all', t => {
  const { near, send, sent } = linkLab(2000)
  const fragment = (id, n) => datagram(1392, { id, fragment: (n < 6 ? MORE_FRAGMENTS : 0) | n * 175 })
  for (let n = 0; n < 7 * 1000; n += 4) send(1, ...[n, n + 1, n + 2, n + 3].map(k => fragment(k / 7 | 0, k % 7)))
  send(500)
  const byId = Map.groupBy(sent, ({ octets }) => Buffer.from(octets).readUInt16BE(8 + 14 + 4))
  t.true(near.drops().congestion > 1000)
  t.deepEqual([...new Set([...byId.values()].map(({ length }) => length))], [7])
})

test('a flow that becomes bulk does not overtake its frames that wait for the flush', t => {
  const { near, send } = linkLab(Infinity)
  const { underlay } = near
  const [queue, flush] = [underlay.queue.bind(underlay), underlay.flush.bind(underlay)]
  const batches = [new Set()]
  underlay.queue = (destination, flow, ...rest) => {
    batches.at(-1).add(socketOf({ flow }))
    queue(destination, flow, ...rest)
  }
  underlay.flush = () => {
    batches.push(new Set())
    flush()
  }
  send(1, ...Array(20).fill(stream()))
  t.deepEqual(batches.filter(({ size }) => size > 0).map(sockets => [...sockets]), [[0], [1]])
})

test('a stream on a long path gets one signal in four round trips', t => {
  const { far, near, send } = linkLab(10_000)
  near.plane.queueing.sockets.roundTrips = new Map([[far.address | 0, 80]])
  send(750, stream())
  t.deepEqual(near.drops(), { congestion: 2 })
})

test('the worker reports the port whose datagrams it keeps dropping, until that ends', t => {
  const { a, lab, near, send } = linkLab(1450)
  while (near.drops().congestion === undefined) send(1, datagram(1400), datagram(1400))
  send(3000, datagram(1400), datagram(1400))
  const [overrun, ...others] = measureUsage(near.plane).overruns
  t.like(overrun, { sender: { kind: 'port', slot: a.slot }, dropped: near.drops().congestion, seconds: 3 })
  t.deepEqual([overrun.sent + overrun.dropped, others], [6002, []])
  lab.clock.advance(1000 * (SERIES_GAP_SECONDS + 1))
  send(1)
  t.deepEqual(measureUsage(near.plane).overruns, [])
})

test('a task that floods with several flows is reported once', t => {
  const { near, send } = linkLab(1450)
  send(3000, ...[1, 2, 3].map(sourcePort => datagram(1400, { sourcePort })))
  const usage = measureUsage(near.plane)
  t.deepEqual(mergeUsage([usage]).overruns.map(({ dropped }) => dropped), [near.drops().congestion])
  t.is(mergeUsage([usage, usage]).overruns.length, 1, 'also by several workers')
})

test('with queueing off, nothing is dropped', t => {
  const { near, send } = linkLab(10_000, false)
  send(300, stream())
  t.deepEqual(near.drops(), {})
})

test('a UDP flood in a TAP causes no signal to the TCP beside it', t => {
  const { near, send } = linkLab(Infinity)
  send(5 * TAP_INTERVAL_MS, ...Array(63).fill(datagram(20)), stream())
  t.deepEqual(near.drops(), {})
})

test('a TAP that never drains signals to TCP', t => {
  const { near, send } = linkLab(Infinity)
  const frames = Array(64).fill(stream({ segments: 2 }))
  send(TAP_INTERVAL_MS, ...frames)
  t.deepEqual(near.drops(), {})
  send(1, ...frames)
  t.deepEqual(near.drops(), { congestion: 1 })
})

test('it does so also while single ACKs from the tunnel hit the flow cache', t => {
  const { near, send } = linkLab(Infinity)
  const port = near.plane.ports.find(one => one !== undefined)
  const receive = port.receive.bind(port)
  port.receive = expectsOne => {
    const count = receive()
    if (expectsOne) near.plane.ring.isFullRead[0] = 0
    return count
  }
  for (let ms = 0; ms <= TAP_INTERVAL_MS; ms++) {
    send(1, ...Array(64).fill(stream({ segments: 2 })))
    near.plane.lastHit = TUNNEL_HIT
  }
  t.deepEqual(near.drops(), { congestion: 1 })
})

test('so does a receiving socket', t => {
  const { far, lab, near, send, sent } = linkLab(Infinity)
  send(1, stream({ segments: 32 }), stream({ segments: 32 }))
  const receive = ms => {
    for (let n = 0; n < ms; n++) {
      for (const { octets } of sent) far.receive(octets, near.address)
      lab.advance(1)
    }
    return far.drops()
  }
  t.deepEqual([receive(RECEIVE_INTERVAL_MS), receive(1)], [{}, { congestion: 1 }])
})

test('both sockets are read, and the worker does not sleep after a full read', t => {
  const { plane } = new Lab({ hasQueueing: true }).host(0)
  let calls = ''
  plane.underlay.receive = (_, isBulk) => {
    calls += isBulk ? 'B' : 'L'
    plane.ring.isFullRead[0] = 1
    return 0
  }
  const wait = timeoutMs => {
    if (timeoutMs > 0) calls += 'sleep '
    return 2
  }
  for (let n = 0; n < 2; n++) breathe(plane, { ready: Int32Array.of(TOKEN_BULK, TOKEN_UNDERLAY), wait }, 1000)
  t.is(calls, 'sleep BLBL')
})

test('a GSO packet without its first segment has the other segments, with valid checksums', async t => {
  const { plane } = new Lab().host(0)
  const at = plane.heads
  const contents = frame => {
    const shape = shapeOf(frame)
    const bytes = Buffer.from(frame)
    return [faultOf(frame), bytes.readUInt32BE(shape.l4At + 4), bytes.toString('base64', payloadAt(frame, shape))]
      .join()
  }
  await fc.assert(fc.property(anySpec, spec => {
    const whole = superFrame({ ...spec, protocol: TCP, tos: 0, flags: ACK,
      options: spec.version === 6 ? 0 : spec.options, segments: 3 + spec.segments % 8 })
    plane.ring.octets.set(whole.octets, at)
    parseFrame(plane.ring.view, at, whole.octets.length, plane.frame)
    t.true(signalCongestion(plane, whole.octets.length - whole.payload.length + whole.size))
    const rest = { header: whole.header, octets: plane.ring.octets.slice(at, at + plane.frame.lengthOctets) }
    t.deepEqual(unpacked(rest).map(contents), unpacked(whole).slice(1).map(contents))
  }))
})
