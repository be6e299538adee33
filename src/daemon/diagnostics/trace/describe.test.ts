// The exact text of traced packets: the verdict, the hops and the next step.
import test from 'ava'
import { arpRequest } from '../../../path/frames.test-kit.ts'
import type { TraceRecord } from './order.ts'
import { describeTrace } from './describe.ts'
import { NameResolver } from './names.ts'
import { at, NAMES, RESOLVER, called, INGRESS, ping, PINGED, PUBLISHED, seen, syn, udp } from './trace.test-kit.ts'

const WATCHED = new Set(['node1', 'node2', 'node3'])
const A = '10.0.1.2'

function described(records: readonly TraceRecord[], watched: ReadonlySet<string> = WATCHED): string[] {
  const { lookAt, steps, title } = describeTrace(records, { resolver: RESOLVER, watched })
  return [title, ...steps.map(({ micros, node, text }) => `${micros ?? '-'} ${node} ${text}`),
    ...lookAt === null ? [] : [lookAt]]
}

const rows: [name: string, records: readonly TraceRecord[], lines: string[]][] = [
  ['a ping to another node', PINGED, [
    'ping a → b, network mynet: answered in 559 µs',
    '0 node1 a sends to b',
    '28 node1 through the tunnel to node3',
    '190 node3 arrives from node1',
    '273 node3 delivered to b',
    '338 node3 b replies',
    '352 node3 through the tunnel to node1',
    '498 node1 arrives from node3',
    '559 node1 delivered to a',
  ]],
  ['a connection to a service', called(), [
    'tcp a → web:80, network mynet: answered in 1.92 ms',
    '0 node1 a sends to service web:80',
    '127 node1 new connection, round robin: web.2 (10.0.1.4:80), through the tunnel to node2',
    '251 node2 arrives from node1',
    '605 node2 delivered to web.2',
    '797 node2 web.2 replies',
    '859 node2 through the tunnel to node1',
    '1860 node1 arrives from node2',
    '1920 node1 delivered to a',
  ]],
  ['no listener', called(0x14).slice(0, 5).concat(called(0x14).slice(-1)), [
    'tcp a → web:80, network mynet: refused in 1.92 ms',
    '0 node1 a sends to service web:80',
    '127 node1 new connection, round robin: web.2 (10.0.1.4:80), through the tunnel to node2',
    '251 node2 arrives from node1',
    '605 node2 delivered to web.2',
    '797 node2 web.2 refuses the connection: no listener on port 80 of 10.0.1.4',
    '1920 node1 delivered to a',
    'tapmesh exec web.2 ss -ltn, on node2',
  ]],
  ['a published port', PUBLISHED, [
    'tcp client → node1:8080, network ingress: answered in 253 µs',
    '0 node1 192.168.56.1 sends to port 8080, published by service web',
    '142 node1 new connection, round robin: web.1 (10.0.0.6:80), delivered to web.1',
    '162 node1 web.1 replies',
    '253 node1 source rewritten to 192.168.56.11:8080, back to the client',
  ]],
  ['a direct connection whose port is in use through a VIP', [
    seen(0, 'node1', 'from-task', syn(A, '10.0.1.4', [5000, 80])),
    seen(90, 'node1', 'to-task', syn(A, '10.0.1.4', [61_464, 80]), { isNewFlow: true }),
    seen(120, 'node1', 'from-task', syn('10.0.1.4', A, [80, 61_464], 0x12), { isAnswer: true }),
    seen(150, 'node1', 'to-task', syn('10.0.1.4', A, [80, 5000], 0x12), { isAnswer: true }),
  ], [
    'tcp a → web.2:80, network mynet: answered in 150 µs',
    '0 node1 a sends to web.2:80',
    '90 node1 source port changed to 61464 to avoid a conflict, delivered to web.2',
    '120 node1 web.2 replies',
    '150 node1 delivered to a',
  ]],
  ['no backend', [
    seen(0, 'node1', 'from-task', syn(A, '10.0.1.101', [5000, 5432])),
    seen(390, 'node1', 'dropped', syn(A, '10.0.1.101', [5000, 5432]), { reason: 'vip_no_backend' }),
    seen(390, 'node1', 'answered', syn(A, '10.0.1.101', [5000, 5432]), { reason: 'vip.unreachable_sent' }),
  ], [
    'tcp a → db:5432, network mynet: dropped',
    '0 node1 a sends to service db:5432',
    '390 node1 DROPPED: the service has no available backend (vip_no_backend)',
    '390 node1 a is notified: host unreachable',
    'tapmesh service ps db',
  ]],
  ['lost between two nodes', PINGED.slice(0, 2), [
    'ping a → b, network mynet: lost between node1 and node3',
    '0 node1 a sends to b',
    '28 node1 through the tunnel to node3',
    '- node3 NEVER ARRIVED from node1',
    'tapmesh doctor',
  ]],
  ['its reply is lost', PINGED.slice(0, 6), [
    'ping a → b, network mynet: reply lost between node3 and node1',
    '0 node1 a sends to b',
    '28 node1 through the tunnel to node3',
    '190 node3 arrives from node1',
    '273 node3 delivered to b',
    '338 node3 b replies',
    '352 node3 through the tunnel to node1',
    '- node1 NEVER ARRIVED from node3',
    'tapmesh doctor',
  ]],
  ['no reply', [seen(0, 'node1', 'from-task', udp(A, '10.0.1.3', [5000, 53])),
    seen(9, 'node1', 'to-task', udp(A, '10.0.1.3', [5000, 53]))], [
    'udp a → web.1:53, network mynet: reached web.1, no reply seen',
    '0 node1 a sends to web.1:53',
    '9 node1 delivered to web.1',
  ]],
  ['a ping to which the node replies', [seen(0, 'node1', 'from-task', ping(A, '10.0.1.100')),
    seen(7, 'node1', 'answered', ping('10.0.1.100', A, 0), { reason: 'vip.echoed' })], [
    'ping a → web, network mynet: answered in 7 µs',
    '0 node1 a sends to service web',
    '7 node1 node1 replies on behalf of web',
  ]],
  ['a drop alone', [seen(0, 'node1', 'dropped', arpRequest(at(A), '10.0.1.99'),
    { reason: 'unknown_address', traceId: 0 })], ['arp a → 10.0.1.99, network mynet: dropped',
    '0 node1 DROPPED: no task in the network has the requested address (unknown_address)',
    'tapmesh network inspect -v mynet']],
]
for (const [name, records, lines] of rows) {
  test(name, t => t.deepEqual(described(records), lines))
}

test('a packet to a node that is not traced is not reported lost', t => {
  const [title, ...steps] = described(PINGED.slice(0, 2), new Set(['node1']))
  t.is(title, 'ping a → b, network mynet: forwarded to node3, which is not being traced')
  t.is(steps.length, 2)
})

test('records are sorted causally, whatever their order and timestamps', t => {
  const late = PINGED.map(one => one.node === 'node3' ? { ...one, wallMs: one.wallMs - 0.4 } : one)
  const steps = described(late.toReversed()).slice(1)
  t.deepEqual(steps.map(line => line.replace(/^\d+ /, '')),
    described(PINGED).slice(1).map(line => line.replace(/^\d+ /, '')))
  const micros = steps.map(line => Number.parseInt(line, 10))
  t.deepEqual(micros, micros.toSorted((a, b) => a - b))
})

test('a client that is a node has its name', t => {
  const from = PUBLISHED.map(one => ({ ...one }))
  from[0] = seen(0, 'node1', 'from-task', syn('192.168.56.12', '192.168.56.11', [1, 8080]),
    { vni: INGRESS })
  t.regex(described(from)[0]!, /^tcp node2 → node1:8080/)
})

test('the next step is also a command that runs as it is, with its node', t => {
  const nextStep = (records: readonly TraceRecord[]) => {
    const { command, commandNode, lookAt } = describeTrace(records, { resolver: RESOLVER, watched: WATCHED })
    return [lookAt, command, commandNode]
  }
  const drop = (node: 'node1' | 'node2', over: Partial<Omit<TraceRecord, 'vtep'>>) =>
    nextStep([seen(0, node, 'dropped', syn(A, '10.0.1.4', [5000, 80]), over)])
  t.deepEqual(nextStep(called(0x14)), ['tapmesh exec web.2 ss -ltn, on node2', 'tapmesh exec web.2 ss -ltn', 'node2'])
  t.deepEqual(nextStep(PINGED), [null, undefined, undefined])
  t.deepEqual(drop('node1', { reason: 'fault_lost' }), ['tapmesh fault ls', 'tapmesh fault ls', 'node1'])
  t.deepEqual(drop('node2', { reason: 'fault_lost' }), ['tapmesh fault ls, on node2', 'tapmesh fault ls', 'node2'])
  const check = { direction: 'ingress', verdict: 'denied', isReply: false, policy: "it's; $x" } as const
  t.deepEqual(drop('node2', { reason: 'policy_ingress', checks: [check] }).slice(1),
    [String.raw`tapmesh policy inspect 'it'\''s; $x'`, undefined])
})

test('a service that prefers the nearest task reports among which tasks the scheduler chose', t => {
  const choice = (records: readonly TraceRecord[], nearest: string, ...zones: string[]): string | undefined => {
    const resolver = new NameResolver({ ...NAMES, services: NAMES.services.map(one => ({ ...one, nearest })),
      labels: new Map(zones.map((zone, n) => [`node${n + 1}`, { zone }])) })
    return /round robin (.*): web/.exec(describeTrace(records, { resolver, watched: WATCHED }).steps[1].text)?.[1]
  }
  const zone = 'node.labels.zone'
  t.is(choice(PUBLISHED, zone, 'a', 'a'), 'on this node')
  t.is(choice(called(), zone, 'a', 'a'), 'in zone=a (no task available on this node)')
  t.is(choice(called(), zone, 'a', 'b'), 'over all nodes (no task available on this node or in zone=a)')
  t.is(choice(called(), zone), 'over all nodes (no task available on this node, which has no label zone)')
  t.is(choice(called(), 'node', 'a', 'a'), 'over all nodes (no task available on this node)')
})
