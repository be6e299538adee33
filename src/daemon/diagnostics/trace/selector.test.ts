// The filters for names and addresses, and the errors for unknown names.
import test from 'ava'
import { arpRequest } from '../../../path/frames.test-kit.ts'
import { NameResolver } from './names.ts'
import { packetOf } from './packet.ts'
import { at, RESOLVER, INGRESS, MYNET, NAMES, ping, syn } from './trace.test-kit.ts'
import { selectorOf, type SelectorFilter } from './selector.ts'

type Query = Parameters<typeof selectorOf>[0]
const select = (query: Partial<Query>) => selectorOf({ isDropped: false, ...query }, RESOLVER)

/** Connections to the published port of "web", whose target port is 80. */
const TRANSLATED = { vni: INGRESS, protocol: 6, port: 8080 }

const rows: [query: Partial<Query>, filters: SelectorFilter[]][] = [
  [{}, [{}]],
  [{ from: 'a', to: 'b', protocol: 'icmp' }, [{ protocol: 1, from: '10.0.1.2', to: '10.0.1.6' }]],
  [{ network: 'mynet', port: 80 }, [{ vni: MYNET, port: 80 }]],
  [{ from: 'a', port: 80, isDropped: true }, [{}]],
  [{ port: 80, isDropped: true }, [{ port: 80 }, TRANSLATED]],
  [{ port: 80 }, [{ port: 80 }, TRANSLATED]],
  [{ port: 80, protocol: 'udp' }, [{ port: 80, protocol: 17 }]],
  [{ to: 'node2', port: 80 }, [{ to: '192.168.56.12', port: 80 }, { ...TRANSLATED, to: '192.168.56.12' }]],
  [{ to: 'b', port: 80 }, [{ to: '10.0.1.6', port: 80 }]],
  [{ to: '8.8.8.8' }, [{ to: '8.8.8.8' }]],
  [{ to: 'node2', port: 8080 }, [{ to: '192.168.56.12', port: 8080 }]],
  [{ from: 'a', to: 'db' }, [{ from: '10.0.1.2', to: '10.0.1.101' }]],
  [{ to: 'web', network: 'mynet' }, ['10.0.1.100', '10.0.1.3', '10.0.1.4'].map(to => ({ vni: MYNET, to }))],
  [{ from: 'web.2', network: 'mynet' }, [{ vni: MYNET, from: '10.0.1.4' }]],
]
for (const [query, filters] of rows) {
  test(`filters of ${JSON.stringify(query)}`, t => t.deepEqual(select(query).filters, filters))
}

test('"client" matches the senders that traces print as "client"', t => {
  const { matches } = select({ from: 'client', to: 'web' })
  const frames = ['192.168.56.1', '192.168.56.11', '10.0.0.6'].map(from => syn(from, '192.168.56.12', [4, 8080]))
  t.deepEqual(frames.map(frame => matches(packetOf(frame, frame.length), INGRESS)), [true, false, false])
  t.throws(() => select({ from: 'client', network: 'mynet' }), { message: /"client" not found/ })
})

test('a service also matches its published port', t => {
  const { filters, matches } = select({ to: 'web' })
  t.deepEqual(filters.at(-1), { vni: INGRESS, port: 8080 })
  const published = syn('192.168.56.1', '192.168.56.12', [4, 8080])
  const other = syn('192.168.56.1', '192.168.56.12', [4, 9090])
  t.true(matches(packetOf(published, published.length), INGRESS))
  t.false(matches(packetOf(other, other.length), INGRESS))
})

test('a task also matches a connection to its VIP, if the balancer picks it', t => {
  const { filters, matches, isExact } = select({ to: 'web.2', network: 'mynet' })
  t.deepEqual(filters.map(({ to }) => to), ['10.0.1.4', '10.0.1.100'])
  t.false(isExact)
  const frame = syn('10.0.1.2', '10.0.1.100', [4, 80])
  t.true(matches(packetOf(frame, frame.length), MYNET, ['10.0.1.4']))
  t.false(matches(packetOf(frame, frame.length), MYNET, ['10.0.1.3']))
})

test('a port also matches connections that are translated to it', t => {
  const frame = syn('192.168.56.1', '192.168.56.12', [4, 8080])
  const packet = packetOf(frame, frame.length)
  for (const to of [undefined, 'web', 'node2']) {
    t.true(select({ to, port: 80 }).matches(packet, INGRESS), to)
    t.true(select({ to, port: 8080 }).matches(packet, INGRESS), to)
    t.false(select({ to, port: 81 }).matches(packet, INGRESS), to)
  }
  t.deepEqual(select({ to: 'web', port: 80 }).filters.at(-1), TRANSLATED)
  t.false(select({ to: 'db', port: 80 }).matches(packet, INGRESS))
  t.false(select({ port: 80 }).matches(packet, MYNET), 'no port is translated in other networks')
  t.false(select({ port: 80 }).matches({ ...packet, protocol: 'udp' }, INGRESS))
})

test('with more translated ports than filters, no filter excludes one of them', t => {
  const ports = Array.from({ length: 9 }, (_, n) => ({ protocol: 'tcp', published: 8000 + n, target: 80 }) as const)
  const resolver = new NameResolver({ ...NAMES, services: [{ ...NAMES.services[0]!, ports }] })
  const { filters, isExact } = selectorOf({ isDropped: false, port: 80 }, resolver)
  t.deepEqual({ filters, isExact }, { filters: [{}], isExact: false })
})

test('other packets do not match', t => {
  const { matches } = select({ from: 'a', protocol: 'icmp' })
  const [own, other] = [ping('10.0.1.2', '10.0.1.6'), ping('10.0.1.6', '10.0.1.2')]
  t.true(matches(packetOf(own, own.length), MYNET))
  t.false(matches(packetOf(other, other.length), MYNET))
})

test('a dropped ARP request matches its sender', t => {
  const { matches } = select({ from: 'a', protocol: 'tcp', isDropped: true })
  const request = arpRequest(at('10.0.1.2'), '10.0.1.99')
  t.true(matches(packetOf(request, request.length), MYNET))
  t.false(select({ from: 'a', protocol: 'tcp' }).matches(packetOf(request, request.length), MYNET))
})

test('the error for an unknown name lists the known names', t => {
  t.throws(() => select({ from: 'nobody' }), {
    message: 'task, service or node "nobody" not found; tasks: a, b, web.1, web.2; services: db, web; '
      + 'nodes: node1, node2, node3',
  })
  t.throws(() => select({ network: 'yournet' }),
    { message: 'network "yournet" not found; networks: ingress, mynet' })
  t.throws(() => select({ from: 'a', network: 'ingress' }),
    { message: 'a has no address in this network; its networks: mynet' })
  t.throws(() => select({ protocol: 'icmp', port: 80 }), { message: /ICMP has no ports/ })
})

test('a port with a host address is published at that address only', t => {
  const ports = [{ protocol: 'tcp', published: 8080, target: 80, hostIp: '192.168.56.11' }] as const
  const resolver = new NameResolver({ ...NAMES, services: [{ ...NAMES.services[0]!, ports }] })
  for (const [address, isPublished] of [['192.168.56.11', true], ['192.168.56.12', false]] as const) {
    const frame = syn('192.168.56.1', address, [4, 8080])
    const matches = (query: Partial<Query>): boolean =>
      selectorOf({ isDropped: false, ...query }, resolver).matches(packetOf(frame, frame.length), INGRESS)
    t.deepEqual([matches({ to: 'web' }), matches({ port: 80 }), resolver.published('tcp', address, 8080) !== undefined],
      [isPublished, isPublished, isPublished], address)
  }
})
