import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { labels as labelsSchema, name as nameSchema } from '../../base/schemas.ts'
import { identityOf, POD_LABELS_MAX } from './cni-identity.ts'

const ID = '3f2a1b9c'.repeat(8)
const ANNOTATIONS = 'io.kubernetes.cri.pod-annotations'

const identity = (args: Record<string, string>, conf = {}, id = ID) =>
  identityOf(id, new Map(Object.entries(args)), conf)
const podName = (name: string, namespace: string, id = ID) =>
  identity({ K8S_POD_NAME: name, K8S_POD_NAMESPACE: namespace }, {}, id).name

test('a pod is named by its name, namespace and sandbox', t => {
  t.deepEqual(identity({ K8S_POD_NAME: 'web-0', K8S_POD_NAMESPACE: 'shop', K8S_POD_UID: 'u-1' }), {
    name: 'web-0_shop_3f2a1b9c',
    labels: { 'io.kubernetes.pod.name': 'web-0', 'io.kubernetes.pod.namespace': 'shop',
      'io.kubernetes.pod.uid': 'u-1' },
  })
  t.is(podName('web-0', 'shop', 'ab'.repeat(32)), 'web-0_shop_abababab')
  t.is(podName('tasks.web', 'com'), 'tasks-web_com_3f2a1b9c', 'no dots, which would make it a domain name')
  t.is(podName(`${'a'.repeat(247)}-x7k2p`, 'n'.repeat(63)), `${'a'.repeat(26)}--x7k2p_${'n'.repeat(20)}_3f2a1b9c`)
  t.is(identity({ K8S_POD_NAME: 'box' }).name, 'box', 'podman')
})

test('a Nomad allocation is named by its job, group and ID', t => {
  const id = '5d1c0e7a-0000-4000-8000-000000000000'
  t.like(identity({ NOMAD_JOB_ID: 'etl/periodic-17', NOMAD_GROUP_NAME: 'my group', NOMAD_ALLOC_ID: id }, {}, id), {
    name: 'etl-periodic-17_my-group_5d1c0e7a',
    labels: { 'com.hashicorp.nomad.job_id': 'etl/periodic-17', 'com.hashicorp.nomad.task_group_name': 'my group',
      'com.hashicorp.nomad.alloc_id': id },
  })
})

test('only harmless annotations become labels', t => {
  const annotations = {
    team: 'blue', 'kubectl.kubernetes.io/last-applied-configuration': '{"env":"x"}', 'db-password': 'hunter2',
    url: 'postgres://u:p@db', opaque: 'a1'.repeat(12), large: 'a-'.repeat(100_000), number: 7,
    'tapmesh.container': 'other', 'com.docker.stack.namespace': 'shop',
  }
  const args = { cni: { labels: [{ key: 'app', value: 'web' }, null, { key: '', value: 'x' }] } }
  t.deepEqual(identity({}, { args, runtimeConfig: { [ANNOTATIONS]: annotations } }).labels,
    { app: 'web', team: 'blue' })
})

test('many annotations do not displace the name', t => {
  const annotations = Object.fromEntries(Array.from({ length: 500 }, (_, n) => [`a${n}`, 'b']))
  const { labels } = identity({ K8S_POD_NAME: 'web' }, { runtimeConfig: { [ANNOTATIONS]: annotations } })
  t.is(Object.keys(labels).length, POD_LABELS_MAX + 1)
  t.is(labels['io.kubernetes.pod.name'], 'web')
})

test('the daemon accepts the name and labels of any pod', async t => {
  const text = fc.oneof(fc.string({ maxLength: 300, size: 'max' }), fc.string({ unit: 'binary' }))
  await t.notThrowsAsync(fc.assert(fc.property(text, text, fc.jsonValue(), (pod, namespace, json) => {
    const { labels, name } = identity({ K8S_POD_NAME: pod, K8S_POD_NAMESPACE: namespace },
      { args: { cni: { labels: json } }, runtimeConfig: { [ANNOTATIONS]: json } })
    nameSchema.parse(name)
    labelsSchema.parse(labels)
  }), { numRuns: 300 }))
})
