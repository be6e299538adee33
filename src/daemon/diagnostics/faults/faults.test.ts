// The list of injected faults: the rules that workers get, how faults end, and their effect on gossip.
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import type { Log } from '../../../base/log.ts'
import { formatIpv4 } from '../../../base/text.ts'
import { carry, isCut } from '../../../cluster/mesh/cables.ts'
import { type FaultRule, FAULTS_MAX } from '../../../path/faults/rules.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { Faults } from './faults.ts'

type Parts = ConstructorParameters<typeof Faults>[0]

/** A node in a cluster with node2 and node3, and with one static VTEP. */
function faultsOf(t: ExecutionContext) {
  const clock = new FakeClock(1000)
  const told: FaultRule[][] = []
  const makeDatapath = () => ({ workers: 2, setFaults: (rules: FaultRule[]) => void told.push(rules) })
  const nodes = new Map(['node1', 'node2', 'node3'].map((name, n) =>
    [`id${n + 1}`, { name, address: `192.168.56.1${n + 1}` }]))
  const state = memoryState({ networks: [{ id: 'n1', name: 'mynet', vni: 4097 }],
    vteps: [{ address: '192.168.56.20', port: 4789, network: null }] })
  const dataAddresses = { get: (id: string) => nodes.has(id)
    ? { advertised: nodes.get(id)!.address, ...id === 'id2' && { current: '10.1.0.2' } } : undefined }
  state.set({ link: { nodeId: 'id1', records: { nodes, dataAddresses } } })
  const plane = { datapath: makeDatapath() }
  const log = { warn: () => {} } as unknown as Log
  const faults = new Faults({ plane, state, clock, log } as unknown as Parts)
  t.teardown(() => faults.stop())
  const addresses = () => told.at(-1)!.map(rule => rule.addresses?.map(formatIpv4) ?? null)
  return { addresses, clock, faults, makeDatapath, nodes, plane, told }
}

test.serial('workers get the addresses of the named nodes, also when those move', t => {
  const { addresses, clock, faults, makeDatapath, nodes, plane, told } = faultsOf(t)
  faults.add({ to: ['node2', '192.168.56.13', '192.168.56.20'], lossPercent: 5, network: 'mynet' })
  faults.add({ delayMs: 5 })
  t.deepEqual(addresses(), [['192.168.56.12', '192.168.56.13', '192.168.56.20'], null])
  t.like(told.at(-1)![0], { lossShare: 0.05, vni: 4097, isPartition: false })
  const before = told.length
  clock.advance(10_000)
  t.is(told.length, before, 'nothing has changed')
  nodes.get('id2')!.address = '192.168.56.99'
  clock.advance(1000)
  t.is(addresses()[0]![0], '192.168.56.99')
  plane.datapath = makeDatapath()
  clock.advance(1000)
  t.is(told.length, before + 2, 'new workers are told, too')
})

test.serial('an unknown node and this node itself cannot be named, and the number of faults is limited', t => {
  const { faults } = faultsOf(t)
  t.throws(() => faults.add({ to: ['node9'], lossPercent: 5 }), { message: /node "node9" not found/ })
  t.throws(() => faults.add({ to: ['10.1.1.1'], lossPercent: 5 }), { message: /"10\.1\.1\.1"/ })
  t.throws(() => faults.add({ to: ['node1'], lossPercent: 5 }), { message: /it is the local node/ })
  t.throws(() => faults.add({ network: 'none', lossPercent: 5 }), { message: /network "none" not found/ })
  t.is(faults.count, 0)
  for (let n = 0; n < FAULTS_MAX; n++) faults.add({ delayMs: 1 })
  t.throws(() => faults.add({ delayMs: 1 }), { message: /too many injected faults \(limit 16\)/ })
})

test.serial('faults end by timeout, by ID, or all together', t => {
  const { clock, faults, told } = faultsOf(t)
  faults.add({ lossPercent: 5, forMs: 2500 })
  faults.add({ lossPercent: 5 })
  faults.add({ lossPercent: 5 })
  clock.advance(2400)
  t.is(faults.count, 3)
  clock.advance(200)
  t.deepEqual(faults.list().map(({ id }) => id), ['2', '3'])
  t.throws(() => faults.remove('1'), { message: /fault "1" not found/ })
  faults.remove('2')
  t.deepEqual(faults.removeAll(), ['3'])
  t.deepEqual(told.at(-1), [])
})

test.serial('a partition cuts gossip, and other faults affect it only on request', t => {
  const { faults } = faultsOf(t)
  const arrived = (host: string): number => {
    let count = 0
    for (let n = 0; n < 100; n++) carry(host, () => { count += 1 })
    return count
  }
  faults.add({ to: ['node2'], partition: true })
  faults.add({ to: ['node3'], lossPercent: 100 })
  t.deepEqual(['192.168.56.12', '192.168.56.13'].map(isCut), [true, false])
  t.deepEqual(['192.168.56.12', '192.168.56.13'].map(arrived), [0, 100])
  t.is(faults.list()[0]!.counts.lost, 100)
  t.true(isCut('10.1.0.2'), 'the private address of node2')
  faults.removeAll()
  faults.add({ to: ['node3'], lossPercent: 50, duplicatePercent: 100, mesh: true, seed: 1 })
  t.is(arrived('192.168.56.12'), 100)
  const { lost, passed } = (arrived('192.168.56.13'), faults.list()[0]!.counts)
  t.is(lost + passed, 100)
  t.true(lost > 30 && lost < 70)
  faults.removeAll()
  t.is(arrived('192.168.56.13'), 100)
})
