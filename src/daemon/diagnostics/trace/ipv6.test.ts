// Traces of IPv6 packets: names, filters, simulated packets and descriptions.
import test from 'ava'
import { station } from '../../../path/frames.test-kit.ts'
import { frame6, icmp6, solicitation } from '../../../path/ipv6.test-kit.ts'
import { fitsFilter } from '../../../overlay/workers/record-choice.ts'
import { TransitMatcher } from './transits.ts'
import { hintsOf } from './hints.ts'
import { makeFrame, makeNeighborRequest } from './synthetic-frames.ts'
import { NameResolver } from './names.ts'
import { packetOf } from './packet.ts'
import { describeTrace } from './describe.ts'
import { parsePacketSpec } from './packet-spec.ts'
import { RESOLVER as IPV4_RESOLVER, INGRESS, MYNET, NAMES, seen, syn } from './trace.test-kit.ts'
import { selectorOf } from './selector.ts'

const RESOLVER = new NameResolver({ ...NAMES, subnets6: new Map([[MYNET, 'fd00:1::/64']]),
  nodes6: new Map([['node1', 'fd00:56::11']]),
  services: NAMES.services.map(one => ({ ...one, ports: one.ports.map(port => ({ ...port, family: 'both' })) })) })
const [A, B] = [station('10.0.1.2'), station('10.0.1.6')]
const echo = (from, to, type) => frame6(from, to, 58, icmp6(type, 0, 1))
const syn6 = (from, to, fromPort, toPort) => makeFrame({ protocol: 'tcp', from, to, fromPort, toPort }, [2, 1], [2, 2])
const parsed = frame => packetOf(frame, frame.length)
const describe = records => describeTrace(records, { resolver: RESOLVER, watched: new Set() })

test('a ping is described with the names of the tasks', t => {
  const view = describe([
    seen(0, 'node1', 'from-task', echo(A, B, 128)),
    { ...seen(10, 'node1', 'to-tunnel', echo(A, B, 128)), vtep: '192.168.56.13' },
    { ...seen(20, 'node3', 'from-tunnel', echo(A, B, 128)), vtep: 'fd00:56::11' },
    seen(30, 'node3', 'to-task', echo(A, B, 128)),
  ])
  t.like(view, { about: 'ping a → b, network mynet', protocol: 'icmp', fromAddress: 'fd00:1::2' })
  t.deepEqual(view.steps.map(({ text }) => text),
    ['a sends to b', 'through the tunnel to node3', 'arrives from node1', 'delivered to b'])
})

test('the description includes the translation of a published port', t => {
  const view = describe([
    seen(0, 'node1', 'from-task', syn6('fd00:56::1', 'fd00:56::11', 40_000, 8080), { vni: INGRESS }),
    seen(9, 'node1', 'to-task', syn('10.0.0.2', '10.0.0.6', [40_000, 80]), { vni: INGRESS, isNewFlow: true }),
  ])
  t.like(view, { about: 'tcp client → node1:8080, network ingress', toAddress: '[fd00:56::11]:8080' })
  t.is(view.steps[1].text, 'translated to IPv4, new connection, round robin: web.1 (10.0.0.6:80), delivered to web.1')
})

test('a name matches both families, an address only its own', t => {
  const byName = selectorOf({ from: 'a', to: 'b', isDropped: false }, RESOLVER)
  t.deepEqual(byName.filters, [{ from: '10.0.1.2', to: '10.0.1.6' }, { from: 'fd00:1::2', to: 'fd00:1::6' }])
  t.true(byName.matches(parsed(echo(A, B, 128)), MYNET))
  t.deepEqual(selectorOf({ from: 'a', to: '[FD00:1:0::6]', isDropped: false }, RESOLVER).filters,
    [{ from: 'fd00:1::2', to: 'fd00:1::6' }])
  t.false(selectorOf({ to: '10.0.1.6', isDropped: false }, RESOLVER).matches(parsed(echo(A, B, 128)), MYNET))
  t.throws(() => selectorOf({ from: '10.0.1.2', to: 'fd00:1::6', isDropped: false }, RESOLVER), {
    message: /no address family/,
  })
  t.throws(() => selectorOf({ to: 'fe80::1%eth0', isDropped: false }, RESOLVER), { message: /remove the zone/ })
})

test('a dropped solicitation represents the packet to an unknown address', t => {
  const spec = { from: 'a', to: 'fd00:1::99', protocol: 'tcp', isDropped: true }
  t.true(selectorOf(spec, RESOLVER).matches(parsed(solicitation(A, 'fd00:1::99')), MYNET))
  t.regex(hintsOf({ ...spec, isDropped: false }, RESOLVER)[0], /so neighbor discovery fails/)
})

test('a simulated solicitation is the one that a kernel sends', t => {
  t.deepEqual(makeNeighborRequest([0x0242, 0x0a000102], 'fd00:1::2', 'fd00:1::6'), solicitation(A, 'fd00:1::6'))
})

test('records are chosen by IPv6 address, port and protocol', t => {
  const record = { head: syn6('fd00:1::2', 'fd00:1::6', 5000, 80), vni: MYNET }
  t.true(fitsFilter({ kind: 'capture', from: 'fd00:1::2', to: 'fd00:1::6', port: 80, protocol: 6 }, record))
  for (const other of [{ to: 'fd00:1::7' }, { from: '253.0.0.1' }, { port: 81 }]) {
    t.false(fitsFilter({ kind: 'capture', ...other }, record))
  }
  const ping = { head: echo(A, B, 128), vni: MYNET }
  t.deepEqual(['dropped', 'capture'].map(kind => fitsFilter({ kind, protocol: 1 }, ping)), [true, false])
})

test('a frame is recognized on the next node', t => {
  const transits = new TransitMatcher()
  const record = hop => ({ hop, head: echo(A, B, 128), vni: MYNET, traceId: 0, copies: 1, monotonicMs: 1 })
  transits.take('node1', record('to-tunnel'), 0)
  t.like(transits.take('node3', record('from-tunnel'), 0), { from: 'node1', to: 'node3' })
})

test('what-if takes IPv6 from the protocol or from an address', t => {
  for (const [text, from, to] of [
    ['tcp6 a > web:80', 'fd00:1::2', 'fd00:1::64'], ['icmp a > fd00:1::6', 'fd00:1::2', 'fd00:1::6'],
    ['udp [fd00:1::6]:5 > a:53', 'fd00:1::6', 'fd00:1::2'],
    ['tcp fd00:56::1 > node1:8080', 'fd00:56::1', 'fd00:56::11'],
  ]) t.like(parsePacketSpec(text, RESOLVER), { packet: { from, to }, isOutside: false }, text)
  t.true(parsePacketSpec('tcp a > [2001:db8::1]:443', RESOLVER).isOutside)
  for (const [text, message] of [
    ['tcp a > fd00:1::6', /with brackets around an IPv6 address/], ['tcp6 a > 10.0.1.6:80', /mixes IPv4 and IPv6/],
    ['tcp fd00:56::1 > node2:8080', /node2 has no IPv6 underlay address/], ['icmp a > [fe80::1%eth0]', /zone/],
  ]) t.throws(() => parsePacketSpec(text, RESOLVER), { message }, text)
  t.throws(() => parsePacketSpec('icmp6 a > b', IPV4_RESOLVER), { message: /^a has no IPv6 address/ })
})
