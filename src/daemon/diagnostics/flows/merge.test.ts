// From the sightings of two nodes to the flows of the cluster.
import test from 'ava'
import { OBSERVED_OCTETS_MAX } from '../../../cluster/rpc/calls.ts'
import { type End, endView, type Sighting } from './ends.ts'
import { FlowLog } from './flow-log.ts'
import { IDLE_FLOW_MS, UNANSWERED_MS } from './limits.ts'
import { mergeFlows } from './merge.ts'
import { nodeFlowsShape } from './shapes.ts'

const taskEnd = (service: string, slot: number, node: string): End => ({
  owner: { taskId: service + slot, isGone: false },
  view: endView('service', service, { service, task: `${service}.${slot}`, node,
    address: `10.0.${node.at(-1)}.${slot}` }),
})
const outside = (address: string): End => ({ view: endView('outside', address, { address }) })
const seen = (over: Partial<Sighting> = {}): Sighting => ({ source: taskEnd('api', 1, 'node1'),
  destination: taskEnd('db', 1, 'node2'), network: 'net', protocol: 'tcp', port: 5432, publishedPort: null,
  verdict: 'answered', hasNoBackend: false, isAudited: false, direction: null, policies: [], isAtDestination: false,
  ...over })
const DENIED = seen({ verdict: 'denied', direction: 'ingress', policies: ['db'], isAtDestination: true })

/** @param skewMs how far the clock of node2 is ahead */
function cluster(skewMs = 0) {
  const logs = { node1: new FlowLog(), node2: new FlowLog() }
  const flowsAt = (atMs: number, nodes: (keyof typeof logs)[] = ['node1', 'node2']) =>
    mergeFlows(nodes.map(node => {
      const nowMs = atMs + (node === 'node2' ? skewMs : 0)
      logs[node].age(nowMs)
      return nodeFlowsShape.parse({ node, since: new Date(0).toISOString(), nowMs, notes: [],
        ...logs[node].list(nowMs, 0) })
    }), {}, atMs, atMs)
  const linesAt = (...args: Parameters<typeof flowsAt>): string[] =>
    flowsAt(...args).map(({ count, destination, port, source, verdict }) =>
      `${source.name} ${destination.task ?? destination.name} ${port} ${verdict} ${count}`
    )
  return { ...logs, flowsAt, linesAt }
}

test('a connection counts once, whichever of its nodes respond', t => {
  const { linesAt, node1, node2 } = cluster()
  node1.add(seen(), 3, 0)
  node2.add(seen({ isAtDestination: true }), 3, 0)
  for (const lines of [linesAt(1), linesAt(1, ['node1']), linesAt(1, ['node2'])])
    t.deepEqual(lines, ['api db.1 5432 answered 3'])
})

test('an attempt becomes "unanswered", until a late reply takes that back', t => {
  const { linesAt, node1 } = cluster()
  node1.attempt('a', seen(), 1, 0)
  t.deepEqual(linesAt(UNANSWERED_MS - 1), [])
  t.deepEqual(linesAt(UNANSWERED_MS), ['api db.1 5432 unanswered 1'])
  node1.attempt('a', seen(), -1, 3000)
  t.deepEqual(linesAt(5000), [])
})

test('a denial is never also "unanswered", even if the clocks differ', t => {
  const { linesAt, node1, node2 } = cluster(3_600_000)
  node1.attempt('a', seen(), 1, 500)
  node2.add(DENIED, 1, 3_600_000)
  t.deepEqual(linesAt(3000), ['api db.1 5432 denied 1'])
  t.deepEqual(linesAt(IDLE_FLOW_MS + 100), [])
  node1.attempt('b', seen(), 1, IDLE_FLOW_MS + 200)
  t.deepEqual(linesAt(IDLE_FLOW_MS + 3000), ['api db.1 5432 unanswered 1'])
})

test('a newer verdict supersedes an older one, but an open connection hides no refusal', t => {
  const { linesAt, node1, node2 } = cluster()
  node2.add(DENIED, 1, 0)
  node1.add(seen(), 1, 100)
  t.deepEqual(linesAt(100), ['api db.1 5432 answered 1'])
  node1.add(seen({ verdict: 'refused' }), 1, 200)
  node1.touch(seen(), 20_000)
  t.deepEqual(linesAt(20_000), ['api db.1 5432 answered 1', 'api db.1 5432 refused 1'])
  node1.add(seen(), 1, 21_000)
  t.deepEqual(linesAt(21_000), ['api db.1 5432 answered 2'])
})

test('a bad replica stays visible among good ones until it is replaced', t => {
  const { linesAt, node1 } = cluster()
  const bad = taskEnd('db', 3, 'node2')
  node1.add(seen({ destination: bad, verdict: 'refused' }), 1, 0)
  for (const slot of [1, 2]) node1.add(seen({ destination: taskEnd('db', slot, 'node2') }), 1, 60_000)
  t.deepEqual(linesAt(60_000), ['api db 5432 answered 2', 'api db.3 5432 refused 1'])
  bad.owner!.isGone = true
  t.deepEqual(linesAt(60_000), ['api db 5432 answered 2'])
})

test('a wrong port disappears once the replacement of its client uses another', t => {
  const { linesAt, node1 } = cluster()
  const source = taskEnd('api', 2, 'node1')
  const isListed = (): boolean => linesAt(60_000).includes('api db.1 5433 refused 1')
  // The tasks of a slot have the same address.
  node1.add(seen({ source: { ...source, owner: { taskId: 'earlier', isGone: true } } }), 1, 0)
  node1.add(seen({ source, port: 5433, verdict: 'refused' }), 1, 1000)
  source.owner!.isGone = true
  t.true(isListed(), 'the client may have crashed because of it')
  node1.add(seen(), 1, 60_000)
  t.false(isListed())
  source.owner!.isGone = false
  t.true(isListed(), 'a running client may try again')
})

test('failed lookups and connections supersede each other', t => {
  const { linesAt, node1 } = cluster()
  const destination = { view: endView('service', 'db') }
  node1.add(seen(), 1, 0)
  node1.add(seen({ destination, protocol: 'dns', port: null, verdict: 'refused', hasNoBackend: true }), 1, 10_000)
  t.deepEqual(linesAt(10_000), ['api db null refused 1'])
  node1.add(seen(), 1, 20_000)
  t.deepEqual(linesAt(20_000), ['api db.1 5432 answered 2'])
})

test('the rate covers the last ten seconds, and traffic keeps a flow listed', t => {
  const { flowsAt, node1 } = cluster()
  for (let ms = 500; ms < 30_000; ms += 1000) node1.add(seen(), ms < 20_000 ? 100 : 4, ms)
  t.like(flowsAt(30_000), [{ ratePerSecond: 4 }])
  node1.touch(seen(), IDLE_FLOW_MS)
  t.like(flowsAt(2 * IDLE_FLOW_MS), [{ ratePerSecond: 0, count: 2040 }])
  t.deepEqual(flowsAt(2 * IDLE_FLOW_MS + 1), [])
})

test('a port scan and a crowd of clients are one row each', t => {
  const { linesAt, node1 } = cluster()
  node1.add(seen({ port: 9000, verdict: 'refused' }), 5, 0)
  for (let n = 1; n <= 1000; n++) {
    node1.add(seen({ port: n, verdict: 'refused' }), 1, 0)
    node1.add(seen({ source: outside(`2001:db8::${n}`) }), 1, 0)
  }
  node1.add(seen(), 1, 0)
  t.deepEqual(linesAt(0), ['* db.1 5432 answered 1000', 'api db.1 null refused 1000', 'api db.1 5432 answered 1',
    'api db.1 9000 refused 5'])
  t.true(node1.list(0, 0).flows.length < 30)
})

test('failures leave room for other flows, and what does not fit is counted', t => {
  const { node1 } = cluster()
  for (let n = 0; n < 5000; n++)
    node1.add({ ...DENIED, source: taskEnd('job', n, 'node1'), policies: ['p'.repeat(900)] }, 1, 0)
  node1.add(seen(), 1, 0)
  t.is(node1.lost, 5000 - 4096)
  const listed = node1.list(0, 0)
  t.true(JSON.stringify(listed).length < OBSERVED_OCTETS_MAX)
  t.is(listed.flows.length + listed.lost, 5001)
})
