import test from 'ava'
import { parse } from 'yaml'
import { peerText } from '../../../../cluster/policy/syntax.ts'
import { planStack } from './plan.ts'
import { policySpecOf, stackPolicyOf } from './policy-plan.ts'
import { parseStack } from './read.ts'

const STACK = `services: {db: {image: x, networks: [back, proxy]}, a.b: {image: x}}
networks: {back: , proxy: {external: true, name: traefik}}
`
const read = (...texts: string[]) =>
  parseStack(texts.map((text, n) => ({ path: `${n}.yml`, bytes: Buffer.from(text) })), '/', {})
const plan = (policy: string, ...more: string[]) =>
  planStack('s', read(`${STACK}x-tapmesh-policy:\n  p: ${policy}`, ...more)).policies[0]!.body

test('names are relative to the stack, and convert back', t => {
  const cases: [written: string, target: string, peer?: string][] = [
    ['service=db', 'service=s_db'], ['service=a.b', 'service=s_a-b'], ['service=other', 'service=other'],
    ['service=/db', 'service=db'], ['service=db,stack=t', 'service=db,stack=t'], ['stack=.', 'stack=s'], ['stack=*', 'stack=*'],
    ['label=a', 'stack=s,label=a'], ['label=a,stack=*', 'label=a'], ['network=back', 'stack=s,network=s_back', 'network=s_back'],
    ['network=proxy', 'stack=s,network=traefik', 'network=traefik'],
    ['network=default', 'stack=s,network=s_default', 'network=s_default'],
  ]
  const owned = { stack: 's', service: new Set(['s_db', 's_a-b']), network: new Set(['s_back', 's_default']) }
  const scope = { stack: 's', nameOf: (kind: 'service' | 'network', key: string) => owned[kind].has(`s_${key}`) ? `s_${key}` : undefined }
  for (const [written, target, peer = target] of cases) {
    const spec = plan(`{targets: "${written}", egress: [{to: "${written}"}]}`)
    t.deepEqual([spec.targets.map(peerText), spec.egress![0]!.peers.map(peerText)], [[target], [peer]], written)
    t.deepEqual(policySpecOf('p', stackPolicyOf(spec, owned), scope), spec)
  }
})

test('the forms of a policy', t => {
  t.like(plan('{targets: any}'), { name: 's_p', targets: [{ stack: 's' }], ingress: [], egress: undefined, audit: false })
  t.like(plan('{targets: any, egress: }'), { ingress: undefined, egress: [] })
  t.deepEqual(plan('{targets: any, ingress: [{from: [{stack: t, label: [a, "b=c,d"]}], ports: 80}, {from: [any, service=db]}]}').ingress, [
    { peers: [{ stack: 't', labels: ['a', 'b=c,d'] }], ports: [{ protocol: 'tcp', first: 80, last: 80 }] }, { peers: [], ports: [] }])
})

test('a later file replaces lists, and keeps the other keys', t => {
  t.like(plan('{targets: any, audit: true, ingress: [{from: any}]}', 'x-tapmesh-policy: {p: {ingress: []}}'),
    { audit: true, targets: [{ stack: 's' }], ingress: [] })
})

test('the normal form of stack config is read alike', t => {
  const { stack } = read(`${STACK}x-tapmesh-policy: {p: {targets: {service: db}, ingress: [{from: any, ports: [80]}]}}`)
  t.deepEqual(stack['x-tapmesh-policy'], parse('p: {targets: [service=db], ingress: [{from: [any], ports: [80/tcp]}]}'))
  t.deepEqual(read(JSON.stringify(stack)).stack, stack)
})

test('a mistake never opens a task', t => {
  const refusals = {
    '{ingress: []}': /"targets" is required/, '{targets: []}': /must not be empty/, '{targets: {}}': /invalid selector/,
    '{targets: any, ingres: []}': /unknown key "ingres"/, '{targets: any, ingress: [{from: }]}': /from: must not be empty/,
    '{targets: any, ingress: [{from: any, ports: }]}': /ports: must not be empty/,
    '{targets: any, ingress: [{from: any}, {ports: 80}]}': /ingress\.1\.from: is required/,
    '{targets: any, ingress: [{from: "${UNSET}"}]}': /invalid selector ""/,
    '{targets: any, ingress: [{from: {label: []}}]}': /has no value/,
    '{targets: any, ingress: [{from: any, ports: [70000]}]}': /^0\.yml:4: x-tapmesh-policy\.p\.ingress\.0\.ports\.0: invalid port/,
  }
  for (const [policy, message] of Object.entries(refusals)) t.throws(() => plan(policy), { message }, policy)
  for (const text of [`${STACK}x-tapmesh-policies: {}`, 'services: {a: {image: x, x-tapmesh-policy: {}}}']) {
    t.throws(() => read(text), { message: /policies belong under the top-level key/ })
  }
})
