// One client cannot keep others out of the connection table, or take their connections.
import test from 'ava'
import { FAMILIES, type TestFamily } from '../ipv6.test-kit.ts'
import { Lab, type LabEndpoint } from '../lab.test-kit.ts'
import { ACK, SYN } from '../lb/services.test-kit.ts'
import { measureUsage } from '../shares/usage.ts'
import { connectionBytes } from './connections.ts'
import { allow, ANY, arrivals, enforce, guard, packets } from './policy.test-kit.ts'
import { makeReportMemory } from './report-ring.ts'

const CAPACITY = 1024
const count = (length: number, passes: (n: number) => number): number =>
  Array.from({ length }, (_, n) => passes(n)).filter(Boolean).length

/** The server may open nothing and has the higher port, so its packets pass only while their connection has a row. */
function serverLab(family: TestFamily) {
  const memory = new SharedArrayBuffer(connectionBytes(CAPACITY))
  new Int32Array(memory)[0] = 7 // the seed
  const policy = { reports: makeReportMemory(), connections: { memory, capacity: CAPACITY, clockBase: 0, session: 1 } }
  const lab = new Lab({ hosts: 1, strict: true, ipv6: family.ipv6, policy })
  const host = lab.host(0)
  const server = host.addEndpoint('10.0.1.2')
  guard(host, server, { ingress: enforce(allow(ANY)), egress: enforce() })
  lab.advance(60_000)
  const { tcp, udp } = packets(family)
  /** Without flags, it is UDP. */
  const send = (from: LabEndpoint, to: LabEndpoint, ports: [number, number], flags?: number) =>
    arrivals(lab, from, to, flags === undefined ? udp(from, to, ports) : tcp(from, to, ports, flags))
  const request = (client: LabEndpoint, n: number, flags?: number) => send(client, server, [1024 + n, 40_000], flags)
  const reply = (client: LabEndpoint, n: number, flags?: number) => send(server, client, [40_000, 1024 + n], flags)
  const connect = (client: LabEndpoint, n: number) =>
    request(client, n, SYN) && reply(client, n, SYN | ACK) && request(client, n, ACK)
  return { lab, host, request, reply, connect, leak: host.addEndpoint('10.0.1.3'), other: host.addEndpoint('10.0.1.4') }
}

for (const family of FAMILIES) {
  test(`${family.name}: a leak may fill the table, and another client of its server keeps and opens connections`, t => {
    const { connect, host, lab, leak, other, reply, request } = serverLab(family)
    t.is(count(50, n => connect(other, n)), 50)
    lab.advance(10_000)
    t.is(count(2000, n => connect(leak, n)), CAPACITY - 50)
    t.is(host.count('policy.evicted'), 0)
    t.like(measureUsage(host.plane).tables.policy_connections, { used: CAPACITY, held: CAPACITY - 50,
      holder: { kind: 'endpoint', address: leak.address } })
    t.is(count(50, n => connect(other, 50 + n) && request(other, n)), 50)
    t.is(host.count('policy.evicted'), 100)
    t.is(count(1000, n => connect(leak, 2000 + n)), 0)
    t.is(count(50, n => reply(other, n)), 50, 'the leak does not replace pending requests')
    t.is(count(100, n => reply(other, n, ACK)), 100)
  })
}

test('clients with equal shares do not evict each other', t => {
  const { connect, host, leak, other } = serverLab(FAMILIES[0]!)
  t.is(count(2000, n => connect(n % 2 === 0 ? leak : other, n)), CAPACITY)
  t.is(host.count('policy.evicted'), 0)
})

for (const [clientCount, rounds] of [[1, 1], [1, 2], [80, 2]] as const) {
  test(`UDP: ${clientCount} clients with ${rounds} queries per port turn the table over twice a minute without a loss`, t => {
    const { connect, host, lab, other, reply, request } = serverLab(FAMILIES[0]!)
    const clients = Array.from({ length: clientCount }, (_, n) => host.addEndpoint(`10.0.1.${10 + n}`))
    t.truthy(connect(other, 0) && request(other, 0) && reply(other, 0) && request(other, 0))
    for (let n = 0; n < 4 * CAPACITY; n++) {
      const client = clients[n % clientCount]!
      count(rounds, () => request(client, n) && reply(client, n))
      lab.advance(30)
    }
    t.truthy(reply(other, 0) && reply(other, 0, ACK))
    t.deepEqual(host.drops(), {})
  })
}
