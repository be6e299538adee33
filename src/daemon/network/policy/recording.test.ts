// What a node records when its peers come and go, and which of its losses a query gets.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { IpAddress } from '../../../base/ip.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { SERVICE_NAME_LABEL } from '../../../cluster/policy/select.ts'
import { findNetwork } from '../../../path/fib/tables.ts'
import { findPeer, peerNumber } from '../../../path/policy/match.ts'
import type { ConnectionReport } from '../../../path/policy/reports.ts'
import { fakeTap, TestNode } from '../dataplane/node.test-kit.ts'
import { address6Of } from '../networks/gateway-subnet.ts'
import { LOSSES_MAX, LossLog } from './connections-losses.ts'
import { partyOf, READ_INTERVAL_MS } from './connections-reports.ts'
import { Connections } from './connections.ts'
import { REMOVED_PEERS_MAX } from '../policy-tables/peer-numbers.ts'
import { taskNumber } from '../policy-tables/policies.ts'

const VNI = 4097
const PEER = '10.0.1.50'

/** Service "db" runs here, under the audit policy of that name. */
function setUp(t: ExecutionContext) {
  const node = new TestNode().join()
  const clock = new FakeClock()
  const run = mkdtempSync(join(tmpdir(), 'tapmesh-'))
  t.teardown(() => rmSync(run, { recursive: true }))
  const waiting: ConnectionReport[] = []
  const unreported: number[] = []
  const datapath = { takePolicyReports: () => waiting.splice(0),
    takeUnreportedConnections: () => unreported.pop() ?? 0 }
  const open = () => new Connections(withLoops({
    clock,
    state: node.state,
    config: { node: { name: 'me' }, paths: { run } },
    handlers: { observe() {} },
    log: { warn: facts => t.fail(String(facts.err)) },
    plane: { publisher: node.publisher, datapath },
  }))
  const runLocal = (slot: number, address: string, over: object): void => {
    node.run(slot, slot, 'red', address, over)
    node.state.taps.set(slot, fakeTap())
    node.publisher.publish()
  }
  const stopLocal = (slot: number): void => {
    node.state.taps.delete(slot)
    node.state.tasks.delete(node.state.tasks.get(`local${slot}`))
    node.publisher.publish()
  }
  const audit = (slot: number, name: string): void => {
    const spec = { name, targets: [{ service: name }], ingress: [], audit: true }
    node.put('policy', name, { spec, version: 1, createdAt: 1, updatedAt: 1 })
    runLocal(slot, `10.0.1.${slot}`, { service: { service: name }, labels: { [SERVICE_NAME_LABEL]: name } })
  }
  /** As a packet worker with the current tables would report it. */
  const connect = (port: number, more: Partial<ConnectionReport> = {}): void => {
    const { tables } = node
    waiting.push({
      task: taskNumber('local1'),
      vni: VNI,
      direction: 'ingress',
      peer: IpAddress.tryParse(PEER)!,
      isEndpoint: true,
      peerNumber: peerNumber(tables, findPeer(tables, findNetwork(tables, VNI), parseIpv4(PEER))),
      protocol: 6,
      port,
      verdict: 'audited',
      policy: 0,
      isAmbiguous: false,
      count: 1,
      ...more,
    })
  }
  node.network('red', VNI, { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' })
  node.node('n2', '192.168.56.12')
  const connections = open()
  audit(1, 'db')
  const peers = async () =>
    (await connections.read({})).connections.toSorted((a, b) => a.port! - b.port!)
      .map(({ peer }) => peer.service ?? peer.labels['role'] ?? peer.address)
  return { audit, clock, connect, connections, node, open, peers, run, runLocal, stopLocal, unreported }
}

test('a report names the task that had the address, although others have had it since', async t => {
  const { connect, node, peers, runLocal, stopLocal } = setUp(t)
  runLocal(2, PEER, { labels: { role: 'local' } })
  connect(1)
  stopLocal(2)
  node.service('job', {})
  node.task('n2/t1', 'job', '1', 'running', 'c1')
  node.endpoint('n2/1', 'red', PEER, { task: 'job.1.t1', taskId: 'c1' })
  connect(2)
  connect(3, { peer: IpAddress.tryParse('fe80::42:aff:fe00:132')! })
  for (const [table, key] of [['task', 'n2/t1'], ['service', 'job'], ['endpoint', 'n2/1']]) {
    node.put(table, key, null)
    node.publisher.publish()
  }
  node.endpoint('n2/2', 'red', PEER, { labels: { role: 'next' } })
  connect(4)
  t.deepEqual(await peers(), ['local', 'job', 'job', 'next'])
})

test('a forgotten peer is not taken for the next holder of its address', async t => {
  const { connect, node, peers, runLocal, stopLocal } = setUp(t)
  runLocal(2, PEER, { labels: { role: 'first' } })
  connect(1)
  stopLocal(2)
  const { peerNumbers } = node.publisher.policies
  for (let n = 0; n < REMOVED_PEERS_MAX; n++) peerNumbers.remove(peerNumbers.take())
  runLocal(3, PEER, { labels: { role: 'next' } })
  connect(2, { peerNumber: 0 }) // with the tables of the previous daemon
  t.deepEqual(await peers(), [PEER, 'next'])
})

test('addresses in networks and in the gateway network are marked as internal', async t => {
  const { connections, node } = setUp(t)
  const isInternal = async (address: string) => {
    connections.record({
      direction: 'egress',
      target: partyOf(null),
      peer: partyOf(null, address),
      network: null,
      protocol: 'tcp',
      port: 1,
      verdict: 'audited',
      policies: [],
      allowedBy: null,
      count: 1,
    })
    return (await connections.read({})).connections.find(({ peer }) => peer.address === address)!.isInternalAddress
  }
  for (const address of ['10.0.2.1', '172.19.0.1', 'fe80::1']) t.false(await isInternal(address), address)
  const wayOut = { id: 'ab'.repeat(32), subnet: '172.19.0.0/16' }
  node.state.set({ wayOut })
  for (const address of [PEER, 'fd00:1::9', '172.19.0.2', address6Of(wayOut, '172.19.0.1')]) {
    t.true(await isInternal(address), address)
  }
})

test('losses are limited to the requested policy and period, also after a restart', async t => {
  const { audit, clock, connect, connections, node, open, stopLocal, unreported } = setUp(t)
  connect(50_051, { isAmbiguous: true })
  unreported.push(2)
  connections.lose(4)
  clock.advance(READ_INTERVAL_MS)
  node.put('policy', 'db', null)
  stopLocal(1)
  clock.advance(60_000)
  audit(2, 'web')
  connections.lose(8)
  const lost = (from: Connections) =>
    Promise.all([{}, { policy: 'db' }, { policy: 'web' }, { withinMs: 10_000 }, { policy: 'db', withinMs: 10_000 }]
      .map(async query => (await from.read(query)).nodes[0]!.lost))
  t.deepEqual(await lost(connections), [15, 7, 8, 8, 0])
  connections.stop()
  const next = open()
  await next.start()
  t.deepEqual(await lost(next), [15, 7, 8, 8, 0])
})

test('the losses that an older daemon saved concern every policy, up to the upgrade', async t => {
  const { clock, connections, run } = setUp(t)
  const saved = { node: 'me', since: new Date(0).toISOString(), lost: 3, connections: [] }
  writeFileSync(join(run, 'connections.json'), JSON.stringify(saved))
  await connections.start()
  clock.advance(2000)
  t.like(await connections.read({ policy: 'db' }), { nodes: [{ lost: 3 }] })
  t.like(await connections.read({ withinMs: 1000 }), { nodes: [{ lost: 0 }] })
})

test('beyond their limit, losses are merged and still count', t => {
  const log = new LossLog()
  for (let n = 0; n < 2 * LOSSES_MAX; n++) log.add({ direction: null, target: null, policies: [`p${n}`], count: 1 }, n)
  const all = log.list({}, 0)
  t.deepEqual([all.length, all.reduce((sum, { count }) => sum + count, 0)], [LOSSES_MAX, 2 * LOSSES_MAX])
  t.like(log.list({ policy: 'p0' }, 0), [{ policies: null }])
})
