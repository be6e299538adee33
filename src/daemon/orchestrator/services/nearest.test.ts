// The option `nearest` in the rows of a service: updates, rollbacks, feature levels, refusals and warnings.
import test from 'ava'
import { rollback } from '../../../cluster/services/rollout/changes.ts'
import { previousKey, type ServiceSpec } from '../../../cluster/services/rows.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { splitNearestLabel } from '../../../cluster/services/spec/nearest.ts'
import { templateOf } from '../../../cluster/services/templates.ts'
import { levelInUse, serviceTables } from '../../store/records/facts.ts'
import { nearestWarnings } from './nearest-warnings.ts'
import { bench, input, WEB } from './services.test-kit.ts'

const ZONE = 'node.labels.zone'

test('setting, rolling back and removing it replaces no task, and leaves no trace in the row', async t => {
  const { records, services } = bench()
  const row = () => records.facts.rows.get(WEB)!
  const state = () => [row().spec.task.nearest, row().spec.task.identity!.level, row().generation, templateOf(row())]
  await services.create(input())
  const [first, id] = [row(), templateOf(row())]
  await services.update('web', { nearest: ZONE })
  await services.update('web', { replicas: 5 })
  t.deepEqual(state(), [ZONE, 7, 1, id])
  await services.update('web', { nearest: 'none' })
  t.deepEqual(state(), [undefined, 4, 1, id])
  await services.update('web', { replicas: first.spec.replicas })
  t.deepEqual(encodeService({ ...first, spec: row().spec }), encodeService(first))
  await services.update('web', { nearest: 'node' })
  await services.rollback('web')
  t.deepEqual(state(), [undefined, 4, 1, id])
  await services.rollback('web')
  t.deepEqual(state(), ['node', 7, 1, id])
})

test('a rollback to the same tasks under another ID takes the option and its level along', async t => {
  const { records, services } = bench()
  await services.create(input({ nearest: 'node' }))
  const { spec } = records.facts.rows.get(WEB)!
  const task = { ...spec.task, nearest: undefined, identity: { id: '0'.repeat(16), level: 4 } }
  const { row } = rollback(serviceTables(records), WEB, { ...spec, task }, 1)
  t.like(row.spec.task, { nearest: undefined, identity: { id: templateOf({ spec }), level: 4 } })
})

test('it needs feature level 7, and keeps the cluster there', async t => {
  const { records, services } = bench()
  await services.create(input({ nearest: 'node' }))
  t.is(levelInUse(records), 7)
  t.like(await services.setMaxLevel(7), { level: 7, max: 7, warnings: [] })
  t.is(records.facts.rows.get(WEB)!.spec.task.nearest, 'node')
  for (const level of [3, 4] as const) {
    await t.throwsAsync(services.setMaxLevel(level), { message: /web \(nearest\); remove/ })
  }
  await services.update('web', { nearest: 'none' })
  t.regex((await services.setMaxLevel(4)).warnings.join(), /web can no longer be rolled back/)
  t.deepEqual([levelInUse(records), records.facts.rows.has(previousKey(WEB))], [4, false])
  const message = /"nearest" in service "\w+" needs feature level 7/
  await t.throwsAsync(services.update('web', { nearest: 'node' }), { message })
  await t.throwsAsync(services.update('web', { nearest: 'node', force: true }), { message })
  await t.throwsAsync(services.create(input({ name: 'other', nearest: 'node' })), { message })
  await t.notThrowsAsync(services.create(input({ name: 'other', nearest: 'none' })))
})

test('dnsrr, a wrong label, and the label where it has no effect are refused', async t => {
  const { services } = bench()
  const message = /cannot combine --lb-nearest with --endpoint-mode dnsrr/
  await t.throwsAsync(services.create(input({ nearest: 'node', endpointMode: 'dnsrr' })), { message })
  await services.create(input({ nearest: 'node' }))
  await t.throwsAsync(services.update('web', { endpointMode: 'dnsrr' }), { message })
  await t.throwsAsync(services.update('web', { labelsAdd: { 'tapmesh.lb-nearest': 'node' } }), {
    message: /specify --lb-nearest/,
  })
  t.throws(() => splitNearestLabel({ 'tapmesh.lb-nearest': 'zone' }), { message: /is "zone"; specify "node"/ })
})

test('warnings: no VIP, no node with the label, and connections that cannot move', t => {
  const nodes = new Map([['n1', { id: 'n1', labels: { zone: 'a' } }]])
  const warned = (nearest: string | undefined, more: Partial<ServiceSpec>): string =>
    nearestWarnings(specOf('web', 1, { nearest, networks: [] }, more), nodes).join('\n')
  const port = { protocol: 'tcp', mode: 'ingress', published: 80, target: 80, source: 'preserve' } as const
  t.is(warned(ZONE, { ports: [port] }), '')
  t.is(warned(ZONE, { ports: [{ ...port, source: 'node' }], scheduler: 'maglev' }), '')
  t.is(warned(undefined, { ports: [port], scheduler: 'maglev' }), '')
  t.regex(warned(ZONE, { ports: [port], scheduler: 'maglev' }), /a connection that moves to another node breaks/)
  t.regex(warned('node.labels.rack', { ports: [port] }), /^no node has the label rack/)
  t.regex(warned(ZONE, { ports: [{ ...port, mode: 'host' }] }), /^--lb-nearest has no effect on service web/)
})
