// Connections between two high ports that are older than their task's first policy.
import test from 'ava'
import { octetsOfIp } from '../../kernel/ip-octets.ts'
import type { Station } from '../frames.test-kit.ts'
import { bytes6, FAMILIES, words6 } from '../ipv6.test-kit.ts'
import type { LabEndpoint, LabHost } from '../lab.test-kit.ts'
import { ACK, serviceLab, SYN, VIP } from '../lb/services.test-kit.ts'
import { allow, ANY, arrivals, audit, enforce, guard, packets, port, type Ports, reportsOf } from './policy.test-kit.ts'
import { addHints } from './sockets.ts'

const SOCKETS = [
  { name: 'IPv4', family: FAMILIES[0], bytesOf: ({ address }: Station) => octetsOfIp(address) },
  { name: 'IPv4-mapped', family: FAMILIES[0], bytesOf: ({ address }: Station) => octetsOfIp(`::ffff:${address}`) },
  { name: 'IPv6', family: FAMILIES[1], bytesOf: ({ address }: Station) => Buffer.from(bytes6(words6(address))) },
]

for (const { bytesOf, family, name } of SOCKETS) {
  const { tcp } = packets(family)

  function setUp() {
    const parts = serviceLab(undefined, 'rr', { ipv6: family.ipv6 })
    const sent = (from: LabEndpoint, to: LabEndpoint, ports: Ports, flags = ACK, via: Station = to): number =>
      arrivals(parts.lab, from, to, tcp(from, via, ports, flags))
    const hasSockets = (host: LabHost, end: LabEndpoint, listening: number[], ...connected: [Station, Ports][]): void =>
      addHints(host.plane.policy.connections, end.slot + 1, {
        listeners: listening.map(number => ({ port: number })),
        connections: connected.map(([peer, [local, remotePort]]) => ({ address: bytesOf(end), port: local,
          remoteAddress: bytesOf(peer), remotePort })
        ),
      }, host.plane.nowSeconds)
    return { ...parts, hasSockets, sent }
  }

  test(`${name}: an allowed connection survives at both ends, whichever sends first, until it is revoked`, t => {
    const { client, hasSockets, lab, one, sent, there, two } = setUp()
    t.is(sent(client, there, [40_002, 50_051], SYN, VIP), 1)
    hasSockets(one, client, [], [there, [40_000, 50_051]], [there, [40_001, 50_051]], [VIP, [40_002, 50_051]])
    hasSockets(two, there, [50_051], ...[40_000, 40_001, 40_002].map((n): [Station, Ports] => [client, [50_051, n]]))
    guard(one, client, { ingress: enforce() })
    guard(two, there, { ingress: enforce(allow(ANY, port('tcp', 50_051))), egress: enforce() })
    t.deepEqual([sent(client, there, [40_002, 50_051], ACK, VIP), sent(there, client, [50_051, 40_002])], [1, 1])
    lab.advance(3_600_000)
    t.deepEqual([sent(client, there, [40_000, 50_051]), sent(there, client, [50_051, 40_000])], [1, 1])
    t.deepEqual([sent(there, client, [50_051, 40_001]), sent(client, there, [40_001, 50_051])], [1, 1])
    guard(two, there, { ingress: enforce() })
    t.deepEqual([sent(client, there, [40_000, 50_051]), sent(there, client, [50_051, 40_001])], [0, 0])
  })

  test(`${name}: audit records the server's port`, t => {
    const { client, hasSockets, sent, there, two } = setUp()
    hasSockets(two, there, [50_051], [client, [50_051, 40_000]])
    guard(two, there, { ingress: audit() })
    sent(there, client, [50_051, 40_000])
    t.like(reportsOf(two), [{ direction: 'ingress', port: 50_051, verdict: 'audited', isAmbiguous: false }])
  })

  test(`${name}: listening on a port opens no egress from it`, t => {
    const { client, hasSockets, here, one, sent, there } = setUp()
    hasSockets(one, client, [1000, 50_051], [there, [50_051, 40_000]], [there, [50_051, 5432]], [there, [1000, 5432]])
    guard(one, client, { egress: enforce() })
    t.is(sent(client, there, [50_051, 40_001]), 0, 'to another port')
    t.is(sent(client, here, [50_051, 40_000]), 0, 'to another peer')
    t.is(sent(client, there, [50_051, 40_000], SYN), 0, 'as a new connection')
    t.is(sent(client, there, [50_051, 5432]) + sent(client, there, [1000, 5432]), 0,
      'on an open connection to a server')
  })

  test(`${name}: a client's connection opens no ingress`, t => {
    const { client, hasSockets, one, sent, there } = setUp()
    hasSockets(one, client, [], [there, [40_000, 50_051]])
    guard(one, client, { ingress: enforce() })
    t.deepEqual([sent(there, client, [50_051, 40_001]), sent(there, client, [50_051, 40_000], SYN)], [0, 0])
    guard(one, client, { egress: enforce() })
    t.is(sent(there, client, [50_051, 40_000]), 0, 'the egress rules decide')
  })
}
