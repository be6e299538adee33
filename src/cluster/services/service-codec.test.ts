// Rows that release 3c06d54 wrote keep their template hashes, and ours mean the same to it.
import test from 'ava'
import { OWN_LABELS, withoutOwnLabels } from '../features/node-labels.ts'
import { meetsAll } from './spec/constraints.ts'
import { HEALTH_DEFAULTS, type ServiceTemplate } from './rows.ts'
import { encodeService, ownConstraints, serviceRow, shownSpec, withIdentity } from './service-codec.ts'
import { nodeOf, specOf } from './services.test-kit.ts'
import { templateOf } from './templates.ts'

const POLICY = { parallelism: 1, delayMs: 0, order: 'stop-first', failureAction: 'pause', monitorMs: 5000 }
const RELEASED = {
  version: 4, generation: 3, createdAt: 1, updatedAt: 2,
  spec: {
    name: 'web', labels: {}, mode: 'replicated', replicas: 1, endpointMode: 'vip', ports: [], update: POLICY,
    rollback: POLICY, scheduler: 'rr', weights: {},
    task: {
      command: ['app:1', 'serve'], env: ['A=1'], workdir: '/srv', user: null, hostname: null, runtime: 'process',
      rootfs: null, networks: [{ id: 'net', aliases: ['www'] }], stopGraceMs: 10_000,
      restart: { condition: 'any', delayMs: 5000, maxAttempts: null },
      constraints: ['node.labels.tapmesh.task-parts==2', 'node.role==manager'], force: 2,
    },
    health: { ...HEALTH_DEFAULTS, tcpPort: 80 }, resources: { limitPids: 9 }, secrets: [{ name: 'key' }],
    configs: [{ name: 'site' }], mounts: [{ type: 'tmpfs', target: '/tmp' }], readOnly: true, tty: true,
    image: { reference: 'registry.example/app:1', entrypoint: ['run'], noHealthcheck: true },
  },
}
/** templateOf() of that release. */
const RELEASED_HASH = '079405cc36f1fe5e'

const OLD = nodeOf('n1', { labels: { zone: 'b' } })
const NEW = nodeOf('n2', { labels: { ...OWN_LABELS, zone: 'b' } })
const templateWith = (task: Partial<ServiceTemplate>) => withIdentity(specOf('web', 1, task).task, undefined)

test('a released row becomes one template, keeps its hash and is written back unchanged', t => {
  const row = serviceRow.parse(RELEASED)
  t.like(row.spec.task, { command: ['serve'], image: 'registry.example/app:1', imageName: 'app:1', entrypoint: ['run'],
    user: undefined, resources: { limitPids: 9 }, tty: true })
  t.is(templateOf(row), RELEASED_HASH)
  t.deepEqual(JSON.parse(new TextDecoder().decode(encodeService(row))), RELEASED)
  t.deepEqual(shownSpec(row.spec),
    { ...RELEASED.spec, task: { ...RELEASED.spec.task, constraints: ['node.role==manager'] } })
})

test('the hash changes exactly when the tasks do', t => {
  const { spec } = serviceRow.parse(RELEASED)
  const hashAfter = (change: Partial<ServiceTemplate>) =>
    templateOf({ spec: { ...spec, task: withIdentity({ ...spec.task, ...change }, spec.task) } })
  t.is(hashAfter({}), RELEASED_HASH)
  for (const change of [{ env: [] }, { tty: false }, { entrypoint: [] }, { mounts: [] }, { image: 'other' }]) {
    t.not(hashAfter(change), RELEASED_HASH)
  }
})

test('a service with a health check requires nodes that support it', t => {
  const task = templateWith({ health: HEALTH_DEFAULTS, constraints: ['node.labels.zone==b'] })
  t.deepEqual([OLD, NEW].map(node => meetsAll(task.constraints, node)), [false, true])
  t.deepEqual(ownConstraints(task), ['node.labels.zone==b'])
  t.true(meetsAll(withIdentity({ ...task, health: undefined }, task).constraints, OLD))
})

test('capabilities are not shown among the labels of a node', t => {
  t.deepEqual(withoutOwnLabels(NEW.labels), { zone: 'b' })
})

test('options survive a manager that knows only the released fields, and keep its nodes out', t => {
  const options = { init: true, containerLabels: { note: `a\nb\u2028${' '.repeat(2000)}😀` } }
  const { spec } = serviceRow.parse(RELEASED)
  const row = { ...RELEASED, spec: { ...spec, task: withIdentity({ ...spec.task, ...options }, spec.task) } }
  const stored = JSON.parse(new TextDecoder().decode(encodeService(row)))
  const { constraints } = stored.spec.task
  t.deepEqual({ ...stored.spec, task: { ...stored.spec.task, constraints: RELEASED.spec.task.constraints } }, RELEASED.spec)
  t.true(constraints.every((one: string) => one.length <= 4096))
  t.deepEqual([nodeOf('n1', { labels: { 'tapmesh.task-parts': '2' } }), NEW].map(node => meetsAll(constraints, node)),
    [false, true])
  t.like(serviceRow.parse(stored).spec.task, options)
  t.not(templateOf(row), RELEASED_HASH)
  constraints.push('node.labels.tapmesh.value.init.1!=x')
  t.false(serviceRow.safeParse(stored).success)
})

test('an option of a later release is kept', t => {
  const constraints = ['node.labels.tapmesh.option.later==1', 'node.labels.tapmesh.value.later.0!=true']
  t.deepEqual(templateWith({ constraints }).constraints, constraints)
})
