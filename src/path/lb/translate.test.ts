// IPv6 clients of published ports: translated to IPv4, or kept as they are with source=preserve.
import test from 'ava'
import { type Ends, icmpMessage, ipPacket, reversed, TCP, transport, UDP } from '../../wire/translate.test-kit.ts'
import { ether, payloadOf, viewOf } from '../frames.test-kit.ts'
import { words6 } from '../ipv6.test-kit.ts'
import { errorFromHost } from './published-ports.ts'
import { ACK, RST, SYN } from './services.test-kit.ts'
import {
  address4, address6, fragmentsOf, GATEWAY, hex, messagesOf, NODE, offloaded, packetOf, received, scene,
} from './translate.test-kit.ts'

const NONE = new Uint8Array()
const PRESERVE = { isPreserving: true, keepsIpv6: true }

const icmp = (ends: Ends, header: readonly [number, number, number], quote: Uint8Array): Uint8Array =>
  ipPacket(ends, ends.source.length === 4 ? 1 : 58, icmpMessage(ends, header, quote))

for (const [where, isRemote] of [['a local task', false], ['a task on another node', true]] as const) {
  for (const [mode, port] of [['translated', {}], ['preserved', PRESERVE]] as const) {
    const title = `${mode}, ${where}`
    const isTranslated = mode === 'translated'

    test(`${title}: a connection opens with an MSS that fits IPv6, and is reset`, t => {
      const { drops, host, inside, outside, reply, request, task } = scene(isRemote, port)
      const header = { trafficClass: 0xb8, hopLimit: 9 }
      request(packetOf(outside, TCP, NONE, { flags: SYN, mss: 1440, ...header }))
      t.deepEqual(received(task).map(hex), [hex(packetOf(inside, TCP, NONE, { flags: SYN, mss: 1390, ...header }))])
      reply(packetOf(reversed(inside), TCP, NONE, { flags: SYN | ACK, mss: 1410, ...header }),
        packetOf(reversed(inside), TCP, NONE, { flags: RST | ACK }))
      t.deepEqual(received(host).map(hex), [
        packetOf(reversed(outside), TCP, NONE, { flags: SYN | ACK, mss: 1390, ...header }),
        packetOf(reversed(outside), TCP, NONE, { flags: RST | ACK })].map(hex))
      t.deepEqual(drops(), {})
    })

    test(`${title}: GSO packets stay whole in both directions`, t => {
      const { drops, host, inside, outside, reply, request, task } = scene(isRemote, port)
      request(packetOf(outside, TCP, NONE, { flags: SYN }))
      received(task)
      for (const protocol of [TCP, UDP]) {
        const payload = payloadOf(30_000)
        const segments = (ends: Ends): string[] => Array.from({ length: 24 }, (_, n) =>
          hex(transport(ends, protocol, payload.subarray(n * 1300, (n + 1) * 1300), { sequence: 1 + n * 1300 })))
        request(offloaded(outside, protocol, payload, 1300))
        t.is(task.port.outbound.length, 1)
        t.deepEqual(messagesOf(received(task)).map(hex), segments(inside))
        reply(offloaded(reversed(inside), protocol, payload, 1300, { dontFragment: true }))
        t.is(host.port.outbound.length, 1)
        t.deepEqual(messagesOf(received(host)).map(hex), segments(reversed(outside)))
      }
      t.deepEqual(drops(), {})
    })

    test(`${title}: "port unreachable" reaches the client, and "packet too big" the task`, t => {
      const { drops, entry, host, inside, lab, outside, reply, request, task } = scene(isRemote, port)
      request(packetOf(outside, UDP, payloadOf(9)))
      reply(icmp(reversed(inside), isTranslated ? [3, 3, 0] : [1, 4, 0], received(task)[0]!))
      t.deepEqual(received(host).map(hex), [hex(icmp(reversed(outside), [1, 4, 0], packetOf(outside, UDP, payloadOf(9))))])
      const large = (ends: Ends): Uint8Array => packetOf(reversed(ends), UDP, payloadOf(1380), { dontFragment: true })
      // A raw socket gives neither the addresses of the error nor, therefore, a checksum that can be verified.
      const error = icmp(outside, [2, 0, 1400], large(outside).subarray(0, 1232)).fill(0, 7, 40)
      errorFromHost(entry.plane, error)
      lab.run()
      t.deepEqual(messagesOf(received(task)).map(hex), [hex(isTranslated ? icmpMessage(inside, [3, 4, 1380], large(inside).subarray(0, 548))
        : icmpMessage(inside, [2, 0, 1400], large(inside).subarray(0, 1232)))])
      t.deepEqual(drops(), {})
    })

    test(`${title}: fragmented datagrams pass in both directions`, t => {
      const { drops, host, inside, outside, reply, request, task } = scene(isRemote, port)
      const message = (ends: Ends): Uint8Array => transport(ends, UDP, payloadOf(5000))
      request(...fragmentsOf(outside, message(outside), 1232, { id: 0x12345678, extensions: [[60, 1]] }))
      t.deepEqual(messagesOf(received(task)).map(hex), [hex(message(inside))])
      reply(...fragmentsOf(reversed(inside), message(reversed(inside)), 1400, { id: 7 }))
      const packets = received(host)
      t.deepEqual(messagesOf(packets).map(hex), [hex(message(reversed(outside)))])
      t.is(Math.max(...packets.map(({ length }) => length)), isTranslated ? 1280 : 1448)
      t.deepEqual(drops(), {})
    })
  }

  test(`${where}: UDP replies get a checksum, and are fragmented above 1,280 bytes unless they have DF`, t => {
    const { drops, host, inside, outside, reply, request } = scene(isRemote)
    const back = reversed(inside)
    request(packetOf(outside, UDP))
    const cases: [Parameters<typeof reply>[0], number[], number[]][] = [
      [packetOf(back, UDP, payloadOf(1232), { checksum: 'none' }), [1232], [1280]],
      [packetOf(back, UDP, payloadOf(1233), { checksum: 'none' }), [1233], [1280, 57]],
      [packetOf(back, UDP, payloadOf(1422), { dontFragment: true }), [1422], [1470]],
      [offloaded(back, UDP, payloadOf(1400), 1400), [1400], [1280, 224]],
      [offloaded(back, UDP, payloadOf(2600), 1280), [1280, 1280, 40], [1280, 104, 1280, 104, 88]],
    ]
    for (const [packet, datagrams, lengths] of cases) {
      reply(packet)
      const packets = received(host)
      t.deepEqual(packets.map(({ length }) => length), lengths)
      t.deepEqual(messagesOf(packets).map(hex), datagrams.map(bytes => hex(transport(reversed(outside), UDP, payloadOf(bytes)))))
    }
    t.deepEqual(drops(), {})
    reply(fragmentsOf(back, transport(back, UDP, payloadOf(2000), { checksum: 'none' }), 1400)[0]!)
    t.deepEqual([received(host), drops()], [[], { vip_protocol: 1 }])
  })

  test(`${where}: "port unreachable" reaches an IPv4 client whose address is preserved`, t => {
    const { drops, host, lab, request, task } = scene(isRemote, { isPreserving: true })
    const outside: Ends = { source: address4('198.51.100.9'), destination: address4('192.168.56.11'), ports: [5000, 8080] }
    request(packetOf(outside, UDP))
    task.send(ether(GATEWAY.mac, task.mac, 0x0800,
      icmp(reversed({ ...outside, destination: address4(task.address) }), [3, 3, 0], received(task)[0]!)))
    lab.run()
    t.deepEqual([received(host).map(hex), drops()], [[hex(icmp(reversed(outside), [3, 3, 0], packetOf(outside, UDP)))], {}])
  })
}

test('clients of both families with the same source port get their own replies', t => {
  const { host, inside, outside, reply, request, task } = scene(true)
  const clients: Ends[] = [outside, { ...outside, source: address6('2001:db8:1::9') }, { ...outside, destination: address6('fd00:57::11') },
    { ...outside, source: address4('198.51.100.9'), destination: address4('192.168.56.11') }]
  request(...clients.map(ends => packetOf(ends, UDP)))
  const ports = received(task).map(packet => viewOf(packet).getUint16(20))
  reply(...ports.map((port, n) => packetOf(reversed({ ...inside, ports: [port, 80] }), UDP, payloadOf(n + 1))))
  t.deepEqual(received(host).map(hex).sort(), clients.map((ends, n) => hex(packetOf(reversed(ends), UDP, payloadOf(n + 1)))).sort())
})

test('source=preserve translates for IPv4-only tasks, and for loopback and link-local clients', t => {
  for (const [port, client] of [[{ isPreserving: true }, '2001:db8::9'], [PRESERVE, '::1'], [PRESERVE, 'fe80::9']] as const) {
    const { outside, request, task } = scene(true, port)
    request(packetOf({ ...outside, source: address6(client) }, UDP))
    t.deepEqual(received(task)[0]!.subarray(12, 16), address4('10.0.1.2'), client)
  }
})

test('a port accepts only its families and its address, and resets other clients', t => {
  for (const [port, isOpen] of [[{ families: undefined }, false], [{ families: [6], address6: words6(NODE) }, true],
    [{ families: [6], address6: words6('fd00:57::11') }, false]] as const) {
    const { host, outside, request, task } = scene(false, port)
    request(packetOf(outside, TCP, NONE, { flags: SYN }))
    t.deepEqual([received(task).length, received(host).map(packet => packet[53])], isOpen ? [1, []] : [0, [RST | ACK]])
  }
  const { drops, request } = scene(false, { families: [6] })
  request(packetOf({ source: address4('198.51.100.9'), destination: address4('192.168.56.11'), ports: [5000, 8080] }, UDP))
  t.deepEqual(drops(), { ingress_no_flow: 1 })
})

test('what cannot be translated is counted and starts no flow', t => {
  const { drops, entry, host, outside, request, task } = scene(false)
  const routed = packetOf(outside, UDP, NONE, { extensions: [[43, 1]] })
  routed[43] = 1
  request(routed, ipPacket(outside, 132, payloadOf(20)), packetOf(outside, UDP, NONE, { checksum: 'none' }),
    ipPacket(outside, TCP, payloadOf(19)), ipPacket(outside, UDP, payloadOf(16), { fragment: { offset: 65_504, hasMore: false } }),
    ipPacket(outside, UDP, payloadOf(16), { fragment: { offset: 8, hasMore: false } }))
  t.deepEqual(drops(), { vip_protocol: 2, malformed: 2, too_large: 1, vip_fragment: 1 })
  t.deepEqual([received(task), received(host), entry.count('flows.made')], [[], [], 0])
})

test('a client learns the MTU of the ingress network', t => {
  const { host, outside, request } = scene(false)
  const packet = packetOf(outside, UDP, payloadOf(1452))
  request(packet)
  t.deepEqual(received(host).map(hex), [hex(icmp(reversed(outside), [2, 0, 1450], packet.subarray(0, 1232)))])
})
