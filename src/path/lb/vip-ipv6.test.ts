// IPv6 through a VIP. Each frame that arrives is compared with one that was built from scratch, checksums included.
import test, { type ExecutionContext } from 'ava'
import { hexOf } from '../../wire/vectors.test-kit.ts'
import { payloadOf, segmentOf, type Station, udp } from '../frames.test-kit.ts'
import { fragments6, frame6, icmp6, type Options6 } from '../ipv6.test-kit.ts'
import type { LabEndpoint } from '../lab.test-kit.ts'
import { ACK, GATEWAY, RST, serviceLab, SYN, tcpFrame, used, VIP } from './services.test-kit.ts'

const [HOP_BY_HOP, ROUTING, FRAGMENT, DESTINATION_OPTIONS] = [0, 43, 44, 60]
const PACKET_TOO_BIG = 2

const tcp6 = (from: Station, to: Station, source: number, destination: number, flags: number, options?: Options6) =>
  frame6(from, to, 6, segmentOf(source, destination, flags, 1, 1, new Uint8Array()), options)
const udp6 = (from: Station, to: Station, source: number, destination: number, bytes = 8) =>
  frame6(from, to, 17, udp(source, destination, payloadOf(bytes)))
const error6 = (from: Station, to: Station, type: number, code: number, rest: number, about: Uint8Array) =>
  frame6(from, to, 58, icmp6(type, code, rest, about.subarray(14)))

function setUp(t: ExecutionContext, ...addresses: string[]) {
  const parts = serviceLab(addresses.map((address, id) => ({ id, address })), 'rr', { ipv6: true })
  /** `from` sends frames, and `to` receives exactly `wanted`. */
  const pass = (from: LabEndpoint, sent: Uint8Array[], to: LabEndpoint, wanted: Uint8Array[]): void => {
    for (const frame of sent) from.send(frame)
    parts.lab.run()
    t.deepEqual(to.takeAll().map(frame => hexOf(frame)), wanted.map(frame => hexOf(frame)))
  }
  return { ...parts, pass }
}

for (const [where, address] of [['here', '10.0.1.3'], ['there', '10.0.1.9']] as const) {
  test(`TCP passes in both directions, also behind extension headers: backend ${where}`, t => {
    const { client, pass, [where]: backend } = setUp(t, address)
    for (const extensions of [[], [HOP_BY_HOP, DESTINATION_OPTIONS], [ROUTING], [FRAGMENT]]) {
      const options = { extensions }
      pass(client, [tcp6(client, VIP, 5000, 80, SYN, options)], backend, [tcp6(client, backend, 5000, 80, SYN, options)])
      pass(backend, [tcp6(backend, client, 80, 5000, SYN | ACK, options)],
        client, [tcp6(VIP, client, 80, 5000, SYN | ACK, options)])
    }
  })

  test(`a backend that listens on IPv4 only resets the client in the VIP's name: backend ${where}`, t => {
    const { client, pass, [where]: backend } = setUp(t, address)
    pass(client, [tcp6(client, VIP, 5000, 80, SYN)], backend, [tcp6(client, backend, 5000, 80, SYN)])
    pass(backend, [tcp6(backend, client, 80, 5000, RST | ACK)], client, [tcp6(VIP, client, 80, 5000, RST | ACK)])
  })

  test(`fragments follow the first one in both directions: backend ${where}`, t => {
    const { client, one, pass, [where]: backend } = setUp(t, address)
    const request = (to: Station, id: number) => fragments6(udp6(client, to, 5000, 53, 3000), 1232, id)
    const reply = (from: Station) => fragments6(udp6(from, client, 53, 5000, 3000), 1232, 7)
    pass(client, request(VIP, 1), backend, request(backend, 1))
    pass(backend, reply(backend), client, reply(VIP))
    pass(client, request(VIP, 0x10001).slice(1), backend, [])
    t.deepEqual(one.drops(), { vip_fragment: 2 })
  })

  test(`ICMPv6 errors are translated with their quote in both directions: backend ${where}`, t => {
    const { client, pass, [where]: backend } = setUp(t, address)
    const request = (to: Station) => udp6(client, to, 5000, 53)
    pass(client, [request(VIP)], backend, [request(backend)])
    pass(backend, [error6(backend, client, 1, 4, 0, request(backend))],
      client, [error6(VIP, client, 1, 4, 0, request(VIP))])
    const tooBig = (end: Station, port: number) => error6(client, end, PACKET_TOO_BIG, 0, 1300,
      fragments6(udp6(end, client, 53, port, 3000), 1232)[0]!.subarray(0, 200))
    pass(client, [tooBig(VIP, 5000), tooBig(VIP, 5001)], backend, [tooBig(backend, 5000)])
  })

  test(`clients behind a promiscuous endpoint may have any address and MAC: backend ${where}`, t => {
    const { lab, one, pass, [where]: backend } = setUp(t, address)
    const bridge = one.addEndpoint('10.0.1.50', { promiscuous: true })
    lab.share()
    const clients = [{ mac: bridge.mac, address: '2001:db8::1' }, { mac: '02:00:00:00:00:07', address: '2001:db8:1::1' }]
    pass(bridge, clients.map(end => udp6(end, VIP, 5000, 53)), backend, clients.map(end => udp6(end, backend, 5000, 53)))
    for (const end of clients) pass(backend, [udp6(backend, end, 53, 5000)], bridge, [udp6(VIP, end, 53, 5000)])
    t.is(used(one), 2)
  })
}

test('a task that reaches itself sees the gateway', t => {
  const { client, pass } = setUp(t, '10.0.1.2')
  pass(client, [udp6(client, VIP, 5000, 53)], client, [udp6(GATEWAY, client, 5000, 53)])
  pass(client, [udp6(client, GATEWAY, 53, 5000)], client, [udp6(VIP, client, 53, 5000)])
  pass(client, [error6(client, GATEWAY, 1, 4, 0, udp6(GATEWAY, client, 5000, 53))],
    client, [error6(VIP, client, 1, 4, 0, udp6(client, VIP, 5000, 53))])
})

test('the same ports in the two families are two flows', t => {
  const { client, here, pass, there } = setUp(t, '10.0.1.3', '10.0.1.9')
  pass(client, [tcpFrame(client, VIP, [5000, 80], SYN)], here, [tcpFrame(client, here, [5000, 80], SYN)])
  pass(client, [tcp6(client, VIP, 5000, 80, SYN)], there, [tcp6(client, there, 5000, 80, SYN)])
  pass(here, [tcp6(here, client, 80, 5000, ACK)], client, [tcp6(here, client, 80, 5000, ACK)])
})

for (const scheduler of ['rr', 'wrr', 'lc', 'sh', 'maglev'] as const) {
  test(`scheduler ${scheduler}`, t => {
    const { client, here, lab, there } = serviceLab([{ id: 0, address: '10.0.1.3' },
      { id: 1, address: '10.0.1.9', weight: scheduler === 'wrr' ? 3 : 1 }], scheduler, { ipv6: true })
    for (let port = 5000; port < 5040; port++) client.send(tcp6(client, VIP, port, 80, SYN))
    lab.run()
    const counts = [here, there].map(end => end.takeAll().length)
    if (scheduler === 'sh') t.deepEqual(counts.toSorted((a, b) => a - b), [0, 40])
    else if (scheduler === 'maglev') t.true(counts[0]! + counts[1]! === 40 && Math.min(...counts) >= 10)
    else t.deepEqual(counts, scheduler === 'wrr' ? [10, 30] : [20, 20])
  })
}

test('the VIP replies to pings, also in fragments, and resets unknown connections', t => {
  const { client, pass } = setUp(t, '10.0.1.9')
  const request = frame6(client, VIP, 58, icmp6(128, 0, 1, payloadOf(100)))
  const reply = frame6(VIP, client, 58, icmp6(129, 0, 1, payloadOf(100)))
  pass(client, [request, ...fragments6(request, 64)], client, [reply, ...fragments6(reply, 64)])
  const reset = segmentOf(80, 5000, RST, 1, 0, new Uint8Array()).fill(0, 14, 16)
  pass(client, [tcp6(client, VIP, 5000, 80, ACK)], client, [frame6(VIP, client, 6, reset)])
})

test('without a backend the address is unreachable, and the error fits the minimum MTU', t => {
  const { client, pass } = setUp(t)
  for (const frame of [tcp6(client, VIP, 5000, 80, SYN), udp6(client, VIP, 5000, 53, 1300)]) {
    pass(client, [frame], client, [error6(VIP, client, 1, 3, 0, frame.subarray(0, 14 + 1232))])
  }
})

test('a packet with a routing header that has segments left is dropped', t => {
  const { client, one, pass, there } = setUp(t, '10.0.1.9')
  pass(client, [tcp6(client, VIP, 5000, 80, SYN, { extensions: [ROUTING] }).fill(1, 57, 58)], there, [])
  t.deepEqual(one.drops(), { vip_protocol: 1 })
})
