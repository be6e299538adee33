// Single probes and pings: which replies count, and what they leave behind.
import test from 'ava'
import { PROTOCOL_VERSIONS } from './claims.ts'
import { partsOf, START_MS } from './parts.test-kit.ts'
import { alive, at, dead, suspect } from './swim.test-kit.ts'

test('an ack counts once and in time, and at most 4096 pings wait', t => {
  const { counted, pass, pings } = partsOf()
  let acks = 0
  const open = () => pings.open(100, { onAck: () => acks += 1 })
  const [first, late] = [open(), open()]
  for (let n = 0; n < 2; n += 1) pings.acked(first, at(2))
  pass(100)
  pings.acked(late, at(2))
  for (let n = 0; n <= 4096; n += 1) open()
  t.deepEqual([acks, counted()], [1, { acksUnknown: 2, pingsFull: 1 }])
})

test('only a direct ack before the timeout changes the smoothed round trip', t => {
  const { ack, members, pass, prober, timers } = partsOf('a')
  for (const [ms, from, roundTripMs] of [[80, 2, 80], [160, 2, 90], [10, 3, 90], [600, 2, 90]]) {
    prober.urge('a')
    pass(ms)
    ack(2, from)
    t.deepEqual([members.get('a').roundTripMs, timers.nextMs()], [roundTripMs, Infinity])
  }
})

test('urgent probes go to other members that are not gone, one at a time', t => {
  const { ack, gossip, membership, prober, sent } = partsOf('abc')
  membership.dead(dead('a', 5, 'a'), null)
  membership.suspect(suspect('c', 5, 'b'), null)
  gossip()
  sent()
  for (const name of ['self', 'unknown', 'a', 'b', 'c']) prober.urge(name)
  ack(3)
  t.deepEqual(sent(), ['ping 3'])
  prober.urge('a')
  t.deepEqual(sent(), ['ping 4', 'suspect 4'])
  prober.call(['self', 'unknown', 'a', 'b', 'c'])
  t.deepEqual(sent(), ['ping 3', 'ping 4'])
})

test('a probe starts early only if it is due before the next keepalives', t => {
  const { prober, sent, timers } = partsOf('a', { random: () => 300 })
  prober.start()
  prober.advance(299)
  t.deepEqual(sent(), [])
  prober.advance(300)
  t.deepEqual([sent(), timers.nextMs()], [['ping 2'], START_MS + 500])
})

test('streams and nacks are expected only from members that support them', t => {
  for (const [protocolMax, streams, score] of [[2, 0, 1], [3, 1, 1], [4, 1, 2]]) {
    const { awareness, counted, members, pass, prober, take, timers } = partsOf('abc')
    for (const member of members.others()) member.versions = { ...PROTOCOL_VERSIONS, protocolMax }
    prober.urge('a')
    pass(1000)
    t.deepEqual([take('exchange').length, awareness.score, timers.nextMs()], [streams, score, START_MS + 25_000])
    t.deepEqual(counted(), { probes: 1, indirectProbes: 2, probesFailed: 1, suspicions: 1 })
  }
})

test('an ack over a stream needs the number of its ping', t => {
  for (const [offset, state] of [[0, 'alive'], [1, 'suspect']]) {
    const { awareness, exchanges, members, pass, prober, take } = partsOf('a')
    prober.urge('a')
    pass(500)
    const [{ id, message }] = take('exchange')
    exchanges.exchanged(id, { type: 'ack', sequenceNumber: message.sequenceNumber + offset }, '')
    pass(500)
    t.deepEqual([members.get('a').state, awareness.score, exchanges.size], [state, offset, 0])
  }
})

test('a failed probe confirms a suspicion', t => {
  const { counters, membership, pass, prober } = partsOf('abc')
  membership.suspect(suspect('a', 5, 'b'), null)
  prober.urge('a')
  pass(1000)
  t.is(counters.confirmations, 1)
})

test('a reply goes to the sender if the source is incomplete, and a nack only on request', t => {
  const { counted, pass, prober, sent } = partsOf()
  const { address } = alive('a', 9, 1)
  const ping = { sequenceNumber: 1, node: 'a', sourceAddress: address, sourcePort: 0 }
  prober.pinged(ping, at(2))
  prober.pinged({ ...ping, sourceAddress: new Uint8Array(), sourcePort: 1 }, at(3))
  prober.askedToPing({ ...ping, target: address, port: 1, nack: false }, at(2))
  pass(1000)
  t.deepEqual([sent(), counted()], [['ack 2', 'ack 3', 'ping 9'], { relays: 1 }])
})
