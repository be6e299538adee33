// Rows that release 3c06d54 wrote keep their template hashes, and this release's rows mean the same to it.
import test from 'ava'
import { withIdentity } from '../services/identity.ts'
import { HEALTH_DEFAULTS, type ServiceTemplate } from '../services/rows.ts'
import { encodeService, serviceRow } from '../services/service-codec.ts'
import { shownSpec } from '../services/shown-spec.ts'
import { templateOf } from '../services/templates.ts'

const POLICY = { parallelism: 1, delayMs: 0, order: 'stop-first', failureAction: 'pause', monitorMs: 5000 }
const RELEASED = {
  version: 4,
  generation: 3,
  createdAt: 1,
  updatedAt: 2,
  spec: {
    name: 'web',
    labels: {},
    mode: 'replicated',
    replicas: 1,
    endpointMode: 'vip',
    ports: [],
    update: POLICY,
    rollback: POLICY,
    scheduler: 'rr',
    weights: {},
    task: {
      command: ['app:1', 'serve'],
      env: ['A=1'],
      workdir: '/srv',
      user: null,
      hostname: null,
      runtime: 'process',
      rootfs: null,
      networks: [{ id: 'net', aliases: ['www'] }],
      stopGraceMs: 10_000,
      restart: { condition: 'any', delayMs: 5000, maxAttempts: null },
      constraints: ['node.labels.tapmesh.task-parts==2', 'node.role==manager'],
      force: 2,
    },
    health: { ...HEALTH_DEFAULTS, tcpPort: 80 },
    resources: { limitPids: 9 },
    secrets: [{ name: 'key' }],
    configs: [{ name: 'site' }],
    mounts: [{ type: 'tmpfs', target: '/tmp' }],
    readOnly: true,
    tty: true,
    image: { reference: 'registry.example/app:1', entrypoint: ['run'], noHealthcheck: true },
  },
}
/** templateOf() of that release. */
const RELEASED_HASH = '079405cc36f1fe5e'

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
    templateOf({ spec: { ...spec, task: withIdentity({ ...spec.task, ...change }, spec.task, [], 2) } })
  t.is(hashAfter({}), RELEASED_HASH)
  for (const change of [{ env: [] }, { tty: false }, { entrypoint: [] }, { mounts: [] }, { image: 'other' }]) {
    t.not(hashAfter(change), RELEASED_HASH)
  }
})
