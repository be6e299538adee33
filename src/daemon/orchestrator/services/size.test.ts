// Large services in a cluster with and without older nodes.
import test from 'ava'
import { OWN_LABELS } from '../../../cluster/features/node-labels.ts'
import { TABLE_NODE } from '../../store/records/shapes.ts'
import { bench, input } from './services.test-kit.ts'

const env = [`A=${'x'.repeat(100_000)}`]

function cluster() {
  const base = bench()
  const setNode = (n: number, labels: object, isDown = false) => base.put(TABLE_NODE, `n${n}/self`, {
    name: `node${n}`, role: 'manager', version: '0.1.0', address: `192.168.56.1${n}`, port: 4789, meshPort: 7946,
    joinedAt: '', remoteChecksum: false, labels,
  }, isDown)
  for (const n of [1, 2, 3]) setNode(n, OWN_LABELS)
  return { ...base, setNode }
}

test('an older node is named although it is down, until it is upgraded', async t => {
  const { services, setNode, writes } = cluster()
  setNode(3, {}, true)
  await t.throwsAsync(services.create(input({ env })), { message: /\(over 4 KiB\), needs feature level 3.* node node3$/ })
  t.deepEqual(writes, [])
  setNode(3, OWN_LABELS)
  t.true((await services.create(input({ env }))).service.spec.task.env[0] === env[0])
})

test('an update cannot exceed the number of labels', async t => {
  const { services } = cluster()
  await services.create(input({ labels: Object.fromEntries(Array.from({ length: 1024 }, (_, n) => [`k${n}`, ''])) }))
  await t.throwsAsync(services.update('web', { labelsAdd: { more: '' } }), { message: /1025 labels, limit 1024/ })
  await t.notThrowsAsync(services.update('web', { labelsAdd: { more: '' }, labelsRemove: ['k0'] }))
})

test('a large service can be shortened and removed after an older node has appeared', async t => {
  const { services, setNode } = cluster()
  await services.create(input({ env }))
  setNode(3, {})
  t.deepEqual((await services.update('web', { envRemove: ['A'] })).service.spec.task.env, [])
  await t.notThrowsAsync(services.remove('web'))
})
