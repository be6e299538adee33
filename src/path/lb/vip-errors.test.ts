// What a VIP replies by itself, what it drops, and which ICMP errors and fragments it translates.
import test from 'ava'
import { concat, type Ends, ipPacket, reversed, TCP, transport, UDP } from '../../wire/translate.test-kit.ts'
import { payloadOf } from '../frames.test-kit.ts'
import { enforce, guard } from '../policy/policy.test-kit.ts'
import { watch } from '../watch/watch.test-kit.ts'
import { takeIcmpError } from '../shares/icmp-limit.ts'
import { conversation, FAMILIES, icmp, segment, takeDrops } from './conversation.test-kit.ts'
import { ACK, FIN, GATEWAY, RST, serviceRow, SYN, VIP } from './services.test-kit.ts'
import { fragmentsOf, hex, packetOf } from './translate.test-kit.ts'

const NONE = new Uint8Array()
const FIRST = { fragment: { offset: 0, hasMore: true } }
const LATER = { fragment: { offset: 8, hasMore: false } }

for (const family of FAMILIES) {
  const [ICMP, headerBytes] = family === 'IPv4' ? [1, 20] : [58, 40]

  test(`${family}: a reset has the numbers of RFC 9293 section 3.10.7.1`, t => {
    const { client, one, path, virtual } = conversation(family)
    const send = path(client, VIP, client)
    const reset = (flags: number) => {
      const reply = Buffer.from(send(packetOf(virtual, TCP, payloadOf(5), { flags, sequence: 100 })), 'hex').subarray(
        headerBytes,
      )
      return [reply[13], reply.readUint32BE(4), reply.readUint32BE(8)]
    }
    t.deepEqual([ACK, 0, FIN].map(reset), [[RST, 1, 0], [RST | ACK, 0, 105], [RST | ACK, 0, 106]])
    t.is(send(segment(virtual, ACK).with(headerBytes + 12, 0xf0)), '', 'an invalid header length')
    t.is(one.count('flows.reset'), 3)
  })

  test(`${family}: "unreachable" is rate-limited, and never sent about a later fragment`, t => {
    const { client, one, path, serve, virtual } = conversation(family)
    const send = path(client, VIP, client)
    serve(serviceRow([]))
    t.is(send(ipPacket(virtual, ICMP, payloadOf(8, 200), LATER)), '')
    while (takeIcmpError(one.plane, client.slot));
    one.plane.icmpLeft = 2
    // The first byte of this port is the type of an error in both families.
    const requests = [packetOf({ ...virtual, ports: [0x0300, 80] }, UDP), icmp(virtual, 'echo', NONE)]
    for (const request of requests)
      t.is(send(request), hex(icmp(reversed(virtual), 'noHost', request, { dontFragment: true })))
    t.is(send(requests[0]!), '')
    t.like(one.counts(), { 'vip.unreachable_sent': 2, 'vip.unreachable_limited': 1 })
    t.deepEqual(one.drops(), { vip_no_backend: 4 })
  })

  test(`${family}: invalid packets for a VIP are dropped with their reason`, t => {
    const { one, real, toVip, virtual } = conversation(family)
    const reply = packetOf(reversed(virtual), UDP)
    toVip(packetOf(virtual, UDP))
    for (const [name, packet, reason] of [
      ['another address', packetOf(real, UDP), 'vip_protocol'],
      ['GRE', ipPacket(virtual, 47, payloadOf(8)), 'vip_protocol'],
      ['a later fragment of GRE', ipPacket(virtual, 47, payloadOf(8), LATER),
        family === 'IPv4' ? 'vip_protocol' : 'vip_fragment'],
      ['short TCP', ipPacket(virtual, TCP, payloadOf(19)), 'malformed'],
      ['short ICMP', ipPacket(virtual, ICMP, payloadOf(7)), 'malformed'],
      ['an echo reply', icmp(virtual, 'echoReply', reply), 'vip_protocol'],
      ['a fragmented error', icmp(virtual, 'noPort', reply, FIRST), 'vip_no_flow'],
      ['a quote of another IP version', icmp(virtual, 'noPort', reply.with(0, 0x55)), 'vip_no_flow'],
    ] as const) t.deepEqual([toVip(packet), takeDrops(one)], ['', { [reason]: 1 }], name)
  })

  test(`${family}: packets that only resemble an error or a fragment of a flow pass unchanged`, t => {
    const { real, toBackend, toClient, toVip, virtual } = conversation(family)
    toVip(packetOf(virtual, UDP))
    toBackend(packetOf(real, UDP))
    for (const [send, ends] of [[toClient, reversed(real)], [toBackend, real]] as const) {
      const quote = packetOf(reversed(ends), UDP)
      for (const packet of [
        icmp(ends, 'echo', quote),
        icmp(ends, 'noPort', quote, FIRST),
        icmp(ends, 'noPort', quote.with(0, 0x55)),
        icmp(ends, 'noPort', segment(reversed(ends), ACK)),
        ipPacket(ends, 47, concat([3, 3, 0, 0, 0, 0, 0, 0], quote)),
        ipPacket(ends, UDP, payloadOf(8), LATER),
      ]) t.is(send(packet), hex(packet))
    }
  })

  test(`${family}: an error from another task than the backend keeps its source`, t => {
    const { between, client, here, path, real, serve, there, toVip, virtual } = conversation(family)
    toVip(packetOf(virtual, UDP))
    serve(serviceRow([here, there].map(({ address }, id) => ({ id, address }))))
    const error = (about: Ends) => icmp(between(there, client), 'noHost', packetOf(about, UDP))
    t.is(path(there, client, client)(error(real)), hex(error(virtual)))
  })

  test(`${family}: the gateway replies to pings, and translates the errors of a task that reached itself`, t => {
    const { between, here, one, path } = conversation(family)
    const [toGateway, ends] = [path(here, GATEWAY, here), between(here, GATEWAY)]
    t.is(toGateway(icmp(ends, 'echo', NONE)), hex(icmp(reversed(ends), 'echoReply', NONE)))
    const request = packetOf(between(here, VIP), UDP)
    const error = icmp(ends, 'noPort', packetOf(between(GATEWAY, here), UDP))
    t.deepEqual([toGateway(error), one.drops(), one.count('vip.echoed')], ['', { vip_no_flow: 1 }, 1])
    path(here, VIP, here)(request)
    t.is(toGateway(error), hex(icmp(between(VIP, here), 'noPort', request)))
  })

  test(`${family}: the protocol separates the fragments of datagrams only in IPv4`, t => {
    const { toVip, virtual } = conversation(family)
    const passes = (protocol: number) => toVip(ipPacket(virtual, protocol, payloadOf(8), LATER)) !== ''
    toVip(packetOf(virtual, UDP))
    t.false(passes(UDP), 'no first fragment has arrived')
    toVip(fragmentsOf(virtual, transport(virtual, UDP, payloadOf(8)), 8)[0]!)
    t.deepEqual([passes(UDP), passes(TCP)], [true, family === 'IPv6'])
  })
}

test('an echo reply that consists of zeros has the checksum 0xffff', t => {
  const { client, path, virtual } = conversation('IPv4')
  t.is(path(client, VIP, client)(icmp(virtual, 'echo', NONE)).slice(40), '0000ffff00000000')
})

test('a watch reports pings of a VIP, balanced connections and missing backends', t => {
  const { between, client, here, one, path, real, serve, toClient, toVip, virtual } = conversation('IPv4')
  const take = watch(one.plane)
  const reports = () =>
    take().map(({ destination, isAtDestination, state }) => `${isAtDestination ? 'in' : 'out'} ${destination} ${state}`)
  path(client, GATEWAY, client)(icmp(between(client, GATEWAY), 'echo', NONE))
  toVip(icmp(virtual, 'echo', NONE))
  t.deepEqual(reports(), ['out 10.0.1.100 answered'])
  toVip(segment(virtual, SYN))
  toClient(segment(reversed(real), SYN | ACK))
  t.deepEqual(reports(), ['out 10.0.1.3 pending', 'in 10.0.1.3 pending', 'in 10.0.1.3 answered',
    'out 10.0.1.3 answered'])
  path(here, VIP, here)(segment(between(here, VIP), SYN))
  path(here, GATEWAY, here)(segment(reversed(between(GATEWAY, here)), SYN | ACK))
  t.deepEqual(reports(), ['out 10.0.1.3 pending', 'out 10.0.1.3 answered'])
  serve(serviceRow([]))
  toVip(packetOf(virtual, UDP))
  path(here, VIP, here)(icmp(between(here, VIP), 'echo', NONE))
  t.deepEqual(reports(), ['out 10.0.1.100 no-backend', 'out 10.0.1.100 no-backend'])
})

test('the gateway replies to pings without any service', t => {
  const { between, client, path, serve } = conversation('IPv4')
  const ends = between(client, GATEWAY)
  serve(serviceRow([]))
  t.is(path(client, GATEWAY, client)(icmp(ends, 'echo', payloadOf(4))),
    hex(icmp(reversed(ends), 'echoReply', payloadOf(4))))
})

test('"unreachable" in IPv4 has at most 576 bytes', t => {
  const { client, path, serve, virtual } = conversation('IPv4')
  serve(serviceRow([]))
  t.is(path(client, VIP, client)(packetOf(virtual, UDP, payloadOf(1000))).length / 2, 576)
})

test("a VIP does not bypass its backend's policy", t => {
  const { here, one, toVip, virtual } = conversation('IPv4')
  guard(one, here, { ingress: enforce() })
  t.is(toVip(segment(virtual, SYN)), '')
})
