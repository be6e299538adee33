// Every kind of operation of both APIs. Each one removes what it creates, and uses new names in every repetition.
import { setTimeout as delay } from 'node:timers/promises'
import { TAR_END, tarMember } from '../../base/tar.ts'
import type { Step } from './lab.test-kit.ts'
import { aborted, gets, type Operation, post } from './steps.test-kit.ts'

const TASK = { image: 'app', networks: [{ network: 'app' }] }
const CONTAINER = { Image: 'app', HostConfig: { NetworkMode: 'app' } }
const SERVICE = { Name: 's@', Mode: { Replicated: { Replicas: 0 } }, TaskTemplate: { ContainerSpec: { Image: 'app' } } }
const POLICY = { name: 'p@', targets: [{ service: 'web' }], ingress: [{ peers: [{ service: 's@' }], ports: [] }] }
const POD = { uid: '@', workload: 'w@', labels: { a: '@' }, ports: [], addresses: [] }
const ARCHIVE = Buffer.concat([
  tarMember({ path: 'a', mode: 0o644, uid: process.getuid!(), gid: process.getgid!(), content: Buffer.alloc(2048) }),
  TAR_END,
])
/** See the fake podman. */
const SAVED_IMAGE = Buffer.from('localhost/loaded:1')
const NODE3 = { node: 'node3' } as const
const VERSION = 'version=<Version.Index>'

const pause = (ms: number): Step => () => delay(ms)
const running = (name: string, count = 1): Step => (lab, n) =>
  lab.until(() => lab.processesOf(name.replace('@', String(n))).length === count)
const exit = (name: string, code: number): Step => (lab, n) =>
  lab.processesOf(name.replace('@', String(n)))[0]!.exit(code)
const members = (count: number): Step => lab => lab.until(() => lab.manager.cluster.nodes().length === count)
const join = (
  node: 'node2' | 'node3',
): Step[] => ['GET /v1/cluster/tokens/worker',
  post('/v1/cluster/join', { token: '<token>', seeds: ['<node1>'] }, { node })]
const startNode3: Step = lab => lab.start('node3')
const node3IsOut: Step = lab => lab.until(() => lab.nodes.get('node3')!.cluster.view() === null)

/** A manager and a worker, with the service "web" on both and the task "db" on the manager. */
export const SET_UP: readonly Step[] = [
  lab => lab.start('node1'), lab => lab.start('node2'), post('/v1/cluster/init'), ...join('node2'),
  post('/v1/networks', { name: 'app', subnet: '10.9.0.0/16' }),
  post('/v1/tasks', { ...TASK, name: 'db' }),
  post('/v1/services', { ...TASK, name: 'web', mode: 'global' }), running('web', 2), pause(5000),
  lab => ['db', 'web'].flatMap(name => lab.processesOf(name)).forEach(one => one.write('ready\n')),
]

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  'queries': {
    steps: gets('/v1', `status stats metrics faults networks networks/app networks/app/services vteps host/plan
    fdb fdb/entries fdb/vteps tasks tasks/db tasks/db/exec tasks/db/logs cluster cluster/feature-level cluster/volumes
    cluster/tables cluster/tables/network nodes nodes/node2 nodes/node2/tasks services services/web services/web/tasks
    floating-addresses policies secrets configs lb/services lb/rules lb/flows dns/names dns/why?name=web volumes images
    images/pulls images/history?name=app disk`),
  },
  'Docker queries': { steps: ['HEAD /_ping', ...gets('', `_ping version info plugins nodes networks networks/app secrets
    configs swarm/unlockkey services tasks containers/json containers/db/json containers/db/top images/json
    images/app/json images/app/history volumes system/df`)] },
  'refused requests': { objects: 2, steps: [
    ...['/v1/tasks/t@', '/v1/none@', '/plugins/p@/json'].map(path => ({ line: `GET ${path}`, status: 404 })),
    post('/v1/services', { 'field@': 1 }, { status: 400 }),
    post('/v1/tasks', { ...TASK, name: 'db' }, { status: 409 }),
    post('/swarm/unlock', {}, { status: 409 }),
    ...['/build', '/session', '/commit', '/images/i@/push', '/plugins/pull'].map(path =>
      post(path, {}, { status: 501 })
    ),
    { line: 'GET /plugins/privileges', status: 501 },
    ...['/v1/tasks', '/containers/create', '/build'].map(path => post(path, TASK, { abort: 'upload' })),
  ] },
  'queries to other nodes': { atOnce: 4, steps: [
    ...gets('/v1', 'traffic?node=all connections flows peers?look=true ping?to=web&count=1 nodes/node2/ping?count=1'),
    ...gets('/v1', 'ping?to=web nodes/node2/ping').map(line => aborted(line, { abort: 'wait' })),
  ] },
  'doctor and report': { steps: [
    'GET /v1/doctor', 'GET /v1/report', ...gets('/v1', 'doctor report').map(line => aborted(line, { abort: 'wait' })),
  ] },
  'trace and capture': { steps: [
    post('/v1/trace/what-if', { packet: 'icmp db > 10.9.9.9' }),
    post('/v1/trace', { from: 'db' }, { abort: 'response' }),
    post('/v1/packets', { nodes: 'all' }, { abort: 'response' }), pause(500),
  ] },
  'aborted task streams': { objects: 2, steps: [
    aborted('GET /v1/tasks/db/logs?follow=true'), aborted('GET /v1/tasks/db/wait', { abort: 'wait' }),
    aborted('GET /containers/db/logs?follow=1&stdout=1'), aborted('POST /containers/db/wait'),
    aborted('GET /containers/db/stats'), aborted('POST /containers/db/attach?stream=1&stdout=1', { upgrade: 'tcp' }),
  ] },
  'aborted cluster streams': { steps: [
    aborted('GET /v1/cluster/watch'), aborted('GET /events'), aborted('GET /v1/services/web/logs?follow=true'),
    aborted('GET /services/web/logs?follow=1&stdout=1'),
    'GET /v1/services/web/tasks', 'GET /tasks/<0.id>', aborted('GET /tasks/<ID>/logs?follow=1&stdout=1'),
  ] },
  'attach and output': {
    objects: 2,
    setUp: [post('/v1/tasks', { name: 'shell', networks: TASK.networks, command: ['app', 'chatty'], stdin: 'open' })],
    steps: [
      lab => lab.print('output\n'), aborted('POST /v1/tasks/shell/attach', { upgrade: 'tapmesh-attach' }),
      aborted('POST /containers/shell/attach?stream=1&stdout=1', { upgrade: 'tcp' }),
      'POST /containers/shell/resize?w=80&h=24',
    ],
  },
  'exec': { objects: 28, steps: [
    post('/containers/db/exec', { Cmd: ['app', 'brief'], AttachStdout: true }),
    post('/exec/<Id>/start', {}, { upgrade: 'tcp' }), 'GET /exec/<Id>/json',
    post('/containers/db/exec', { Cmd: ['app', 'brief'], AttachStdout: true }),
    post('/exec/<Id>/resize?w=80&h=24', {}, { status: 400 }), // the fake kernel has no terminals
    post('/exec/<Id>/start', {}, { upgrade: 'tcp', abort: 'response' }),
  ] },
  'copy': { objects: 8, steps: [
    'HEAD /containers/db/archive?path=/a', aborted('GET /containers/db/archive?path=/a'),
    aborted('GET /containers/db/export'),
    aborted('PUT /containers/db/archive?path=/', { body: ARCHIVE, abort: 'upload' }),
    { line: 'PUT /containers/db/archive?path=/', body: ARCHIVE }, 'GET /containers/db/archive?path=/a',
  ] },
  'run --rm': { objects: 14,
    steps: [post('/v1/tasks', { ...TASK, name: 't@', remove: true }), exit('t@', 0), pause(500)] },
  'tasks': { objects: 10, setUp: [post('/v1/networks', { name: 'other', subnet: '10.8.0.0/16' })], steps: [
    post('/v1/tasks', { ...TASK, name: 't@', mounts: [{ target: '/data' }], health: { command: ['app'] } }),
    post('/v1/networks/other/connect', { task: 't@' }), post('/v1/networks/other/disconnect', { task: 't@' }),
    post('/v1/tasks/t@/kill', { signal: 'HUP' }), post('/v1/tasks/t@/stop'), 'GET /v1/tasks/t@/wait',
    'DELETE /v1/tasks/t@?volumes=true',
  ] },
  'containers': { objects: 12, steps: [
    post('/containers/create?name=c@', CONTAINER),
    post('/networks/app/disconnect', { Container: 'c@' }), post('/networks/app/connect', { Container: 'c@' }),
    ...['start', 'pause', 'unpause', 'update', 'restart', 'kill?signal=HUP', 'stop', 'wait', 'rename?name=d@']
      .map(verb => post(`/containers/c@/${verb}`)),
    'DELETE /containers/d@',
  ] },
  'crash loop': { objects: 10, setUp: [post('/v1/services', { ...TASK, name: 'loop', restart: { delayMs: 100 } })],
    steps: [running('loop'), exit('loop', 1)] },
  // Runs differ by some hundred objects, so this has a margin of 6 for each repetition.
  'rolling updates': { objects: 28, setUp: [post('/v1/services', { ...TASK, name: 'api', update: { monitorMs: 0 } })],
    steps: [
      running('api'), post('/v1/services/api/update', { envAdd: ['V=@'] }), pause(2000),
    ] },
  'jobs': { objects: 62, rows: 2, atOnce: 10, steps: [
    post('/v1/services', { ...TASK, name: 'j@', mode: 'replicated-job' }), running('j@'), exit('j@', 0), pause(500),
    'DELETE /v1/services/j@',
  ] },
  'preview environments': { objects: 75, rows: 2, atOnce: 10, steps: [
    post('/v1/networks', { name: 'n@', encrypted: true }), post('/v1/secrets', { name: 's@', data: 'YQ==' }),
    post('/v1/services', { name: 's@', image: 'app', networks: [{ network: 'n@' }], secrets: [{ name: 's@' }],
      ports: [{ target: 80 }] }),
    running('s@'), 'DELETE /v1/services/s@', running('s@', 0), pause(3000), 'GET /v1/secrets/s@',
    'DELETE /v1/secrets/s@',
    'DELETE /v1/networks/n@',
  ] },
  'service definitions': { objects: 58, rows: 4, steps: [
    post('/v1/services/check', { services: [{ ...TASK, name: 's@' }] }),
    post('/v1/service-batches', { services: [{ ...TASK, name: 's@', replicas: 0 }] }),
    post('/v1/services/s@/rebalance'),
    post('/v1/services/s@/replace', { ...TASK, replicas: 0, env: ['V=@'] }), post('/v1/services/s@/rollback'),
    'DELETE /v1/services/s@',
    post('/services/create', SERVICE), 'GET /services/s@',
    post(`/services/s@/update?${VERSION}`, { ...SERVICE, Labels: { a: '@' } }), 'DELETE /services/s@',
  ] },
  'networks': { objects: 5, steps: [
    post('/networks/create', { Name: 'n@', Driver: 'overlay' }), post('/v1/networks/n@/expose'),
    'POST /v1/networks/n@/hide',
    post('/v1/vteps', { address: '192.0.2.1', network: 'n@' }), 'DELETE /v1/vteps/192.0.2.1?network=n@',
    'DELETE /networks/n@',
    post('/v1/faults', { delayMs: 1 }), 'DELETE /v1/faults/<id>', 'DELETE /v1/faults',
  ] },
  'secrets and configs': { objects: 23, steps: [
    post('/v1/configs', { name: 'c@', data: 'YQ==' }), 'GET /v1/configs/c@', 'DELETE /v1/configs/c@',
    ...['/secrets', '/configs'].flatMap(path => [
      post(`${path}/create`, { Name: 'd@', Data: 'YQ==' }), `GET ${path}/d@`,
      post(`${path}/d@/update?${VERSION}`, { Name: 'd@', Labels: { a: '@' } }), `DELETE ${path}/d@`,
    ]),
    post('/v1/registries/login', { registry: 'r@.test', username: 'a', password: 'b' }),
    post('/v1/registries/share', { image: 'r@.test/app' }), post('/v1/registries/logout', { registry: 'r@.test' }),
    post('/auth', { serveraddress: 'r@.test', username: 'a', password: 'b' }),
  ] },
  'policies': { objects: 32, steps: [
    post('/v1/policies', POLICY), 'GET /v1/policies/p@', post('/v1/policies/p@/replace', { ...POLICY, audit: true }),
    'DELETE /v1/policies/p@',
    post('/v1/kubernetes', { sequence: 0, changes: [{ kind: 'pod', key: 'a/p@', value: POD }] }),
  ] },
  'floating addresses': { steps: [
    post('/v1/floating-addresses', { address: '192.0.3.1' }), 'GET /v1/floating-addresses/192.0.3.1',
    post('/v1/floating-addresses/192.0.3.1/update', { constraintsAdd: ['node.id!=@'] }),
    'DELETE /v1/floating-addresses/192.0.3.1',
  ] },
  'volumes': { objects: 12, steps: [
    post('/v1/volumes', { name: 'v@' }), post('/v1/volumes/v@/import', ARCHIVE), 'GET /v1/volumes/v@',
    aborted('GET /v1/volumes/v@/export'), post('/v1/volumes/x@/import', ARCHIVE, { abort: 'upload' }),
    post('/volumes/create', { Name: 'w@' }), 'GET /volumes/w@', 'DELETE /volumes/w@', 'DELETE /v1/volumes/v@',
  ] },
  'images': { objects: 18, steps: [
    post('/v1/images/pull', { name: 'a:@' }), post('/v1/images/tag', { name: 'a:@', tag: 'b:@' }),
    'POST /images/a:@/tag?repo=c&tag=@', post('/v1/images/remove', { name: 'b:@' }), 'DELETE /images/c:@',
    `GET /distribution/registry.test/d@%40sha256:${'0'.repeat(64)}/json`,
    aborted('POST /images/create?fromImage=e&tag=@'),
    post('/v1/images/load', { path: '/nonexistent/f@.tar' }), post('/v1/images/prune', { all: true }),
  ] },
  'archives': { objects: 18, steps: [
    ...gets('', 'v1/cluster/backup v1/images/save?names=app images/get?names=app images/app/get').map(line =>
      aborted(line)
    ),
    ...['/v1/images/import', '/images/load'].flatMap(
      path => [post(path, SAVED_IMAGE), post(path, SAVED_IMAGE, { abort: 'upload' })],
    ),
    'POST /images/prune',
  ] },
  'prune': { objects: 6, steps: [
    ...['v1/networks', 'v1/volumes', 'v1/disk', 'networks', 'containers', 'volumes', 'build'].map(kind =>
      post(`/${kind}/prune`)
    ),
    post('/v1/doctor/clean'),
  ] },
  'cluster settings': { objects: 2, steps: [
    post('/v1/cluster/update', { onPartition: 'majority' }), post('/v1/cluster/feature-level', { max: null }),
    post('/v1/cluster/tokens/worker/rotate'), 'GET /swarm', post(`/swarm/update?${VERSION}`), 'GET /nodes/node2',
    post(`/nodes/node2/update?${VERSION}`, { Role: 'worker', Availability: 'active', Labels: { 'a@': '' } }),
    post('/v1/cluster/keys/rotate'), pause(2000),
  ] },
  'role changes': { objects: 18, steps: ['manager', 'worker'].map(role => post('/v1/nodes/node2/update', { role })) },
  'new clusters': { objects: 10, setUp: [startNode3], steps: [
    post('/v1/cluster/init', {}, NODE3), post('/v1/cluster/leave', { force: true }, NODE3),
    post('/swarm/init', {}, NODE3), post('/swarm/leave?force=1', {}, NODE3),
  ] },
  'nodes that leave': { objects: 104, rows: 4, setUp: ['DELETE /v1/services/web', startNode3], steps: [
    ...join('node3'), members(3), post('/v1/nodes/node3/update', { labelsAdd: { a: '@' } }),
    post('/v1/cluster/leave', {}, NODE3), members(2),
  ] },
  'removed nodes': { objects: 80, rows: 4, setUp: ['DELETE /v1/services/web', startNode3], steps: [
    'GET /swarm', post('/swarm/join', { JoinToken: '<JoinTokens.Worker>', RemoteAddrs: ['<node1>'] }, NODE3),
    members(3),
    'DELETE /nodes/node3?force=1', 'DELETE /v1/nodes/node3?force=true', node3IsOut, pause(2000),
  ] },
}
