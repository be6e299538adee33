import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { breathe } from '../engine.ts'
import { arpRequest, BROADCAST, ether, ipv4, type Station, station, udp, viewOf } from '../frames.test-kit.ts'
import { FAMILIES, fragments6, frame6, icmp6, solicitation } from '../ipv6.test-kit.ts'
import { Lab, type LabEndpoint, LabHost, type LabOptions, VNI } from '../lab.test-kit.ts'
import { ACK, FIN, GATEWAY, RST, serviceLab, serviceRow, SYN, VIP } from '../lb/services.test-kit.ts'
import { connectionBytes } from './connections.ts'
import {
  allow, ANY, arrivals, audit, cidr, enforce, groupOf, guard, identify, packets, port, reportsOf, SELECTING_POLICY,
} from './policy.test-kit.ts'
import { makeReportMemory, REPORTS_MAX } from './report-ring.ts'
import { EGRESS, INGRESS, type PolicyMemory, VERDICT_ALLOWED } from './state.ts'

const IPV4 = packets(FAMILIES[0])

/** `client` and `here` are on host `one`; `there`, the backend of the VIP, and `beyond` on `two`. */
function policyLab(options: LabOptions = {}) {
  const parts = serviceLab(undefined, 'rr', options)
  const { beyond, client, here, lab, there } = parts
  identify(lab.hosts, [client, here, there, beyond])
  return { ...parts, sent: (from: LabEndpoint, to: LabEndpoint, ...frames: Uint8Array[]) => arrivals(lab, from, to, ...frames) }
}

function memoryFor(capacity: number): PolicyMemory {
  return { reports: makeReportMemory(),
    connections: { memory: new SharedArrayBuffer(connectionBytes(capacity)), capacity, clockBase: 0, session: 1 } }
}

for (const family of FAMILIES) {
  const { ipv6, name } = family
  const { error, ping, pong, tcp, udp: datagram } = packets(family)

  test(`${name}: revoking a permission ends the connection in both directions, also in the flow cache`, t => {
    const { client, sent, there, two } = policyLab({ ipv6 })
    const exchange = () => [
      sent(client, there, tcp(client, there, [40_000, 80], ACK)), sent(there, client, tcp(there, client, [80, 40_000], ACK)),
      sent(client, there, datagram(client, there, [53, 53])), sent(there, client, datagram(there, client, [53, 53])),
    ]
    for (let round = 0; round < 3; round++) t.deepEqual(exchange(), [1, 1, 1, 1])
    guard(two, there, { ingress: enforce(allow(groupOf(client), port('tcp', 80), port('udp', 53))) })
    for (let round = 0; round < 3; round++) t.deepEqual(exchange(), [1, 1, 1, 1])
    guard(two, there, { ingress: enforce() })
    for (let round = 0; round < 3; round++) t.deepEqual(exchange(), [0, 0, 0, 0])
    t.deepEqual(two.drops(), { policy_ingress: 12 })
    t.deepEqual(reportsOf(two).map(({ count, port: number, verdict }) => `${verdict} ${number} ${count}`),
      ['allowed 80 1', 'allowed 53 1', 'denied 80 1', 'denied 53 1'])
  })

  test(`${name}: the ports and identifiers of an outgoing connection open nothing for the peer`, t => {
    const { client, one, sent, there } = policyLab({ ipv6 })
    guard(one, client, { ingress: enforce() })
    t.is(sent(client, there, tcp(client, there, [5432, 80], SYN), ping(client, there, 7)), 2)
    t.is(sent(there, client, tcp(there, client, [80, 5432], SYN), ping(there, client, 7), pong(there, client, 8)), 0)
    t.is(sent(there, client, tcp(there, client, [80, 5432], SYN | ACK), pong(there, client, 7)), 2)
  })

  test(`${name}: a connection that predates the policy is judged by its ports`, t => {
    const { client, one, sent, there } = policyLab({ ipv6 })
    guard(one, client, { ingress: enforce(allow(ANY, port('tcp', 80), port('tcp', 50_051))) })
    const incoming = (...ports: [number, number]) => sent(there, client, tcp(there, client, ports, ACK))
    t.deepEqual([incoming(40_000, 80), incoming(5432, 40_000), incoming(40_000, 50_051)], [1, 1, 1])
    t.deepEqual([incoming(40_000, 22), incoming(21, 22), incoming(40_000, 50_052)], [0, 0, 0])
    t.is(sent(client, there, tcp(client, there, [22, 40_000], ACK)), 0)
    t.is(sent(there, client, tcp(there, client, [40_000, 22], SYN | ACK)), 0)
  })

  test(`${name}: a UDP flow that predates the policy ends even if its server sends first`, t => {
    const { client, lab, sent, there, two } = policyLab({ ipv6 })
    const exchange = (server: number, ephemeral: number) => [sent(there, client, datagram(there, client, [server, ephemeral])),
      sent(client, there, datagram(client, there, [ephemeral, server]))]
    guard(two, there, { ingress: enforce(allow(ANY, port('udp', 53))) })
    t.deepEqual([exchange(53, 40_000), exchange(54, 40_000)], [[1, 1], [0, 0]])
    t.is(sent(client, there, datagram(client, there, [54, 40_000])), 0, 'a guess opens nothing')
    lab.advance(60_000)
    t.deepEqual([exchange(54, 40_000), exchange(54, 40_001)], [[0, 0], [1, 1]])
  })

  test(`${name}: behind a VIP the backend counts, and a task always reaches itself`, t => {
    const { client, here, one, sent, serve, there } = policyLab({ ipv6 })
    guard(one, client, { ingress: enforce(), egress: enforce(allow(groupOf(there), port('tcp', 80))) })
    t.is(sent(client, there, tcp(client, VIP, [40_000, 80], SYN)), 1)
    t.is(sent(there, client, tcp(there, client, [80, 40_000], SYN | ACK)), 1)
    serve(serviceRow([{ id: 1, address: here.address }]))
    t.is(sent(client, here, tcp(client, VIP, [40_001, 80], SYN)), 0)
    serve(serviceRow([{ id: 2, address: client.address }]))
    t.is(sent(client, client, tcp(client, VIP, [40_002, 80], SYN)), 1)
    t.is(sent(client, client, tcp(client, GATEWAY, [80, 40_002], SYN | ACK)), 1)
    t.deepEqual(one.drops(), { policy_egress: 1 })
  })

  test(`${name}: an ICMP error passes only if it is about a connection that is allowed`, t => {
    const { beyond, client, here, one, sent, there } = policyLab({ ipv6 })
    guard(one, client, { ingress: enforce(), egress: enforce(allow(groupOf(there))) })
    const request = datagram(client, there, [40_000, 53])
    const reply = datagram(there, client, [53, 40_000])
    t.is(sent(there, client, error(there, client, request)), 0)
    t.is(sent(client, there, request, ping(client, there, 7)), 2)
    t.is(sent(there, client, error(there, client, request), error(there, client, ping(client, there, 7))), 2)
    t.is(sent(beyond, client, error(beyond, client, request)), 1, 'from a router')
    t.is(sent(client, there, error(client, there, reply)), 1)
    t.is(sent(client, here, error(client, here, reply)), 0, 'to a third party')
    guard(one, client, { ingress: enforce(), egress: enforce() })
    t.is(sent(there, client, error(there, client, request)), 0)
  })

  test(`${name}: later fragments follow the first`, t => {
    const { client, sent, there, two } = policyLab({ ipv6 })
    guard(two, there, { ingress: enforce(allow(ANY, port('udp', 53))) })
    const split = (number: number, id: number): Uint8Array[] => {
      if (ipv6) return fragments6(datagram(client, there, [40_000, number], 40), 16, id)
      const whole = udp(40_000, number, new Uint8Array(40))
      return [0, 16, 32].map(at => {
        const packet = ipv4({ source: client.address, destination: there.address, protocol: 17 }, whole.subarray(at, at + 16))
        viewOf(packet).setInt32(4, id << 16 | (at < 32 ? 0x2000 : 0) | at / 8)
        return ether(there.mac, client.mac, 0x0800, packet)
      })
    }
    t.is(sent(client, there, ...split(53, 1)), 3)
    t.is(sent(client, there, ...split(54, 1)), 0)
    t.is(sent(client, there, ...split(53, 2).slice(1)), 0)
    t.deepEqual(two.drops(), { policy_ingress: 3, policy_fragment: 2 })
  })

  test(`${name}: a VLAN tag passes only if anything is allowed from anyone`, t => {
    const { client, sent, there, two } = policyLab({ ipv6 })
    const frames = [family.frame(client, there, 17, udp(1, 53, new Uint8Array(8)), { tags: [0x81000000] }),
      ether(there.mac, client.mac, 0x88b5, new Uint8Array(50))]
    guard(two, there, { ingress: enforce(allow(ANY, port('udp', 53)), allow(groupOf(client))) })
    t.is(sent(client, there, ...frames), 0)
    guard(two, there, { ingress: enforce(allow(ANY)) })
    t.is(sent(client, there, ...frames), 2)
  })

  test(`${name}: an allowed address in a frame for another MAC is not that peer`, t => {
    const { beyond, client, one, sent, there } = policyLab({ ipv6 })
    guard(one, client, { egress: enforce(allow(groupOf(there))) })
    t.is(sent(client, there, datagram(client, there, [1, 2])), 1)
    for (const { mac } of [beyond, { mac: BROADCAST }]) {
      t.is(sent(client, beyond, datagram(client, { mac, address: there.address }, [1, 2])), 0)
    }
  })
}

test('broadcast is checked at its sender and at each receiver', t => {
  const { beyond, client, here, lab, one, there, two } = policyLab()
  const broadcast = (): number[] => {
    client.send(IPV4.udp(client, { mac: BROADCAST, address: '10.0.1.255' }, [1, 2]))
    lab.run()
    return [here, there, beyond].map(end => end.takeAll().length)
  }
  guard(one, here, { ingress: enforce() })
  guard(two, there, { ingress: enforce(allow(groupOf(client))) })
  guard(two, beyond, { ingress: enforce(allow(groupOf(here))) })
  t.deepEqual(broadcast(), [0, 1, 0])
  guard(one, client, { egress: enforce(allow(cidr('10.0.1.0/24', '10.0.1.255/32'))) })
  t.deepEqual(broadcast(), [0, 0, 0])
  t.deepEqual([one.drops(), two.drops()], [{ policy_ingress: 1, policy_egress: 1 }, { policy_ingress: 1 }])
})

test('ARP, NDP, MLD and IGMP pass a port that is closed, and a missing rule set closes it', t => {
  const { client, here, one, sent } = policyLab({ ipv6: true })
  for (const row of one.rows.ports) row.guard = { task: row.id, ingress: 7, egress: 7 }
  one.adopt()
  const all = (mac: string, address: string): Station => ({ mac, address })
  t.is(sent(client, client, arpRequest(client, here.address)), 1)
  t.is(sent(client, client, solicitation(client, here.address)), 1)
  t.is(sent(client, here, frame6(client, all('33:33:00:00:00:01', 'ff02::1'), 58, icmp6(130, 0, 0, new Uint8Array(16)),
    { hopLimit: 1 }),
    FAMILIES[0].frame(client, all('01:00:5e:00:00:01', '224.0.0.1'), 2, new Uint8Array(8)).with(22, 1)), 2)
  t.is(sent(client, here, IPV4.ping(client, here, 1)), 0)
})

test('a partial checksum cannot be completed into the ports', t => {
  const { client, lab, one, there } = policyLab()
  guard(one, client, { egress: enforce(allow(ANY, port('udp', 53))) })
  const sentWith = (offset: number): number => {
    client.port.inbound.push({ octets: IPV4.udp(client, there, [1, 53]), source: 0, tos: 0, flow: 0,
      vnetHeader: Uint8Array.of(1, 0, 0, 0, 0, 0, 34, 0, offset, 0) })
    lab.run()
    return there.takeAll().length
  }
  t.deepEqual([sentWith(6), sentWith(2)], [1, 0])
})

test('clients of a published port match its network, and replies pass egress rules', t => {
  const lab = new Lab({ hosts: 1, strict: true })
  const host = lab.host(0)
  Object.assign(host.rows.networks[0]!, { isIngress: true, gateway: parseIpv4(GATEWAY.address) })
  const node = host.addEndpoint('10.0.1.2', { role: 'host' })
  const task = host.addEndpoint('10.0.1.3', { role: 'published' })
  const service = serviceRow([{ id: 0, address: task.address }], 'rr', { address: null })
  host.rows.services = [service]
  host.rows.published = [{ mark: service.mark, protocol: 6, port: 8080, target: 80, isPreserving: false }]
  const syn = IPV4.tcp(station('192.0.2.9'), { mac: node.mac, address: '192.168.56.11' }, [40_000, 8080], SYN)
  guard(host, task, { ingress: enforce(), egress: enforce() })
  t.is(arrivals(lab, node, task, syn), 0)
  guard(host, task, { ingress: enforce(allow({ kind: 'network', network: 0 }, port('tcp', 80))), egress: enforce() })
  t.is(arrivals(lab, node, task, syn), 1)
  t.is(arrivals(lab, task, node, IPV4.tcp(task, node, [80, 40_000], SYN | ACK)), 1)
})

test('audit drops nothing, and equal connections make one report', t => {
  const { client, sent, there, two } = policyLab()
  two.rows.peers = two.rows.peers!.map((row, n) => ({ ...row, number: -7 - n }))
  guard(two, there, { ingress: audit(allow(groupOf(client), port('tcp', 80))) })
  for (const ports of [[40_000, 80], [40_001, 22], [40_002, 22], [40_002, 22]] as const) {
    t.is(sent(client, there, IPV4.tcp(client, there, ports, SYN)), 1)
  }
  const common = { task: 1, peerNumber: -7, vni: VNI, direction: 'ingress', peer: client.address, isEndpoint: true, protocol: 6,
    isAmbiguous: false }
  t.deepEqual(reportsOf(two).map(report => ({ ...report, peer: String(report.peer) })), [
    { ...common, port: 80, verdict: 'allowed', policy: 1, count: 1 },
    { ...common, port: 22, verdict: 'audited', policy: SELECTING_POLICY, count: 2 },
  ])
  sent(client, there, IPV4.tcp(client, there, [40_003, 22], SYN))
  t.like(reportsOf(two), [{ port: 22, count: 1 }])
  t.like(two.counts(), { 'policy.allowed': 1, 'policy.audited': 3 })
})

test('a port scan leaves room for the reports of other connections', t => {
  const { client, here, one, sent } = policyLab()
  guard(one, here, { ingress: enforce(allow(ANY, port('tcp', 1))) })
  sent(client, here, ...Array.from({ length: REPORTS_MAX }, (_, n) => IPV4.tcp(client, here, [40_000, n + 2], SYN)))
  sent(client, here, IPV4.tcp(client, here, [40_000, 1], SYN))
  t.like(reportsOf(one).at(-1), { verdict: 'allowed', port: 1 })
  t.is(one.count('policy.reports_lost'), REPORTS_MAX / 2)
})

test('the outcome of a reply names the policy of its connection', t => {
  const { client, sent, there, two } = policyLab()
  guard(two, there, { ingress: enforce({ ...allow(ANY), policy: 5 }), egress: enforce() })
  sent(client, there, IPV4.udp(client, there, [1, 2]))
  sent(there, client, IPV4.udp(there, client, [2, 1]))
  two.plane.policy.isExplaining = true
  sent(there, client, IPV4.udp(there, client, [2, 1]))
  t.deepEqual([...two.plane.policy.outcomes.subarray(4 * EGRESS)], [VERDICT_ALLOWED, 5, INGRESS, 1])
})

test('a full table fails closed, except under audit, until connections close or expire', t => {
  const { client, here, lab, one, sent } = policyLab({ policy: memoryFor(8) })
  const connect = (number: number): number => sent(client, here, IPV4.tcp(client, here, [number, 80], SYN))
    && sent(here, client, IPV4.tcp(here, client, [80, number], SYN | ACK))
    && sent(client, here, IPV4.tcp(client, here, [number, 80], ACK))
  guard(one, here, { ingress: enforce(allow(ANY)) })
  for (let n = 0; n < 20; n++) t.is(sent(client, here, IPV4.tcp(client, here, [50_000 + n, 80], SYN)), 1, 'unanswered')
  for (let n = 0; n < 8; n++) t.is(connect(40_000 + n), 1)
  t.is(connect(41_000), 0)
  t.deepEqual(one.drops(), { policy_table_full: 1 })
  sent(client, here, IPV4.tcp(client, here, [40_000, 80], RST))
  sent(client, here, IPV4.tcp(client, here, [40_001, 80], FIN | ACK))
  sent(here, client, IPV4.tcp(here, client, [80, 40_001], FIN | ACK))
  t.deepEqual([connect(41_000), connect(41_001), connect(41_002)], [1, 1, 0])
  guard(one, here, { ingress: audit() })
  t.is(connect(41_002), 1)
  t.is(one.count('policy.untracked'), 3)
  guard(one, here, { ingress: enforce(allow(ANY)) })
  lab.advance(8000_000)
  t.is(connect(41_002), 1)
})

test('workers and later processes share connections, and each judges them by its own tables', t => {
  const memory = memoryFor(64)
  const start = (rules = enforce(allow(ANY))) => {
    const host = new LabHost(1, new Lab({ hosts: 0 }), { strict: true, policy: memory })
    const [client, here] = [host.addEndpoint('10.0.1.2'), host.addEndpoint('10.0.1.3')]
    guard(host, here, { ingress: rules, egress: enforce() })
    const sent = (from: LabEndpoint, to: LabEndpoint, ports: [number, number]): number => {
      from.send(IPV4.udp(from, to, ports))
      breathe(host.plane, host.waiter, 0)
      return to.takeAll().length
    }
    return { request: () => sent(client, here, [1, 2]), reply: () => sent(here, client, [2, 1]) }
  }
  const [first, second] = [start(), start()]
  t.deepEqual([second.reply(), first.request(), second.reply()], [0, 1, 1])
  t.is(start(enforce()).reply(), 0)
})
