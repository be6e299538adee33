import test from 'ava'
import { parseAllDocuments } from 'yaml'
import type { ConnectionView, PartyView } from '../../client.ts'
import { policyOf } from '../../kubernetes/policy/objects.test-kit.ts'
import { translatePolicy } from '../../kubernetes/policy/translate.ts'
import { suggestNetworkPolicies } from './suggest-kubernetes.ts'

const host = (address: string): PartyView => ({ service: null, stack: null, task: null, labels: {}, address })
const pod = (namespace: string, app: string, hash = '1'): PartyView => ({ ...host(''), address: null,
  pod: { namespace, name: `${app}-${hash}`, workload: app, labels: { app, 'pod-template-hash': hash } } })
const seen = (peer: PartyView, more: Partial<ConnectionView> = {}) =>
  ({ direction: 'ingress', target: pod('shop', 'db'), peer, protocol: 'tcp', port: 80, verdict: 'audited',
    allowedBy: null, ...more }) as ConnectionView
const app = (name: string) => ({ podSelector: { matchLabels: { app: name } } })

function suggest(...args: Parameters<typeof suggestNetworkPolicies>) {
  const { problems, yaml } = suggestNetworkPolicies(...args)
  return { problems: problems.join('\n'), objects: parseAllDocuments(yaml, { version: '1.1' }).map(one => one.toJS()) }
}

test('the revisions of a workload share a selector, and each peer gets only its ports', t => {
  const { objects, problems } = suggest([seen(pod('shop', 'web')), seen(pod('shop', 'web', '2')),
    seen(pod('no', 'backup'), { protocol: 'sctp', target: pod('shop', 'db', '2') }),
    seen(host('2001:db8::1'), { direction: 'egress', isInternalAddress: false })], [], {})
  const ports = [{ protocol: 'TCP', port: 80 }]
  t.is(problems, '')
  t.deepEqual(objects.map(({ spec }) => spec), [
    { ...app('db'), policyTypes: ['Egress'], egress: [{ to: [{ ipBlock: { cidr: '2001:db8::1/128' } }], ports }] },
    { ...app('db'), policyTypes: ['Ingress'], ingress: [
      { from: [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'no' } }, ...app('backup') }],
        ports: [{ protocol: 'SCTP', port: 80 }] },
      { from: [app('web')], ports },
    ] },
  ])
})

test('a policy that would deny a recorded connection needs --force, and never names an address of the pod network', t => {
  const connections = [seen(pod('shop', 'web')), seen(host('10.244.0.2'), { isInternalAddress: true })]
  t.deepEqual(suggest(connections, [], {}).objects, [])
  t.regex(suggest(connections, [], {}).problems, /allow the node IPs[^]*add --force/)
  t.deepEqual(suggest(connections, [], { force: true }).objects[0].spec.ingress[0].from, [app('web')])
})

test('an isolated pod gets rules only with --denied, under a new name', t => {
  const existing = [translatePolicy(policyOf('shop/to-db', app('db'))).spec]
  const connections = [seen(pod('shop', 'web'), { verdict: 'allowed', allowedBy: 'shop/to-db' }),
    seen(pod('shop', 'web'), { verdict: 'denied' }), seen(pod('shop', 'job'), { verdict: 'denied' })]
  t.deepEqual(suggest(connections, existing, {}).objects, [])
  const [{ metadata, spec }] = suggest(connections, existing, { denied: true }).objects
  t.deepEqual([metadata.name, spec.ingress[0].from], ['to-db-2', [app('job')]])
})
