// What published ports drop, and the header fields of the packets that they translate.
import test from 'ava'
import { concat, type Ends, icmpMessage, ipPacket, reversed, TCP, transport,
  UDP } from '../../wire/translate.test-kit.ts'
import { ether, payloadOf, station, viewOf } from '../frames.test-kit.ts'
import { type Passed, virtioHeader, virtioWords } from '../offload/offload.test-kit.ts'
import { conversation, framed, icmp, segment, takeDrops } from './conversation.test-kit.ts'
import { errorFromHost } from './published-ports.ts'
import { ACK, FIN, RST, SYN } from './services.test-kit.ts'
import { address4, fragmentsOf, hex, messagesOf, offloaded, packetOf, received, scene } from './translate.test-kit.ts'

const OUTSIDE4: Ends = { source: address4('198.51.100.9'), destination: address4('192.168.56.11'), ports: [5000, 8080] }
const lastAt = (offset: number) => ({ fragment: { offset, hasMore: false } })

/** Requests for checksum offload that a translation cannot keep: a fragment, padding, and a start in the IP header. */
function invalidOffloads(ends: Ends): Passed[] {
  const valid = offloaded(ends, UDP, payloadOf(8), 8)
  return [
    offloaded(ends, UDP, payloadOf(8), 8, { fragment: { offset: 0, hasMore: true } }),
    { ...valid, octets: concat(valid.octets, [0, 0]) },
    { ...valid, header: virtioHeader({ flags: 1, start: virtioWords(valid.header).start - 2, offset: 6 }) },
  ]
}

/** An IPv6 client with a UDP and a TCP flow to a local IPv4 task. */
function connected() {
  const parts = scene(false)
  parts.request(packetOf(parts.outside, UDP), segment(parts.outside, SYN))
  received(parts.task)
  takeDrops(parts.entry)
  return { ...parts, back: reversed(parts.inside) }
}

test('invalid packets of clients are dropped with their reason', t => {
  const { entry, host, outside, request, task } = connected()
  for (const [n, [packet, reason]] of ([
    [packetOf(OUTSIDE4, UDP).subarray(0, -1), 'malformed'],
    [packetOf(outside, UDP).subarray(0, -1), 'malformed'],
    [ipPacket(OUTSIDE4, TCP, payloadOf(19)), 'malformed'],
    [ipPacket(outside, UDP, payloadOf(7)), 'malformed'],
    [ipPacket(OUTSIDE4, 47, payloadOf(8)), 'vip_protocol'],
    [packetOf(OUTSIDE4, UDP, payloadOf(1440)), 'too_large'],
    [packetOf(outside, UDP, payloadOf(1440)), 'too_large'],
    [ipPacket(OUTSIDE4, UDP, payloadOf(8), lastAt(8)), 'vip_fragment'],
    [ipPacket(outside, UDP, payloadOf(3), lastAt(65_512)), 'vip_fragment'],
    ...invalidOffloads(outside).map(one => [one, 'malformed'] as const),
  ] as const).entries()) {
    request(packet)
    t.deepEqual([received(task), takeDrops(entry)], [[], { [reason]: 1 }], `case ${n}`)
  }
  host.send(ether(host.mac, host.mac, 0x1234, payloadOf(50)), ether(host.mac, host.mac, 0x8100, payloadOf(1)))
  request()
  t.deepEqual(takeDrops(entry), { vip_protocol: 1, malformed: 1 })
})

test('replies that cannot be translated are dropped with their reason', t => {
  const { back, entry, host, inside, reply } = connected()
  const badLength = (bytes: number) => packetOf(back, UDP, payloadOf(bytes), { checksum: 'none' }).with(24, 0xff)
  for (const [n, [packet, reason]] of ([
    ...invalidOffloads(back).map(one => [one, 'malformed'] as const),
    [badLength(8), 'malformed'],
    [badLength(1300), 'malformed'],
    [ipPacket(back, UDP, payloadOf(4), lastAt(65_512)), 'malformed'],
    [icmp(back, 'noPort', packetOf(inside, UDP)).with(24, 1), 'malformed'],
    [ipPacket(back, 1, icmpMessage(back, [5, 0, 0], packetOf(inside, UDP))), 'vip_protocol'],
    [ipPacket(back, UDP, payloadOf(8), { ...lastAt(8), id: 9 }), 'ingress_no_flow'],
    [icmp(back, 'echo', packetOf(inside, UDP)), 'ingress_no_flow'],
  ] as const).entries()) {
    reply(packet)
    t.deepEqual([received(host), takeDrops(entry)], [[], { [reason]: 1 }], `case ${n}`)
  }
  reply(ipPacket(back, UDP, payloadOf(3), lastAt(65_512)))
  t.is(received(host).length, 1, 'the last byte of the largest datagram')
})

test('the host passes on only ICMP errors of a valid size that can be translated', t => {
  const { entry, outside, task } = connected()
  const quote = (ends: Ends, bytes = 0) => packetOf(reversed(ends), UDP, payloadOf(bytes))
  for (const [packet, reason] of [
    [icmp(OUTSIDE4, 'noPort', quote(OUTSIDE4, 521)), 'malformed'],
    [icmp(outside, 'noPort', quote(outside, 1185)), 'malformed'],
    [icmp(outside, 'echo', quote(outside)), 'malformed'],
    [ipPacket(OUTSIDE4, 1, payloadOf(7, 3)), 'malformed'],
    [ipPacket(OUTSIDE4, 1, payloadOf(8, 3)), 'vip_no_flow'],
    [ipPacket(outside, 58, icmpMessage(outside, [100, 0, 0], quote(outside))), 'vip_protocol'],
  ] as const) {
    errorFromHost(entry.plane, packet)
    t.deepEqual([received(task), takeDrops(entry)], [[], { [reason]: 1 }])
  }
  const { one } = conversation('IPv4')
  errorFromHost(one.plane, payloadOf(8))
  t.deepEqual(one.drops(), {}, 'a node without published ports ignores errors')
})

test('the ingress network suppresses listener reports, and carries only IP between known endpoints', t => {
  const { back, entry, host, lab, outside, task } = connected()
  const report = ipPacket({ ...outside, source: new Uint8Array(16),
    destination: concat([0xff, 2], new Uint8Array(13), [0x16]) },
    58, payloadOf(8, 143), { hopLimit: 1, extensions: [[0, 1]] })
  for (const end of [host, task]) end.send(ether('33:33:00:00:00:16', end.mac, 0x86dd, report))
  lab.run()
  t.deepEqual([entry.count('mld.suppressed'), entry.drops()], [2, {}])
  task.send(ether(host.mac, task.mac, 0x1234, payloadOf(50)))
  for (const to of [station('10.0.1.99'), task]) task.send(framed(task, to, packetOf(back, UDP)))
  lab.run()
  t.deepEqual(entry.drops(), { ingress_apart: 3 })
})

test('a port that is not published resets TCP, and does not reply to UDP', t => {
  const { host, request } = connected()
  const ends: Ends = { ...OUTSIDE4, ports: [5000, 1] }
  request(segment(ends, SYN), segment(ends, SYN | FIN), packetOf(ends, UDP, new Uint8Array(20).fill(0x50)))
  t.deepEqual(received(host).map(packet => [packet[33], viewOf(packet).getUint32(28)]), [[RST | ACK, 2], [RST | ACK,
    3]])
})

test('translated requests use one identification for each segment, and DF above 1,280 bytes', t => {
  const { entry, outside, request, task } = connected()
  entry.plane.translation.id = 0xfffe
  request(offloaded(outside, UDP, payloadOf(3000), 1232), offloaded(outside, UDP, payloadOf(3000), 1233),
    offloaded(outside, TCP, payloadOf(3000), 1220), offloaded(outside, TCP, payloadOf(3000), 1221),
    packetOf(outside, UDP, payloadOf(1233)), packetOf(outside, UDP))
  t.deepEqual(task.takeAll().map(frame => [viewOf(frame).getUint16(18), frame[20] === 0x40]),
    [[0xfffe, false], [1, true], [4, false], [7, true], [10, true], [11, false]])
})

test('fragments of replies are identified by their backend and datagram, and TCP is not fragmented', t => {
  const { back, host, outside, reply } = connected()
  reply(offloaded(back, UDP, payloadOf(2600), 1300, { id: 0xffff }))
  t.deepEqual(received(host).map(packet => viewOf(packet).getUint32(44)), [0x0107ffff, 0x0107ffff, 0x01070000,
    0x01070000])
  reply(offloaded(back, UDP, payloadOf(2464), 1232))
  t.is(host.takeAll().length, 1, 'a GSO packet whose datagrams fit stays whole')
  reply(offloaded(back, UDP, payloadOf(2465), 1233), packetOf(back, TCP, payloadOf(1400)))
  t.deepEqual(received(host).map(({ length }) => length), [1280, 57, 1280, 1460])
  reply(...fragmentsOf(back, transport(back, UDP, payloadOf(8)), 8))
  t.deepEqual(messagesOf(received(host)).map(hex), [hex(transport(reversed(outside), UDP, payloadOf(8)))])
})

test('a translated reply is counted with its new length, and its MSS only if it is lowered', t => {
  const { back, entry, reply } = connected()
  for (const [flags, mss] of [[SYN | ACK, 1391], [SYN | ACK, 1390], [ACK, 1391]])
    reply(packetOf(back, TCP, undefined, { flags, mss }))
  t.like(entry.counts(), { 'tcp.mss_clamped': 1, 'frames.tap_out': 3, 'octets.tap_out': 3 * 78 })
})

test('a trace can read the last translated frame, and no frame inherits the offloads of an earlier one', t => {
  const { back, entry, host, inside, outside, reply, request, task } = connected()
  const { ring, translation } = entry.plane
  for (const [receiver, send] of [
    [task, () => request(packetOf(outside, UDP))],
    [task, () => errorFromHost(entry.plane, icmp(outside, 'noPort', packetOf(reversed(outside), UDP)))],
    [host, () => reply(packetOf(back, UDP, payloadOf(9)))],
    [host, () => reply(icmp(back, 'noPort', packetOf(inside, UDP)))],
  ] as const) {
    reply(offloaded(back, TCP, payloadOf(20), 10))
    host.takeAll()
    send()
    const { at, bodyAt, bytes, headBytes } = translation
    t.deepEqual(receiver.take(), {
      octets: concat(ring.octets.subarray(at, at + headBytes),
        ring.octets.subarray(bodyAt, bodyAt + bytes - headBytes)),
      vnetHeader: virtioHeader({}),
    })
  }
})

test('a checksum is partial only if the offload is requested for that header, not for a tunneled one', t => {
  const { inside, outside, request, task } = connected()
  for (const [ends, l4At] of [[outside, 54], [OUTSIDE4, 34]] as const) {
    for (const offload of [{ flags: 1, start: l4At + 8 }, { flags: 0, start: l4At }]) {
      request({ octets: packetOf({ ...ends, ports: [l4At, 8080] }, UDP, payloadOf(20)),
        header: virtioHeader({ ...offload, offset: 6 }) })
      t.is(hex(task.take()!.octets.subarray(34)), hex(transport({ ...inside, ports: [l4At, 80] }, UDP, payloadOf(20))))
    }
  }
})

test('zeros in a TCP reply are not taken for a missing UDP checksum', t => {
  const { back, host, outside, reply } = connected()
  for (const fragment of [undefined, { offset: 0, hasMore: true }]) {
    reply(packetOf(back, TCP, payloadOf(4), { sequence: 0, fragment }))
    t.is(hex(received(host)[0]!.subarray(-24)), hex(transport(reversed(outside), TCP, payloadOf(4), { sequence: 0 })))
  }
})

test('a client of a published port can reset an old connection that the task still has', t => {
  const { back, outside, reply, request, task } = connected()
  reply(segment(back, ACK))
  request(segment(outside, RST))
  t.is(received(task).length, 1)
})
