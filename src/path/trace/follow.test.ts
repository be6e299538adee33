// Traced and captured frames: what is recorded at each hop, and that nothing else changes.
import test from 'ava'
import { ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST } from '../../wire/icmp.ts'
import { reversed } from '../../wire/translate.test-kit.ts'
import { TOKEN_UNDERLAY } from '../engine.ts'
import { echo, payloadOf, station, udpFrame } from '../frames.test-kit.ts'
import { Lab, type LabHost } from '../lab.test-kit.ts'
import { ACK, answer, datagram, endsOf, icmpFrame, serviceLab, SYN, tcpFrame, VIP } from '../lb/services.test-kit.ts'
import { hex, packetOf, scene } from '../lb/translate.test-kit.ts'
import { FOLLOWED_PER_SECOND } from './choose.ts'
import { CONTROL_ON, FILTERS_MAX, ON_ANSWERS, ON_RECORDER } from './memory.ts'
import { type PacketRecord, TraceFilters, TraceReader } from './reader.ts'

const filtersOf = ({ plane }: LabHost) => new TraceFilters(plane.trace.control.buffer as unknown as SharedArrayBuffer)
const readerOf = ({ plane }: LabHost, past = false) =>
  new TraceReader(plane.trace.records.buffer as unknown as SharedArrayBuffer, 0, past)
const hops = (records: readonly PacketRecord[]) => records.map(({ hop, isAnswer, reason, vtep }) =>
  [isAnswer ? `answer ${hop}` : hop, vtep, reason].filter(word => word !== '').join(' '))
/** Two hosts of a cluster, a task on each. */
function pair() {
  const lab = new Lab()
  const [one, two] = lab.hosts as [LabHost, LabHost]
  const a = one.addEndpoint('10.0.1.2')
  const b = two.addEndpoint('10.0.1.3')
  lab.share()
  return { lab, one, two, a, b, readers: [readerOf(one), readerOf(two)] as const }
}

test('a ping is followed there and back, over both hosts', t => {
  const { lab, one, two, a, b, readers } = pair()
  filtersOf(one).add({ kind: 'trace', protocol: 1, from: a.address, count: 1 })
  const ping = icmpFrame(a, b, echo(ICMP_ECHO_REQUEST, 1, payloadOf(40)))
  a.send(ping, icmpFrame(a, b, echo(ICMP_ECHO_REQUEST, 2, payloadOf(40))))
  lab.run()
  b.takeAll()
  b.send(icmpFrame(b, a, echo(ICMP_ECHO_REPLY, 1, payloadOf(40))), icmpFrame(b, a, echo(ICMP_ECHO_REPLY, 1, payloadOf(40))))
  lab.run()
  const [here, there] = readers.map(reader => reader.read())
  t.deepEqual(hops(here!.records), ['from-task', 'to-tunnel 192.168.56.12', 'answer from-tunnel 192.168.56.12',
    'answer to-task'])
  t.deepEqual(hops(there!.records), ['from-tunnel 192.168.56.11', 'to-task', 'answer from-task',
    'answer to-tunnel 192.168.56.11'])
  const all = [...here!.records, ...there!.records]
  t.is(new Set(all.map(({ traceId }) => traceId)).size, 1)
  t.true(all[0]!.traceId > 0)
  t.deepEqual([all[0]!.portId, all[3]!.portId, there!.records[1]!.portId], [1, 1, 1])
  t.deepEqual(Buffer.from(all[0]!.head), Buffer.from(ping.subarray(0, 80)))
  t.deepEqual([here!.missed, there!.missed, readers[0].read().records.length], [0, 0, 0])
  t.deepEqual([one.drops(), two.drops()], [{}, {}])
})

test('the reply is expected before the task gets the packet, because another worker may read it at once', t => {
  const { lab, one, two, a, b } = pair()
  const port = two.plane.ports.find(found => found !== undefined)!
  const expected: boolean[] = []
  const gather = port.gather.bind(port)
  port.gather = (...pieces) => {
    expected.push((two.plane.trace.control[CONTROL_ON]! & ON_ANSWERS) !== 0)
    return gather(...pieces)
  }
  filtersOf(one).add({ kind: 'trace' })
  a.send(icmpFrame(a, b, echo(ICMP_ECHO_REQUEST, 1, payloadOf(40))))
  lab.run()
  t.deepEqual(expected, [true])
})

test('the wire carries a mark for nodes that support it, and none for any other VTEP', t => {
  for (const takesMarks of [true, false]) {
    const { lab, one, two, a, b } = pair()
    for (const member of one.rows.members) member.takesMarks = takesMarks
    one.adopt()
    filtersOf(one).add({ kind: 'trace' })
    two.waiter.makeUnwatched(TOKEN_UNDERLAY)
    a.send(tcpFrame(a, b, [5000, 80], SYN), tcpFrame(a, b, [5000, 80], ACK))
    lab.run()
    const marks = [two.underlay.inbound.shift()!, two.underlay.inbound.shift()!]
      .map(({ octets }) => Buffer.from(octets).readUInt16BE(2))
    t.is(marks[0]! > 0, takesMarks)
    t.is(marks[1], 0, 'only the first packet of a connection is followed')
  }
})

test('broadcasts, and frames to an unknown destination, are never marked', t => {
  const { lab, one, two, a } = pair()
  filtersOf(one).add({ kind: 'trace' })
  two.waiter.makeUnwatched(TOKEN_UNDERLAY)
  for (const member of one.rows.members) member.promiscuous = true
  one.adopt()
  a.send(udpFrame(a, station('10.0.1.99'), payloadOf(10)))
  lab.run()
  t.is(Buffer.from(two.underlay.inbound.shift()!.octets).readUInt16BE(2), 0)
})

test('an earlier filter does not hide frames from one that needs more', t => {
  for (const [first, second] of [['dropped', 'trace'], ['capture', 'trace'], ['dropped', 'capture']] as const) {
    const { lab, one, a, b, readers } = pair()
    const filters = filtersOf(one)
    for (const kind of [first, second]) filters.add({ kind })
    a.send(udpFrame(a, b, payloadOf(10)))
    lab.run()
    t.deepEqual(readers[0].read().records.map(({ traceId }) => traceId > 0), [second === 'trace', second === 'trace'])
    one.plane.trace.followed[1] = FOLLOWED_PER_SECOND
    a.send(udpFrame(a, b, payloadOf(10)))
    lab.run()
    t.is(readers[0].read().records.length, [first, second].includes('capture') ? 2 : 0, 'above the limit of traces')
  }
})

test('marks from other VTEPs are ignored', t => {
  const { lab, one, two, a, b, readers } = pair()
  for (const member of two.rows.members) member.takesMarks = false
  two.adopt()
  filtersOf(one).add({ kind: 'trace' })
  a.send(udpFrame(a, b, payloadOf(10)))
  lab.run()
  t.is(b.takeAll().length, 1)
  t.deepEqual(readers[1].read().records, [])
})

test('a service: the header shows the chosen backend, and the reply comes from the VIP', t => {
  const { lab, client, there, one, two } = serviceLab()
  for (const host of lab.hosts) {
    for (const member of host.rows.members) member.takesMarks = true
    host.adopt()
  }
  const [here, away] = [readerOf(one), readerOf(two)]
  filtersOf(one).add({ kind: 'trace', protocol: 6, to: VIP.address, port: 80 })
  client.send(tcpFrame(client, VIP, [5000, 80], SYN))
  lab.run()
  answer(there, there.takeAll()[0]!, SYN | ACK)
  lab.run()
  const { records } = here.read()
  t.deepEqual(records.map(({ head }) => endsOf(head as Uint8Array)), ['10.0.1.2:5000 > 10.0.1.100:80',
    '10.0.1.2:5000 > 10.0.1.9:80', '10.0.1.9:80 > 10.0.1.2:5000', '10.0.1.100:80 > 10.0.1.2:5000'])
  t.deepEqual(records.map(({ isNewFlow }) => isNewFlow), [false, true, false, false])
  t.is(away.read().records.length, 4)
})

test('a drop is recorded with its reason, and nothing else is', t => {
  const { lab, client, one } = serviceLab([])
  const here = readerOf(one)
  filtersOf(one).add({ kind: 'dropped' })
  client.send(tcpFrame(client, station('10.0.1.3'), [5000, 80], SYN), tcpFrame(client, VIP, [5000, 80], SYN))
  lab.run()
  const { records } = here.read()
  t.deepEqual(hops(records), ['from-task', 'dropped vip_no_backend'])
  t.is(endsOf(records[0]!.head as Uint8Array), '10.0.1.2:5000 > 10.0.1.100:80')
})

test('the trace of such a connection shows the error returned to its sender', t => {
  const { lab, client, one } = serviceLab([])
  const here = readerOf(one)
  filtersOf(one).add({ kind: 'trace' })
  client.send(tcpFrame(client, VIP, [5000, 80], SYN))
  lab.run()
  t.deepEqual(hops(here.read().records), ['from-task', 'dropped vip_no_backend', 'answered vip.unreachable_sent'])
})

test('a capture has every frame at every hop, and marks none on the wire', t => {
  const { lab, one, two, a, b, readers } = pair()
  const filters = [filtersOf(one), filtersOf(two)]
  filters.forEach(filter => filter.add({ kind: 'capture' }))
  for (let n = 0; n < 3; n++) a.send(datagram(a, b, [5000, 53], payloadOf(20)))
  lab.run()
  t.deepEqual(hops(readers[0].read().records), Array(3).fill(['from-task', 'to-tunnel 192.168.56.12']).flat())
  const there = readers[1].read().records
  t.deepEqual(hops(there), Array(3).fill(['from-tunnel 192.168.56.11', 'to-task']).flat())
  t.deepEqual([...new Set(there.map(({ traceId }) => traceId))], [0])
  t.is(b.takeAll().length, 3)
})

test('filters honor all their fields, and their count', t => {
  const { lab, one, a, b, readers } = pair()
  const filters = filtersOf(one)
  const misses = [{ vni: 5 }, { protocol: 6 }, { from: '10.0.1.9' }, { to: '10.0.1.9' }, { port: 54 }, { count: 0 }]
  for (const miss of misses) filters.add({ kind: 'capture', ...miss })
  a.send(datagram(a, b, [5000, 53], payloadOf(20)))
  lab.run()
  t.deepEqual(readers[0].read().records, [])
  const row = filters.add({ kind: 'capture', vni: 4097, protocol: 17, from: a.address, to: b.address, port: 53, count: 1 })
  a.send(datagram(a, b, [5000, 53], payloadOf(20)), datagram(a, b, [5000, 53], payloadOf(20)))
  lab.run()
  t.is(readers[0].read().records.length, 2)
  filters.remove(row)
  for (let n = misses.length; n < FILTERS_MAX; n++) t.true(filters.add({ kind: 'trace' }) >= 0)
  t.deepEqual([filters.free, filters.add({ kind: 'trace' })], [0, -1])
  for (let n = 0; n < FILTERS_MAX; n++) filters.remove(n)
  t.is(one.plane.trace.control[CONTROL_ON], 0, 'the packet path looks for nothing any more')
})

test("frames above a worker's trace rate are counted, and forwarded", t => {
  const { lab, one, a, b, readers } = pair()
  filtersOf(one).add({ kind: 'trace' })
  for (let n = 0; n < FOLLOWED_PER_SECOND + 10; n++) {
    a.send(datagram(a, b, [n, 53], payloadOf(20)))
    if (n % 64 === 0) lab.run()
  }
  lab.run()
  t.is(one.count('trace.limited'), 10)
  t.is(b.takeAll().length, FOLLOWED_PER_SECOND + 10)
  t.is(readers[0].read().records.length, 2 * FOLLOWED_PER_SECOND)
})

test('the flight recorder has each past frame once, and no byte after a short one', t => {
  const { lab, one, two, a, b } = pair()
  for (const { plane } of [one, two]) plane.trace.control[CONTROL_ON] = ON_RECORDER
  const frame = datagram(a, b, [5000, 53], payloadOf(3))
  a.send(frame)
  lab.run()
  const [out] = readerOf(one, true).read().records
  const there = readerOf(two, true).read().records
  t.deepEqual([hops([out!]), hops(there)], [['from-task'], ['from-tunnel 192.168.56.11']])
  t.deepEqual(Buffer.from(out!.head), Buffer.from(frame))
  t.deepEqual(b.takeAll().map(octets => Buffer.from(octets)), [Buffer.from(frame)])
})

test('a late reader counts the overwritten records', t => {
  const { lab, one, a, b, readers } = pair()
  one.plane.trace.control[CONTROL_ON] = ON_RECORDER
  for (let n = 0; n < 5000; n++) {
    a.send(datagram(a, b, [n, 53], payloadOf(3)))
    if (n % 64 === 0) lab.run()
  }
  lab.run()
  const { records, missed } = readers[0].read()
  t.deepEqual([records.length, missed], [4096, 904])
})

test('replies are awaited for 10 seconds, and then no frame is checked', t => {
  const { lab, one, two, a, b, readers } = pair()
  filtersOf(one).add({ kind: 'trace', count: 1 })
  a.send(datagram(a, b, [5000, 53], payloadOf(3)))
  lab.run()
  lab.advance(12_000)
  b.send(datagram(b, a, [53, 5000], payloadOf(3)))
  lab.run()
  t.deepEqual(hops(readers[1].read().records), ['from-tunnel 192.168.56.11', 'to-task'])
  t.is(two.plane.trace.control[CONTROL_ON], 0)
})

for (const isRemote of [false, true]) {
  test(`a translated flow is recorded as IPv6 at the host and as IPv4 beyond it: remote ${isRemote}`, t => {
    const { entry, inside, outside, reply, request } = scene(isRemote)
    const reader = readerOf(entry)
    filtersOf(entry).add({ kind: 'trace', count: 1 })
    const packets = [outside, inside, reversed(inside), reversed(outside)].map(ends => packetOf(ends, 17, payloadOf(100)))
    request(packets[0]!)
    reply(packets[2]!)
    const { records } = reader.read()
    t.deepEqual(records.map(({ hop }) => hop),
      isRemote ? ['from-task', 'to-tunnel', 'from-tunnel', 'to-task'] : ['from-task', 'to-task', 'from-task', 'to-task'])
    t.deepEqual(records.map(({ head }) => hex(head.subarray(14))), packets.map(packet => hex(packet.subarray(0, 66))))
  })
}
