import test from 'ava'
import { parseNodes, parseSecret } from './api.ts'
import { KubernetesError } from './http-client.ts'

const RECORD = { id: 'i', token: 'zzzzzz', members: [{ name: 'a', address: '192.0.2.1:7946' }] }
const secretWith = (text: string): string =>
  JSON.stringify({ metadata: { resourceVersion: '7' }, data: { cluster: Buffer.from(text).toString('base64') } })

test('a Secret holds a cluster, or nothing', t => {
  t.deepEqual(parseSecret(secretWith(JSON.stringify(RECORD))), { record: RECORD, version: '7' })
  t.deepEqual(parseSecret('{"metadata":{"resourceVersion":"7"}}'), { record: null, version: '7' })
})

test('a node is in service unless it is cordoned, being deleted or silent', t => {
  const node = (status: string, spec = {}, metadata = {}) => ({ spec, status: { conditions: [{ type: 'Ready', status }] },
    metadata: { name: 'a', creationTimestamp: '1970-01-01T00:00:01Z', ...metadata } })
  const labels = { 'node-role.kubernetes.io/control-plane': '', 'topology.kubernetes.io/zone': 'z' }
  const nodes = parseNodes(JSON.stringify({ metadata: { resourceVersion: '1' }, items: [
    node('True', {}, { labels }), node('False'), node('Unknown'),
    node('True', { unschedulable: true }), node('True', {}, { deletionTimestamp: 'x' }), { ...node(''), status: {} },
  ] })).items!
  t.like(nodes[0], { createdMs: 1000, isControlPlane: true, zone: 'z' })
  t.deepEqual(nodes.map(({ isInService }) => isInService), [true, true, false, false, false, false])
})

test('no damage to a Secret puts the token in an error', t => {
  const text = JSON.stringify(RECORD)
  for (let at = 0; at < text.length; at += 1) {
    for (const damaged of [`${text.slice(0, at)}\0${text.slice(at + 1)}`, `${text.slice(0, at)}{`]) {
      for (const response of [damaged, secretWith(damaged)]) {
        t.notRegex(t.throws(() => parseSecret(response), { instanceOf: KubernetesError }).message, /zz/)
      }
    }
  }
})
