// Services asked for on one node, before tables that are only memory: what is written, what is
// refused before anything is, and what is shown.
import test from 'ava'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { OWN_LABELS } from '../../../cluster/features/node-labels.ts'
import {
  HEALTH_DEFAULTS, leaseKey, type NodeSpecRow, previousKey, TABLE_LEASE, TABLE_NODE_SPEC, TABLE_ROLLOUT,
  TABLE_SERVICE,
} from '../../../cluster/services/rows.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { templateOf } from '../../../cluster/services/templates.ts'
import { TABLE_NODE } from '../../store/records/shapes.ts'
import { bench, INGRESS, input, NOW, port, putNode, WEB } from './services.test-kit.ts'
import { Services } from './services.ts'
import type { ServiceInput } from './views.ts'

const SLOT_1 = leaseKey('net1', { kind: 'slot', service: WEB, slot: '1' })

test('a service that is created is a row, and shown as one', async t => {
  const { services, writes, put } = bench()
  const asked = input({ networks: [{ network: 'mynet', aliases: ['www'] }], replicas: 2,
    ports: [port(8080, 80)], env: ['A=1', 'B=2', 'A=3'], constraints: ['node.role==manager'] })
  const { service, pending } = await services.create(asked)
  t.deepEqual(pending, [])
  t.deepEqual(writes[0]!.map(({ table, key, value }) => [table, key, value === null]), [
    [TABLE_SERVICE, WEB, false], [TABLE_SERVICE, previousKey(WEB), true],
    [TABLE_ROLLOUT, WEB, true],
  ])
  t.like(service, { id: WEB, name: 'web', version: 1, generation: 1, running: 0, wanted: 2,
    createdAt: '2026-01-02T03:04:05.000Z', previous: null, update: null,
    networks: [{ id: 'net1', name: 'mynet' }], vips: [] })
  t.like(service.spec.task, { env: ['A=3', 'B=2'],
    networks: [{ id: 'net1', aliases: ['www'] }, { id: INGRESS, aliases: [] }] })
  put(TABLE_LEASE, leaseKey('net1', { kind: 'vip', service: WEB }), { address: '10.0.1.2' })
  t.deepEqual(services.get('web').vips, [{ network: 'net1', address: '10.0.1.2/24' }])
  t.deepEqual(services.list().map(({ name }) => name), ['web'])
})

test('what is reserved beyond every node is said at once', async t => {
  const { services, put } = bench(true, 3)
  for (const n of [1, 2]) {
    put(TABLE_NODE, `n${n}/self`, { name: `node${n}`, role: 'manager', version: '0.1.0', address: `192.168.56.1${n}`, port: 4789,
      meshPort: 7946, joinedAt: '', remoteChecksum: false, labels: { ...OWN_LABELS }, resources: { memoryOctets: 2 ** 33, nanoCpus: 2e9 } })
  }
  const { pending, service } = await services.create(input({ resources: { reserveMemoryOctets: 2 ** 36, limitPids: 0 } }))
  t.deepEqual(pending, ['no node has 64 GiB of memory available: tasks of web stay pending until one does'])
  t.deepEqual(service.spec.resources, { reserveMemoryOctets: 2 ** 36 })
  t.regex(services.tasks('web')[0]!.error, /^no suitable node \(insufficient resources on 3 nodes\)$/)
  const after = await services.update('web', { resources: { reserveMemoryOctets: 0, limitMemoryOctets: 2 ** 29 } })
  t.deepEqual(after.pending, [])
  t.deepEqual([after.service.spec.resources, after.service.generation], [{ limitMemoryOctets: 2 ** 29 }, 2])
})

test('without a name two words are made up, and without a number there is one task', async t => {
  const { services } = bench()
  const { service } = await services.create(input({ name: undefined }))
  t.regex(service.name, /^[a-z]+_[a-z]+$/)
  t.is(service.spec.replicas, 1)
})

const refused: [name: string, change: Partial<ServiceInput>, error: Function, line: RegExp][] = [
  ['unknown network', { networks: [{ network: 'none', aliases: [] }] }, NotFoundError,
    /network "none" not found/],
  ['name taken', { name: 'db' }, ConflictError, /service "db" already exists/],
  ['no name', { name: 'a.b' }, UsageError, /invalid service name "a\.b"/],
  ['name too long', { name: 'a'.repeat(64) }, UsageError, /1 to 63 letters/],
  ['port taken', { ports: [port(5432, 80)] }, ConflictError,
    /port 5432\/tcp is already published by service "db"/],
  ['port taken by a host\'s', { ports: [port(5432, 80, { mode: 'host' })] }, ConflictError, /"db"/],
  ['port of a program of the host', { ports: [port(22, 80)] }, ConflictError,
    /port 22\/tcp is in use on node1 by sshd \(pid 1\)/],
  ['port of a program of another node', { ports: [port(25, 80)] }, ConflictError,
    /port 25\/tcp is in use on node2 by smtpd \(pid 9\)/],
  ['port twice', { ports: [port(80, 80), port(80, 81)] }, ConflictError,
    /port 80\/tcp is published twice/],
  ['the port of the mesh', { ports: [port(7946, 80)] }, ConflictError,
    /port 7946\/tcp is reserved for cluster traffic/],
  ['too many ports', { ports: Array.from({ length: 1025 }, (_, n) => port(n + 1, 80)) }, LimitError,
    /publishes 1025 ports; the limit is 1024/],
  ['below zero', { replicas: -1 }, LimitError, /between 0 and 1024, got -1/],
  ['too many', { replicas: 1025 }, LimitError, /got 1025/],
  ['number of a global one', { mode: 'global', replicas: 2 }, UsageError,
    /--replicas requires --mode replicated/],
  ['unknown constraint', { constraints: ['node.colour==red'] }, NotFoundError,
    /invalid constraint "node\.colour==red"/],
  ['network twice', { networks: ['mynet', 'net1'].map(network => ({ network, aliases: [] })) },
    UsageError, /a network is specified more than once/],
  ['port without VIP', { endpointMode: 'dnsrr', ports: [port(80, 80)] }, ConflictError,
    /cannot be used with --endpoint-mode dnsrr/],
  ['runtime without files', { runtime: 'crun' }, UsageError, /requires --rootfs/],
  ['files without runtime', { rootfs: '/srv' }, UsageError, /--rootfs requires --runtime crun/],
  ['too large for any node', { command: ['echo', 'x'.repeat(270_000)] }, LimitError,
    /service "web" is too large \(27\d{4} bytes, limit 262144\); shorten its command/],
  ['an alias longer than a name', { networks: [{ network: 'mynet', aliases: ['x'.repeat(64)] }] },
    LimitError, /service "web" cannot be stored: networks, entry 1: /],
]
for (const [name, change, error, line] of refused) {
  test(`refused, and nothing is written: ${name}`, async t => {
    const { services, writes } = bench()
    await services.create(input({ name: 'db', ports: [port(5432, 5432)] }))
    await t.throwsAsync(services.create(input(change)),
      { instanceOf: error as typeof ConflictError, message: line })
    t.is(writes.length, 1)
  })
}

test('two services may publish one port of mode "host": they are kept apart by placement', async t => {
  const { services, writes } = bench()
  await services.create(input({ name: 'edge1', ports: [port(8443, 443, { mode: 'host' })] }))
  await services.create(input({ name: 'edge2', ports: [port(8443, 443, { mode: 'host' })] }))
  t.is(writes.length, 2)
})

test('the same number by another protocol is another port', async t => {
  const { services } = bench()
  await services.create(input({ name: 'db', ports: [port(53, 53)] }))
  await t.notThrowsAsync(services.create(input({ ports: [port(53, 53, { protocol: 'udp' })] })))
})

test('chosen ports fill the whole range, around those that are named', async t => {
  const { services } = bench()
  const named = (first, count) => Array.from({ length: count }, (_, n) => port(first + n, 1 + n))
  // This leaves the first number of the range and the last four.
  for (const [name, first] of [['a', 30_001], ['b', 30_922], ['c', 31_843]]) {
    await services.create(input({ name, ports: named(first, 921) }))
  }
  const ports = [port(undefined, 80), port(undefined, 80), port(32_764, 81), port(undefined, 82), port(32_765, 83)]
  const { service } = await services.create(input({ ports }))
  t.deepEqual(service.spec.ports.map(({ published }) => published).sort(), [30_000, 32_764, 32_765, 32_766, 32_767])
  await t.throwsAsync(services.create(input({ name: 'late', ports: [port(undefined, 80)] })),
    { message: /^no free tcp port in the range 30000-32767/ })
  await t.notThrowsAsync(services.create(input({ name: 'late', ports: [port(undefined, 80, { protocol: 'udp' })] })))
})

test('ports that nobody named are chosen, all different, and stay', async t => {
  const { services } = bench()
  const { service } = await services.create(input({ ports: [port(undefined, 80),
    port(undefined, 81), port(undefined, 80, { protocol: 'udp' })] }))
  const chosen = service.spec.ports.map(({ published }) => published)
  t.true(chosen.every(one => one >= 30_000 && one <= 32_767), chosen.join())
  t.is(new Set(chosen.slice(0, 2)).size, 2)
  const { service: later } = await services.update('web', { replicas: 3 })
  t.deepEqual(later.spec.ports, service.spec.ports)
})

test('workers and nodes without a cluster are told so', async t => {
  const worker = bench(false)
  await t.throwsAsync(worker.services.create(input()), { message: 'only managers create services' })
  t.deepEqual(worker.services.list(), [])
  const { parts } = bench()
  const alone = new Services({ ...parts, state: { link: null } })
  t.throws(() => alone.list(), { instanceOf: ConflictError, message: /not part of a cluster/ })
})

const completed = (generation: number) =>
  ({ generation, state: 'completed', slots: [], startedAt: 1, finishedAt: 2, message: '' })

test('an update changes what is said, and rollback takes it back', async t => {
  const { services, records, put } = bench()
  await services.create(input({ env: ['A=1', 'B=2'], labels: { a: '1', b: '2' },
    ports: [port(8080, 80), port(8443, 443)], constraints: ['node.id==n1'],
    networks: [{ network: 'mynet', aliases: [] }] }))
  const { service } = await services.update('web', {
    replicas: 3, command: ['x'], envAdd: ['B=3', 'C=4'], envRemove: ['A'],
    labelsAdd: { c: '3' }, labelsRemove: ['a'], portsAdd: [port(81, 81)],
    portsRemove: [{ target: 443, protocol: 'tcp' }], constraintsAdd: ['node.id!=n2'],
    constraintsRemove: ['node.id==n1'], networksAdd: [{ network: 'other', aliases: [] }],
    networksRemove: ['mynet'], restart: { delayMs: 1 }, update: { parallelism: 2 },
    weights: { 1: 5 },
  })
  t.like(service, { version: 2, generation: 2 })
  t.deepEqual(service.spec.labels, { b: '2', c: '3' })
  t.deepEqual(service.spec.ports.map(({ published }) => published), [8080, 81])
  t.deepEqual(service.spec.weights, { 1: 5 })
  t.like(service.spec.task, { command: ['x'], env: ['B=3', 'C=4'], constraints: ['node.id!=n2'],
    networks: [{ id: 'net2', aliases: [] }], restart: { condition: 'any', delayMs: 1 } })
  t.like(service.spec.update, { parallelism: 2, order: 'stop-first' })
  t.is(service.previous?.replicas, 1)
  put(TABLE_ROLLOUT, WEB, completed(2))
  const back = (await services.rollback('web')).service
  t.like(back, { version: 3, generation: 3 })
  t.deepEqual(back.spec, service.previous!)
  t.deepEqual(back.previous, service.spec)
  t.like(records.rollouts.get(WEB), { generation: 3, state: 'rollback_started', slots: [] })
})

test('a terminal replaces the tasks, and a service without one says nothing of it', async t => {
  const { services, records } = bench()
  await services.create(input({}))
  t.false('tty' in records.services.get(WEB)!.spec)
  t.like(await services.update('web', { tty: true }), { service: { generation: 2, spec: { tty: true } } })
  t.like((await services.update('web', { replicas: 3 })).service, { generation: 2 })
  t.like((await services.update('web', { tty: false })).service, { generation: 3 })
  t.false('tty' in records.services.get(WEB)!.spec)
})

test('a share of tasks that may fail is written where it says something', async t => {
  const { services, records } = bench()
  const { update } = specOf('web', 1)
  await services.create(input({ update: { ...update, maxFailureRatio: 0 } }))
  t.false('maxFailureRatio' in records.services.get(WEB)!.spec.update, 'as older releases write it')
  await services.update('web', { update: { maxFailureRatio: 0.5 } })
  t.is(services.get('web').spec.update.maxFailureRatio, 0.5)
  t.is(services.get('web').generation, 1)
  await services.update('web', { update: { maxFailureRatio: 0 } })
  t.deepEqual(services.get('web').spec.update, update)
})

test('another number replaces no tasks, and nothing said writes nothing', async t => {
  const { services, writes } = bench()
  await services.create(input())
  t.like((await services.update('web', { replicas: 0 })).service, { version: 2, generation: 1 })
  t.like((await services.update('web', {})).service, { version: 2 })
  t.is(writes.length, 2)
  t.like((await services.update('web', { force: true })).service, { version: 3, generation: 2 })
})

test('another health check replaces the tasks, and rollback brings back the one before', async t => {
  const { services, writes, put } = bench()
  const health = { ...HEALTH_DEFAULTS, command: ['true'], retries: 5 }
  t.deepEqual((await services.create(input({ health }))).service.spec.health, health)
  const changed = await services.update('web', { health: { tcpPort: 80, intervalMs: 1000 } })
  t.like(changed.service, { version: 2, generation: 2 })
  t.deepEqual(changed.service.spec.health, { ...health, command: [], tcpPort: 80, intervalMs: 1000 })
  t.like((await services.update('web', { health: { tcpPort: 80 } })).service, { version: 2 })
  t.is(writes.length, 2, 'the same again changes nothing')
  put(TABLE_ROLLOUT, WEB, completed(2))
  const { service } = await services.update('web', { health: null })
  t.like(service, { generation: 3 })
  t.false('health' in service.spec)
  t.like((await services.rollback('web')).service, { generation: 4, spec: changed.service.spec })
})

test('a start period is changed with a check and without one', async t => {
  const { services } = bench()
  await services.create(input())
  const late = { ...HEALTH_DEFAULTS, startPeriodMs: 60_000 }
  t.deepEqual((await services.update('web', { health: { startPeriodMs: 60_000 } })).service.spec.health, late)
  t.deepEqual((await services.update('web', { health: { tcpPort: 80 } })).service.spec.health, { ...late, tcpPort: 80 })
  await t.throwsAsync(services.update('web', { health: { tcpPort: null } }), { message: /has no health check/ })
})

test('removing a port by its published number names its target port', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(8080, 80)] }))
  await t.throwsAsync(services.update('web', { portsRemove: [{ target: 8080, protocol: 'tcp' }] }),
    { message: /; to remove 8080:80, specify its target port, 80$/ })
})

const refusedChanges: [name: string, change: object, error: Function, line: RegExp][] = [
  ['a network that it is not in', { networksRemove: ['other'] }, ConflictError,
    /service "web" is not attached to network "other"/],
  ['a port that it does not have', { portsRemove: [{ target: 81, protocol: 'tcp' }] },
    ConflictError, /has no published port with target 81\/tcp/],
  ['a port of another one', { portsAdd: [port(5432, 80)] }, ConflictError, /already published by service "db"/],
  ['an interval of no check', { health: { intervalMs: 1000 } }, UsageError, /no health check for these options/],
  ['below zero', { replicas: -3 }, LimitError, /got -3/],
]
for (const [name, change, error, line] of refusedChanges) {
  test(`an update that is refused: ${name}`, async t => {
    const { services, writes } = bench()
    await services.create(input({ name: 'db', ports: [port(5432, 5432)] }))
    await services.create(input())
    await t.throwsAsync(services.update('web', change),
      { instanceOf: error as typeof ConflictError, message: line })
    t.is(writes.length, 2)
  })
}

test('a global service has no number of replicas', async t => {
  const { services } = bench()
  await services.create(input({ mode: 'global' }))
  await t.throwsAsync(services.update('web', { replicas: 2 }), { message: /"web" is global/ })
})

test('unknown names', async t => {
  const { services } = bench()
  for (const ask of [services.update('none', {}), services.rollback('none'),
    services.remove('none')]) {
    await t.throwsAsync(ask, { instanceOf: NotFoundError, message: 'service "none" not found' })
  }
  await services.create(input())
  await t.throwsAsync(services.rollback('web'), { instanceOf: ConflictError,
    message: /"web" does not have a previous spec/ })
})

test('a service that is removed leaves only a tombstone', async t => {
  const { services, records } = bench()
  await services.create(input())
  await services.update('web', { force: true })
  t.true(records.services.get(WEB)!.spreads)
  await services.rollback('web')
  t.deepEqual(await services.remove(WEB.slice(0, 6)), { pending: [] })
  t.deepEqual([...records.services.keys()], [`${WEB}/removed`])
  t.deepEqual(services.list(), [])
  t.is(records.rollouts.size, 0)
})

test('nodes that are down are told as pending', async t => {
  const { services, put, task } = bench()
  putNode(put, 3, false)
  t.deepEqual((await services.create(input({ mode: 'global' }))).pending,
    ['node3 is down: its web task will start when the node returns'])
  task('n3', 'n3', 'a', {}, true)
  task('n1', 'n1', 'b')
  t.deepEqual((await services.remove('web')).pending,
    ['node3 is down: its tasks of web (web.n3) will be reconciled when the node returns'])
})

test('tasks: newest first in each slot, and what is not here is given up', async t => {
  const { services, task, put } = bench()
  await services.create(input({ replicas: 2, networks: [{ network: 'mynet', aliases: [] }],
    ports: [port(8080, 80, { mode: 'host' })] }))
  putNode(put, 3, false)
  put(TABLE_LEASE, SLOT_1, { address: '10.0.1.3' })
  task('1', 'n3', 'old', { createdAt: NOW - 3000 }, true)
  task('1', 'n2', 'mid', { createdAt: NOW - 2000, state: 'failed', error: 'no program',
    exitCode: 127 })
  task('1', 'n1', 'new')
  const tasks = services.tasks('web')
  t.deepEqual(tasks.map(({ id, slot, node, desired, state, isAway }) =>
    [id, slot, node?.name, desired, state, isAway]), [
    ['new', '1', 'node1', 'running', 'running', false],
    ['mid', '1', 'node2', 'shutdown', 'failed', false],
    ['old', '1', 'node3', 'shutdown', 'running', true],
    ['', '2', undefined, 'running', 'pending', false],
  ])
  t.deepEqual(tasks.map(({ ports }) => ports.length), [1, 0, 0, 0])
  t.is(tasks[3]!.error, '')
  t.like(services.get('web'), { running: 1, wanted: 2 })
})

test('a task that its node brought back stands below the one that has its slot now', async t => {
  const { services, task } = bench()
  await services.create(input())
  task('1', 'n3', 'back', { createdAt: NOW - 5000, claimedAt: NOW + 9000, desired: 'shutdown',
    state: 'shutdown' })
  task('1', 'n1', 'here', { createdAt: NOW, claimedAt: NOW })
  t.deepEqual(services.tasks('web').map(({ id, state }) => [id, state]),
    [['here', 'running'], ['back', 'shutdown']])
})

test('a slot without a node says why', async t => {
  const { services, put } = bench()
  await services.create(input({ constraints: ['node.hostname==none'] }))
  t.regex(services.tasks('web')[0]!.error, /constraints/)
  const drained: NodeSpecRow = { availability: 'drain', labels: {} }
  for (const node of ['n1', 'n2', 'n3']) put(TABLE_NODE_SPEC, node, drained)
  await services.update('web', { constraintsRemove: ['node.hostname==none'] })
  t.not(services.tasks('web')[0]!.error, '')
})

test('work that is done is not begun again', async t => {
  const { records, services, task } = bench()
  await services.create(input({ restart: { condition: 'on-failure', delayMs: 0,
    maxAttempts: null } }))
  const template = templateOf(records.services.get(WEB)!)
  task('1', 'n1', 'a', { state: 'complete', exitCode: 0, template })
  t.deepEqual(services.tasks('web').map(({ state }) => state), ['complete'])
  t.like(services.get('web'), { running: 0, completed: 1 })
})

test('a global service is wanted where a node is here and meets the constraints', async t => {
  const { services, put } = bench()
  await services.create(input({ mode: 'global', constraints: ['node.hostname!=node2'] }))
  t.is(services.get('web').wanted, 2)
  putNode(put, 3, false)
  t.is(services.get('web').wanted, 1)
})

test('of a task that is about to stop the open connections are shown', async t => {
  const { services, task } = bench()
  await services.create(input())
  task('1', 'n1', 'a', { state: 'draining', desired: 'shutdown' })
  task('2', 'n2', 'b')
  t.deepEqual(services.tasks('web').map(({ slot, flows }) => [slot, flows]),
    [['1', 3], ['2', null]])
})

test('mounts replace the tasks, by their targets', async t => {
  const { services } = bench()
  const data = { type: 'volume', source: 'data', target: '/data' } as const
  t.deepEqual((await services.create(input({ mounts: [data] }))).service.spec.mounts, [data])
  const other = { ...data, source: 'other', readOnly: true }
  const changed = await services.update('web', { mountsAdd: [other, { type: 'tmpfs', target: '/tmp' }], readOnly: true })
  t.like(changed.service, { generation: 2 })
  t.deepEqual(changed.service.spec.mounts, [other, { type: 'tmpfs', target: '/tmp' }])
  const { service } = await services.update('web', { mountsRemove: ['/data/', '/tmp'], readOnly: false })
  t.like(service, { generation: 3 })
  t.false('mounts' in service.spec || 'readOnly' in service.spec)
  await t.throwsAsync(services.update('web', { mountsRemove: ['/data'] }), { message: /"web" has no mount at \/data/ })
})

test('an update with the same effect is a new version that keeps the tasks and the target of a rollback', async t => {
  const { services } = bench()
  await services.create(input({ env: ['A=0'] }))
  await services.replace('web', input({ env: ['A=1', 'B=2'] }))
  t.deepEqual(services.specsOf('web').previous!.task.env, ['A=0'])
  const describe = () => ({ note: 1 })
  t.like((await services.replace('web', { ...input({ env: ['B=2', 'A=1'] }), describe })).service,
    { version: 3, generation: 2, spec: { submitted: undefined, task: { env: ['B=2', 'A=1'] } } })
  t.is((await services.replace('web', input({ env: ['B=2', 'A=1'] }))).service.version, 3)
  const { current, previous } = services.specsOf('web')
  t.deepEqual([previous, current.submitted], [current, { note: 1 }])
  t.deepEqual((await services.rollback('web')).service.spec.task.env, ['A=0'])
})
