// A task that fills the flow table, the FDB, a fragment table or the ICMP limit loses its own entries, not those of others.
import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { STATE_FIRST_DATAGRAM } from '../conntrack/datagrams.ts'
import { add, byRequest, FLOW, type Flow } from '../conntrack/flows.test-kit.ts'
import { findFragment, noteFragment } from '../conntrack/fragments.ts'
import { makeFlowMemory, PHASE_DATAGRAMS, PHASE_OPENING } from '../conntrack/memory.ts'
import { findLearned, learn, LEARNED_MAX } from '../fdb/fdb.ts'
import { udpFrame } from '../frames.test-kit.ts'
import { Lab, MTU, VNI } from '../lab.test-kit.ts'
import { findFragmentVerdict, noteFragmentVerdict } from '../policy/fragments.ts'
import { ICMP_PER_PORT_SECOND } from './icmp-limit.ts'
import { groupOwner } from './owner.ts'
import { measureUsage, mergeUsage } from './usage.ts'

/** More than a sample. */
const CAPACITY = 8192
const LEAK = parseIpv4('10.0.1.2')
const OTHER = parseIpv4('10.0.1.3')
const KINDS = { established: {}, 'half-open': { state: PHASE_OPENING },
  UDP: { kind: (17 << 24) | VNI, state: PHASE_DATAGRAMS },
  brief: { kind: (17 << 24) | VNI, state: STATE_FIRST_DATAGRAM } }
const range = (length: number): number[] => Array.from({ length }, (_, n) => n)

function node() {
  const lab = new Lab({ hosts: 1, flows: { memories: [makeFlowMemory(CAPACITY)], mine: 0, capacity: CAPACITY } })
  const host = lab.host(0)
  const { plane } = host
  let ports = 0
  const open = (count: number, changes: (n: number) => Partial<Flow>): Flow[] => range(count).map(n => {
    const flow = { ...FLOW, ports: ++ports, replyPorts: ports, ...changes(n) }
    add(plane.flows, { ...flow, source: flow.client })
    return flow
  })
  const lost = (flows: Flow[]): number => flows.filter(flow => byRequest(plane.flows, flow) === 0).length
  return { lab, plane, open, lost, leak: host.addEndpoint('10.0.1.2'), other: host.addEndpoint('10.0.1.3') }
}

for (const [name, kind] of Object.entries(KINDS)) {
  for (const isTask of [true, false]) {
    test(`${name} flows of ${isTask ? 'a task' : 'many outside clients'} evict no idle or new flow of another task`, t => {
      const { lost, open, plane } = node()
      const innocent = (): Flow[] => Object.values(KINDS).flatMap(one => open(50, () => ({ ...one, client: OTHER })))
      const fill = (): Flow[] => open(CAPACITY + 1000, n => ({ ...kind, client: isTask ? LEAK : 0x0b000000 + n }))
      const before = innocent()
      t.is(lost(fill()), 1000 + before.length, 'it gets all rows that the other task does not need')
      const during = innocent()
      fill()
      t.is(lost([...before, ...during]), 0)
      const { flows, source_ports: ports } = measureUsage(plane).tables
      t.like(flows, { used: CAPACITY, holder: isTask ? { address: '10.0.1.2' } : { owner: groupOwner(FLOW.mark) } })
      t.is(ports.used > 0.9 * CAPACITY, isTask)
    })
  }
}

for (const name of ['half-open', 'UDP', 'brief'] as const) {
  test(`a task keeps most of the table for TCP beside a flood of ${name} flows`, t => {
    const { lost, open } = node()
    const established = open(0.75 * CAPACITY, () => ({ client: OTHER }))
    open(CAPACITY, () => ({ ...KINDS[name], client: LEAK }))
    t.is(lost(established), 0)
  })
}

test('the active UDP flows of the largest owner outlast the idle ones of a smaller one', t => {
  const { lab, lost, open, plane } = node()
  open(0.375 * CAPACITY, () => ({ ...KINDS.UDP, client: LEAK }))
  lab.advance(60_000)
  const { nowSeconds } = plane
  const active = open(0.625 * CAPACITY, () => ({ ...KINDS.UDP, client: OTHER, nowSeconds }))
  open(1000, () => ({ ...KINDS.UDP, client: LEAK, nowSeconds }))
  t.is(lost(active), 0)
})

test('the flows of several workers add up, and their common policy table does not', t => {
  const { open, plane } = node()
  open(10, () => ({}))
  const usage = measureUsage(plane)
  t.like(mergeUsage([usage, usage]).tables, { flows: { used: 20, capacity: 2 * CAPACITY },
    source_ports: { used: 20, capacity: 64_512 }, policy_connections: usage.tables.policy_connections })
})

test('a port that invents MACs evicts only its own', t => {
  const { plane } = node()
  const see = (port: number, mac: number): void => learn(plane.learned, VNI, 4096, port, mac, port, 0, 0)
  for (const mac of range(100)) see(1, mac)
  for (const mac of range(10_000)) {
    see(0, mac)
    if (mac % 100 === 0) see(1, 100 + mac / 100)
  }
  t.true(range(200).every(mac => findLearned(plane.learned, VNI, 1, mac) >= 0))
  t.deepEqual(measureUsage(plane).tables.fdb, { used: 4096, capacity: 4096, held: 3896,
    holder: { kind: 'port', slot: 0 } })
})

test('a network still learns when others have filled the FDB', t => {
  const { learned } = node().plane
  for (const mac of range(LEARNED_MAX)) learn(learned, 1 + (mac % 16), 4096, 0, mac, 0, 0, 0)
  for (const mac of range(100)) learn(learned, VNI, 4096, 0, mac, 1, 0, 0)
  t.true(range(100).every(mac => findLearned(learned, VNI, 0, mac) >= 0))
})

test('a flood of first fragments keeps the datagrams of another sender', t => {
  const { plane } = node()
  const { flows, fragments, policy } = plane
  const flow = add(flows)
  for (const id of range(20_000)) {
    const sender = id < 32 ? OTHER : LEAK
    noteFragment(fragments, flows, VNI, sender, 1, id, flow, 0)
    noteFragmentVerdict(policy.fragments, id, VNI, sender, 1, 0)
  }
  t.true(range(32).every(id => findFragment(fragments, flows, VNI, OTHER, 1, id, 0) === flow))
  t.true(range(32).every(id => findFragmentVerdict(policy.fragments, id, 0) === 1))
  const full = { used: 4096, holder: { address: '10.0.1.2' } }
  t.like(measureUsage(plane).tables, { vip_fragments: full, policy_fragments: full })
})

test('a task gets ICMP errors after another has used up the limit', t => {
  const { lab, leak, other } = node()
  for (const [from, to] of [[leak, other], [other, leak]] as const) {
    from.send(...range(200).map(() => udpFrame(from, to, new Uint8Array(MTU))))
    lab.run()
  }
  t.is(other.takeAll().length, ICMP_PER_PORT_SECOND)
})
