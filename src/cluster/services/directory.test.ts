// Who is found where: which tasks count, in which order, and what a network knows of a service.
import test from 'ava'
import { lookUp, namesOf } from '../dns/names.ts'
import { directoryOf } from './directory.ts'
import type { EndpointFact, ServiceFact, TaskFact } from './facts.ts'
import { serviceSpec } from './rows.ts'

const POLICY = { parallelism: 1, delayMs: 0, order: 'stop-first', failureAction: 'pause',
  monitorMs: 5000 }
const SPEC = serviceSpec.parse({
  name: 'web', labels: {}, mode: 'replicated', replicas: 2, endpointMode: 'vip', ports: [],
  update: POLICY, rollback: POLICY,
  task: {
    command: ['whoami'], env: [], workdir: null, user: null, hostname: null, rootfs: null,
    networks: [{ id: 'net', aliases: ['www'] }], stopGraceMs: 10_000, constraints: [], force: 0,
    restart: { condition: 'any', delayMs: 5000, maxAttempts: null },
  },
})
const WEB: ServiceFact = { id: 'svc', spec: SPEC, version: 1, generation: 1,
  vips: new Map([['net', '10.0.1.2']]) }
const NETWORKS = [{ id: 'net', name: 'mynet' }, { id: 'other', name: 'other' }]

function task(slot: string, state: TaskFact['state'], node = 'n1'): TaskFact {
  return {
    id: `task${slot}`, node, isHidden: false, service: 'svc', slot, generation: 1,
    desired: 'running', state, error: '', exitCode: null, container: `${slot}`.repeat(64),
    createdAt: 1, claimedAt: 1, stateAt: 1, term: 0, attempt: 0, template: '', side: 0,
  }
}

function endpoint(slot: string, node = 'n1'): EndpointFact {
  return { node, network: 'net', address: `10.0.1.${slot}`, mac: '02:42:0a:00:01:08',
    task: `web.${slot}`, taskId: slot.repeat(64) }
}

test('a service has its VIP, its aliases, and its tasks by slot', t => {
  const [net, other] = directoryOf({ networks: NETWORKS, services: [WEB],
    tasks: [task('3', 'running'), task('2', 'draining')],
    endpoints: [endpoint('3'), endpoint('2')] })
  t.deepEqual(other!.services, [])
  const [web] = net!.services
  t.like(web, { name: 'web', vip: '10.0.1.2', aliases: ['www'] })
  t.deepEqual(web!.tasks.map(one => [one.name, one.address, one.isTaking]),
    [['web.2.task2', '10.0.1.2', false], ['web.3.task3', '10.0.1.3', true]])
  t.is(web!.tasks[0]!.shortId, '222222222222')
})

for (const state of ['assigned', 'starting', 'failed', 'shutdown'] as const) {
  test(`a task that is ${state} is not found`, t => {
    const [net] = directoryOf({ networks: NETWORKS, services: [WEB], tasks: [task('2', state)],
      endpoints: [endpoint('2')] })
    t.deepEqual(net!.tasks, [])
    t.deepEqual(net!.services[0]!.tasks, [])
  })
}

test('no node speaks for the task of another', t => {
  const [net] = directoryOf({ networks: NETWORKS, services: [WEB], tasks: [task('2', 'running')],
    endpoints: [endpoint('2', 'n2')] })
  t.deepEqual(net!.services[0]!.tasks, [])
})

test('a task of run is found by its own name, and a service without VIP has none', t => {
  const dnsrr = { ...WEB, spec: { ...SPEC, endpointMode: 'dnsrr' as const } }
  const [net] = directoryOf({ networks: NETWORKS, services: [dnsrr], tasks: [],
    endpoints: [{ ...endpoint('7'), task: 'db' }] })
  t.like(net!.tasks[0], { name: 'db', address: '10.0.1.7', isTaking: true })
  t.is(net!.services[0]!.vip, null)
})

test('of one endpoint the task stays the same object until its row or the name of its service changes', t => {
  const endpoints = [endpoint('2')]
  const found = (row: TaskFact, service = WEB) =>
    directoryOf({ networks: NETWORKS, services: [service], tasks: [row], endpoints })[0]!.tasks[0]
  const running = task('2', 'running')
  t.is(found(running), found(running))
  t.is(found(running, { ...WEB, spec: { ...SPEC, name: 'shop' } })?.name, 'shop.2.task2')
  t.is(found(task('2', 'draining'))?.isTaking, false)
  t.is(found(task('2', 'failed')), undefined)
})

/** What `name` resolves to for a task of service `own`. */
function resolve(facts: Omit<Parameters<typeof directoryOf>[0], 'networks'>, name: string, own?: string) {
  return lookUp(namesOf(directoryOf({ networks: NETWORKS, ...facts })[0]!, '10.0.1.0/24'), name, own)?.addresses
}

function withStarting(spec: Partial<ServiceFact['spec']>, ...running: string[]) {
  const starting = ['4', '5']
  return { services: [{ ...WEB, spec: { ...SPEC, ...spec } }],
    tasks: [...running.map(slot => task(slot, 'running')),
      ...starting.map(slot => ({ ...task(slot, 'starting'), container: null }))],
    endpoints: [...running, ...starting].map(slot => ({ ...endpoint(slot), task: `web.${slot}.task${slot}` })) }
}

test('the tasks of a service find its starting tasks, and no other task does', t => {
  const starting = ['10.0.1.4', '10.0.1.5']
  for (const name of ['tasks.web', 'web', 'www']) {
    t.deepEqual(resolve(withStarting({}), name, 'svc'), starting, name)
    t.deepEqual(resolve(withStarting({}), name, 'other'), [], name)
    t.deepEqual(resolve(withStarting({}), name), [], name)
  }
  t.deepEqual(resolve(withStarting({}, '3'), 'tasks.web', 'svc'), ['10.0.1.3', ...starting])
  t.deepEqual(resolve(withStarting({}, '3'), 'web', 'svc'), ['10.0.1.2'], 'the VIP, once it leads to a task')
  t.deepEqual(resolve(withStarting({ endpointMode: 'dnsrr' }, '3'), 'web', 'svc'), ['10.0.1.3', ...starting])
})

test('members with a host name per slot still learn from tasks.NAME whether any of them is healthy', t => {
  t.deepEqual(resolve(withStarting({ task: { ...SPEC.task, hostname: 'db-{{.Task.Slot}}' } }), 'tasks.web', 'svc'), [])
})

test('a removed service keeps its names and backends, but yields aliases and ports to other services', t => {
  const port = (published: number) =>
    ({ protocol: 'tcp', mode: 'ingress', published, target: 80, source: 'node' }) as const
  const networks = [{ id: 'net', aliases: ['www'] }, { id: 'in', aliases: [] }]
  const spec = { ...SPEC, ports: [port(80), port(81)], task: { ...SPEC.task, networks } }
  const next = { ...WEB, id: 'next', spec: { ...spec, name: 'next', ports: [port(81)] } }
  const facts = { services: [next], removed: [{ ...WEB, spec }], tasks: [task('3', 'draining')],
    endpoints: [endpoint('3'), { ...endpoint('3'), network: 'in' }] }
  t.deepEqual(resolve(facts, 'web'), ['10.0.1.2'])
  t.deepEqual(resolve(facts, 'tasks.web'), ['10.0.1.3'])
  t.deepEqual(resolve(facts, 'www'), [])
  const [ingress] = directoryOf({ ...facts, networks: [{ id: 'in', name: 'ingress' }] })
  t.like(ingress!.services[1], { ports: [port(80)], tasks: [{ address: '10.0.1.3', isTaking: false }] })
})
