// The round trip of a spec through a Docker client, for services made with tapmesh's API and with Docker's.
import test from 'ava'
import { ServiceIndex } from '../../cluster/services/service-index.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { contentId } from '../../cluster/secrets/content-id.ts'
import { hasSameTasks } from '../../cluster/services/spec/effect.ts'
import type { ServiceInput } from '../../cluster/services/spec/requests.ts'
import type { ServiceSpec } from '../../cluster/services/rows.ts'
import { shownSpec } from '../../cluster/services/shown-spec.ts'
import { planService } from '../../daemon/orchestrator/services/plan.ts'
import { networkIdOf } from '../../daemon/store/records/shapes.ts'
import { mergeService } from './service-merge.ts'
import { checkedInput, parseServiceSpec } from './service-spec.ts'
import { canonicalSpec } from './service-view.ts'

const RUNS = { numRuns: Number(process.env['FUZZ_INPUTS'] ?? 100) }
const DIGEST = `sha256:${'a'.repeat(64)}`
const named = (idOf: (name: string) => string, ...names: string[]) => names.map(name => ({ id: idOf(name), name }))
const FACTS = { services: new ServiceIndex(), reserved: [], networks: named(networkIdOf, 'ingress', 'front', 'back'),
  contents: { secret: named(name => contentId('secret', name), 'key', 'cert'),
    config: named(name => contentId('config', name), 'site') } }

const PROCESSES = [
  { command: ['whoami'] }, { command: ['/bin/sleep', '1', ''] }, { command: ['app'], runtime: 'crun', rootfs: '/srv/root' },
  { image: 'web:1' }, { image: 'docker.io/library/web:1', command: ['-v'], entrypoint: [] },
  { image: 'registry.test:5000/web:1', entrypoint: ['sh', '-c'], noHealthcheck: true }, { image: `web@${DIGEST}` },
]
/** A service has one of the values of each field, or the default. */
const VALUES = {
  labels: [{ a: '', b: 'c' }, { 'com.docker.stack.namespace': 'shop' }],
  replicas: [0, 3], scheduler: ['wrr', 'maglev'], weights: [{ 1: 5 }], nearest: ['node', 'node.labels.zone'],
  env: [['Z=1', 'A=', 'SLOT={{.Task.Slot}}']], workdir: ['/srv'], user: ['1:2'], hostname: ['h'], stopGraceMs: [0, 1500],
  tty: [true], readOnly: [true], init: [true], stopSignal: ['INT'], groups: [['b', 'a']], containerLabels: [{ k: 'v' }],
  capAdd: [['SYS_TIME', 'net_admin']], capDrop: [['ALL']], hosts: [['db:10.0.0.5', 'six:::1']],
  dns: [['10.0.0.2', '10.0.0.1']], dnsSearch: [['.']], sysctls: [{ 'net.core.somaxconn': '9' }],
  dnsOptions: [['rotate', 'ndots:2']],
  health: [{ tcpPort: 80 }, { tcpPort: 80, startPeriodMs: 0, retries: 1 }, { startPeriodMs: 5000 }, { startPeriodMs: 0 },
    { command: ['/bin/sh', '-c', 'true'], intervalMs: 100 }, { command: ['check', 'now'] }],
  resources: [{ limitMemoryOctets: 1 << 30, reserveNanoCpus: 1e8, limitPids: 9 },
    { ulimits: [{ name: 'nproc', soft: 0, hard: -1 }, { name: 'core', soft: 0, hard: 0 }] }],
  secrets: [[{ name: 'key' }, { name: 'cert', target: 'tls/cert', uid: 0, gid: 7, mode: 0 }]], configs: [[{ name: 'site' }]],
  mounts: [[{ type: 'tmpfs', target: '/z', exec: true, mode: 0, sizeOctets: 0 }, { target: '/anonymous', readOnly: false }],
    [{ source: 'data', target: '/data', noCopy: true, labels: { a: 'b' } },
      { target: '/nfs', driverOptions: { type: 'nfs', device: ':/a', o: 'addr=nas' } },
      { type: 'bind', source: '/etc', target: '/host', createSource: true, propagation: 'rslave', readOnly: true }]],
  networks: [[{ network: 'front', aliases: ['www'] }, { network: 'back' }]],
  restart: [{ maxAttempts: 0 }, { condition: 'on-failure', delayMs: 0, maxAttempts: 2 }], restartWindowMs: [1],
  constraints: [['node.role==manager', 'engine.labels.a!=b', 'node.platform.os == linux']],
  maxReplicasPerNode: [2], placementPrefs: [['spread=node.labels.zone', 'spread=node.labels.rack']],
  ports: [[{ target: 80, source: 'preserve' }, { target: 53, published: 53, protocol: 'udp', mode: 'host' }],
    [{ target: 80, published: 80, hostIp: '10.0.0.1' }, { target: 80, published: 80, hostIp: '127.0.0.1' }, { target: 80 }]],
  update: [{ monitorMs: 0, parallelism: 0 }, { order: 'start-first', maxFailureRatio: 1 / 3, delayMs: 0.000005 }],
  logDriver: ['local'], logOptions: [{ 'max-size': '1m', 'max-file': '3' }, { 'max-file': '1' }],
  rollback: [{ failureAction: 'continue' }],
}
const SOCKET = { mounts: [{ type: 'bind', source: '/var/run/docker.sock', target: '/var/run/docker.sock' }] }
/** Fields that depend on each other. */
const GROUPS = [{}, {}, {}, { logDriver: 'none', logOptions: {} },
  { networks: [{ network: 'host' }], sysctls: {}, ports: [{ target: 80, mode: 'host' }] },
  SOCKET, { ...SOCKET, dockerApi: 'full' }]
const requests = fc.tuple(fc.constantFrom<object>(...PROCESSES), fc.record(Object.fromEntries(Object.entries(VALUES)
  .map(([name, values]) => [name, fc.constantFrom<unknown>(...values)])), { requiredKeys: [] }), fc.constantFrom(...GROUPS))
  .map(parts => checkedInput(Object.assign({}, ...parts)))

function plan({ image, ...input }: ServiceInput, before?: ServiceSpec, reference = `docker.io/library/web@${DIGEST}`) {
  return planService('web', { ...input, image: image === undefined ? undefined : { name: image, reference } }, FACTS, before)
}

function submit(before: ServiceSpec, body: unknown): ServiceSpec {
  const submitted = parseServiceSpec(body)
  if (submitted.warnings.length > 0) throw new Error(submitted.warnings.join('\n'))
  const next = plan(mergeService(shownSpec(before), submitted.input, true), before, before.task.image)
  // The daemon keeps the tasks of a template with the same effect.
  return hasSameTasks(next.task, before.task) ? { ...next, task: before.task } : next
}

/** What Go's client makes of a spec that it only passes on. */
function readByClient(spec: ServiceSpec, insertDefaults = false) {
  const body = JSON.parse(JSON.stringify(canonicalSpec(shownSpec(spec), insertDefaults)))
  const container = body.TaskTemplate.ContainerSpec
  container.Image = container.Image.replace('docker.io/library/', '').replace(/^\w+$/, '$&:latest')
  for (const list of [container.Mounts, container.Ulimits, container.Env, container.Secrets]) list?.reverse()
  for (const mount of container.Mounts ?? []) delete mount.TmpfsOptions?.Options
  if (body.UpdateConfig) body.UpdateConfig.MaxFailureRatio = Math.fround(body.UpdateConfig.MaxFailureRatio)
  return body
}

test('a client that changes nothing, a label or the replicas changes nothing else', async t => {
  await fc.assert(fc.property(requests, fc.boolean(), (request, insertDefaults) => {
    const before = plan(request)
    const body = readByClient(before, insertDefaults)
    t.deepEqual(submit(before, body), before)
    const changed = { ...body, Labels: { ...body.Labels, new: 'label' }, Mode: { Replicated: { Replicas: 7 } } }
    t.deepEqual(submit(before, changed), { ...before, labels: { ...before.labels, new: 'label' }, replicas: 7 })
  }), RUNS)
})

test('deploying the same Docker spec again changes nothing', async t => {
  await fc.assert(fc.property(requests.filter(({ image, health }) => image !== undefined && health?.tcpPort == null), request => {
    const body = readByClient(plan({ ...request, ports: request.ports.filter(({ hostIp }) => hostIp === undefined) }))
    for (const port of body.EndpointSpec.Ports ?? []) if (port.PublishedPort >= 30_000) delete port.PublishedPort
    const created = plan(parseServiceSpec(body).input)
    t.deepEqual(submit(created, body), created)
  }), RUNS)
})

test("tapmesh's own fields survive a change of their neighbors", t => {
  const before = plan(checkedInput({ command: ['app'], runtime: 'crun', rootfs: '/srv/root', scheduler: 'lc',
    health: { tcpPort: 80 }, ports: [{ target: 80, published: 8080, hostIp: '127.0.0.1', source: 'preserve' }] }))
  const body = (container: object) => ({ TaskTemplate: { ContainerSpec: { Image: 'app:latest', ...container } },
    EndpointSpec: { Ports: [{ TargetPort: 81, PublishedPort: 81 }, { TargetPort: 80, PublishedPort: 9090 }] } })
  t.like(submit(before, body({ Args: ['-v'], Healthcheck: { Retries: 9 } })), { scheduler: 'lc',
    ports: [{ published: 81, hostIp: undefined, source: 'node' }, { published: 9090, hostIp: '127.0.0.1', source: 'preserve' }],
    task: { command: ['app', '-v'], image: undefined, rootfs: '/srv/root', health: { tcpPort: 80, retries: 9 } } })
  t.like(submit(before, body({ Healthcheck: { Test: ['CMD', 'x'] } })).task.health, { tcpPort: null, command: ['x'] })
  t.is(submit(before, body({ Healthcheck: { Test: ['NONE'] } })).task.health, undefined)
  t.throws(() => submit(before, body({ Command: ['sh'] })), { message: /runs a program of the host/ })
})

test('a restricted port stays restricted when the client changes its number or its target', t => {
  const before = plan(checkedInput({ command: ['app'], ports: [{ target: 80, published: 8080, allow: ['192.0.2.7'] }] }))
  for (const [PublishedPort, TargetPort] of [[8080, 80], [9090, 80], [8080, 81]]) {
    const body = { ...readByClient(before), EndpointSpec: { Ports: [{ PublishedPort, TargetPort }] } }
    t.like(submit(before, body).ports, [{ published: PublishedPort, target: TargetPort, allow: ['192.0.2.7/32'] }])
  }
})

test('a port keeps its Family until a client sets another', t => {
  const before = plan(checkedInput({ command: ['app'], ports: [{ target: 80, published: 8080, family: 'ipv4' }] }))
  const withPort = (fields: object) => submit(before,
    { ...readByClient(before), EndpointSpec: { Ports: [{ PublishedPort: 8080, TargetPort: 80, ...fields }] } }).ports
  t.like(withPort({}), [{ family: 'ipv4' }])
  t.like(withPort({ Family: 'both' }), [{ family: 'both' }])
  t.like(withPort({ Family: 'ipv6' }), [{ family: 'ipv6' }])
  t.throws(() => withPort({ Family: 'ipv5' }), { message: /family/i })
})

test('a field that the client removes returns to its default', async t => {
  await fc.assert(fc.property(requests.filter(({ image, health }) => image === 'web:1' && health?.tcpPort == null
    && health?.startPeriodMs !== 0), request => {
    const { task } = submit(plan(request), { TaskTemplate: { ContainerSpec: { Image: `web:1@${DIGEST}` } } })
    t.deepEqual({ ...task, force: 0, restart: null, identity: null }, { ...plan(checkedInput({ image: 'web:1' })).task, restart: null, identity: null })
  }), { ...RUNS, numRuns: 30 })
})
