import test from 'ava'
import { STACK_LABEL } from '../services/spec/stack-label.ts'
import { POLICY_LIST_MAX, type PolicySpec, policySpec } from './spec.ts'
import { type Observed, type ObservedTask, PUBLIC_ADDRESSES_MAX, type Situation, suggest } from './suggest.ts'
import { peerText, portText } from './syntax.ts'

const service = (name: string): ObservedTask => ({ name, service: name, labels: { [STACK_LABEL]: 'shop' }, networks: ['net'] })
const standalone = (name: string, labels = {}): ObservedTask => ({ name, service: null, labels, networks: ['net'] })
const policy = (name: string, more: Partial<PolicySpec> = {}): PolicySpec =>
  ({ name, labels: {}, targets: [{ stack: 'shop' }], ingress: [], audit: true, ...more })

function seen(from: string, to: string, port: number, more: Partial<Observed> = {}): Observed {
  return { direction: 'ingress', target: service(to), peer: { task: service(from), address: null }, network: 'net',
    protocol: 'tcp', port, verdict: 'audited', ...more }
}

const outgoing = (address: string, port: number): Observed =>
  seen('', 'api', port, { direction: 'egress', network: null, peer: { task: null, address, isInternal: false } })

function suggested(connections: Observed[], policies = [policy('audit')], more: Partial<Situation> = {}) {
  const result = suggest({ connections, policies, candidates: policies.filter(({ audit }) => audit), closedNetworks: [],
    subnets: ['10.0.0.0/24', '10.0.1.0/24'], services: [], allowDenied: false, ...more })
  return { ...result, lines: result.policies.flatMap(({ name, rules }) =>
    rules.map(({ peers, ports }) => `${name}: ${peers.map(peerText).join(' ')} ${ports.map(portText).join(' ')}`)) }
}

test('each peer gets only the ports that it used, and the audit policy is enforced last', t => {
  const { enforce, gaps, lines } = suggested([
    seen('api', 'db', 5432), seen('api', 'db', 5432), seen('worker', 'db', 5432), seen('monitor', 'db', 9101),
    seen('monitor', 'db', 9100), seen('monitor', 'db', 9103), seen('monitor', 'db', 9104, { protocol: 'udp' }),
    seen('monitor', 'db', 0, { protocol: 'icmp', port: null }),
    seen('', 'web', 80, { network: 'ingress', peer: { task: null, address: null } }), outgoing('fd00::1', 443)])
  t.deepEqual(lines, ['from-api: cidr=fd00::1/128 443/tcp', 'to-db: service=api service=worker 5432/tcp',
    'to-db: service=monitor icmp 9100-9101/tcp 9103/tcp 9104/udp', 'to-web: network=ingress 80/tcp'])
  t.deepEqual([enforce, gaps], [['from-api', 'to-db', 'to-web', 'audit'], []])
})

test('a standalone peer is not named by a label that only managers can grant', t => {
  const peer = { task: standalone('job', { [STACK_LABEL]: 'shop', role: 'backup' }), address: null }
  t.deepEqual(suggested([seen('', 'db', 5432, { peer })]).lines, ['to-db: label=role=backup 5432/tcp'])
})

const FROM_API = [{ peers: [{ service: 'api' }], ports: [] }]

test('an audit policy that allows everything seen is only enforced, before those that deny', t => {
  const policies = [policy('a-closed'), policy('db', { ingress: FROM_API })]
  t.like(suggested([seen('api', 'db', 1, { verdict: 'allowed' })], policies), { lines: [], enforce: ['db', 'a-closed'] })
  t.deepEqual(suggested([seen('api', 'db', 1, { verdict: 'allowed' }), seen('web', 'db', 2)], policies).lines,
    ['to-db: service=api 1/tcp', 'to-db: service=web 2/tcp'], 'the new policy is enforced first, so it needs both')
})

test('denied and revoked connections are not allowed, and allowed ones need no rule', t => {
  const policies = [policy('db', { ingress: FROM_API, audit: false })]
  const connections = [seen('api', 'db', 1), seen('thief', 'db', 2, { verdict: 'denied' }), seen('old', 'db', 3)]
  t.like(suggested(connections, policies), { lines: [], enforce: [] })
  t.deepEqual(suggested(connections, policies, { allowDenied: true }).lines, ['to-db: service=old 3/tcp', 'to-db: service=thief 2/tcp'])
  t.deepEqual(suggested(connections.slice(2), [], { closedNetworks: ['net'] }).lines, [])
})

test('a name is reused only for the same target and direction, and never that of a stack', t => {
  const same = { targets: [{ service: 'db' }], audit: false }
  const result = (other: Partial<PolicySpec>) => suggested([seen('api', 'db', 1)], [policy('to-db', other)], { allowDenied: true })
  t.like(result(same), { lines: ['to-db: service=api 1/tcp'], enforce: [] })
  for (const other of [{ audit: false }, { ...same, egress: [] }, { ...same, labels: { [STACK_LABEL]: 's' } }]) {
    t.deepEqual(result(other).enforce, ['to-db-2'])
  }
  const long = 'x'.repeat(62)
  t.deepEqual(suggested([seen('api', `${long}a`, 1), seen('api', `${long}b`, 1)], []).enforce,
    [`to-${'x'.repeat(60)}`, `to-${'x'.repeat(58)}-2`])
})

test('what no rule describes is reported instead of being widened', t => {
  const from = (task: ObservedTask | null, address: string | null = null) => seen('', 'db', 1, { peer: { task, address } })
  const { gaps, lines } = suggested([from(standalone('job', { role: 'backup' })), from(standalone('pinned'), '10.0.1.9'),
    from(null, '10.0.1.8'), from(standalone('bare')), from(null), seen('api', 'db', 0, { protocol: '47', port: null }),
    seen('api', '', 1, { target: standalone('server') })])
  t.deepEqual(lines, ['to-db: label=role=backup 1/tcp'])
  t.regex(gaps.join('\n'), /^.*from pinned.*--label.*\n.*from 10.0.1.8.*network=net\n.*from bare.*\n.*unknown addresses.*\n.*protocol 47.*\n.*task server.*$/)
})

test('a CIDR rule allows a client of a published port only by its own address', t => {
  const policies = [policy('web', { ingress: [{ peers: [{ cidr: '10.0.0.0/8' }], ports: [] }] })]
  const from = (address: string) => [seen('', 'web', 80, { network: 'ingress', peer: { task: null, address } })]
  t.deepEqual(suggested(from('10.9.9.9'), policies).lines, [])
  t.deepEqual(suggested(from('10.0.0.2'), policies).lines, ['to-web: network=ingress 80/tcp'])
  policies[0]!.ingress![0]!.peers = [{ cidr: '0.0.0.0/0' }]
  t.deepEqual(suggested(from('10.0.0.2'), policies).lines, [])
})

test('many public addresses become all public addresses; private ones stay single', t => {
  const some = (count: number) => Array.from({ length: count }, (_, n) => outgoing(`203.0.113.${n}`, 443))
  t.is(suggested(some(PUBLIC_ADDRESSES_MAX)).policies[0]!.rules[0]!.peers.length, PUBLIC_ADDRESSES_MAX)
  t.regex(suggested([...some(PUBLIC_ADDRESSES_MAX + 1), outgoing('10.1.1.1', 443)]).lines.join('\n'),
    /^from-api: cidr=0\.0\.0\.0\/0,except=10\.0\.0\.0\/8,\S+ cidr=10\.1\.1\.1\/32 cidr=2000::\/3 443\/tcp$/)
})

test('an idle audit policy is not enforced, and idle services are named', t => {
  const { enforce, notes } = suggested([seen('api', 'db', 1)], [policy('audit'), policy('idle', { targets: [{ stack: 'b' }] })],
    { services: [service('api'), service('db')] })
  t.deepEqual(enforce, ['to-db', 'audit'])
  t.regex(notes.join('\n'), /policy idle stays in audit mode.*\nno ingress connection was recorded for api,/)
})

test('long lists are split into valid rules', t => {
  const [{ name, rules, target } = t.fail()] =
    suggested(Array.from({ length: 3 * POLICY_LIST_MAX }, (_, n) => seen('api', 'db', 1 + 2 * n))).policies
  t.is(policySpec.parse({ name, targets: [target], ingress: rules }).ingress!.length, 3)
})
