// Who is found where: which tasks count, in which order, and what a network knows of a service.
import test from 'ava'
import { TestNode } from '../dataplane/node.test-kit.ts'

const NETWORKS = [{ id: 'net', aliases: ['www'] }]

/** The service "web" in the network "net". */
function cluster(task = {}, more = {}): TestNode {
  const node = new TestNode().join()
  node.network('net', 4097)
  node.network('other', 4098)
  node.service('web', { networks: NETWORKS, ...task }, more)
  node.put('lease', 'net/vip/web', { address: '10.0.1.2' })
  return node
}

function addTask(node: TestNode, slot: string, state: string, container: string | null = slot.repeat(64)): TestNode {
  node.task(`n1/task${slot}`, 'web', slot, state, container)
  node.endpoint(`n1/${slot}`, 'net', `10.0.1.${slot}`, { task: `web.${slot}.task${slot}`, taskId: slot.repeat(64) })
  return node
}

const servicesOf = (node: TestNode) => node.publisher.directory.update().services
const tasksOf = (node: TestNode) => [...node.publisher.directory.update().tasks.values()]

test('a service has its VIP, its aliases, and its tasks by slot', t => {
  const services = servicesOf(addTask(addTask(cluster(), '4', 'running'), '3', 'draining'))
  t.deepEqual([...services.keys()], ['net/web'])
  const web = services.get('net/web')!
  t.like(web, { name: 'web', vip: '10.0.1.2', aliases: ['www'] })
  t.deepEqual(web.tasks.map(one => [one.name, one.address, one.isTaking]),
    [['web.3.task3', '10.0.1.3', false], ['web.4.task4', '10.0.1.4', true]])
  t.is(web.tasks[0]!.shortId, '333333333333')
})

for (const state of ['assigned', 'starting', 'failed', 'shutdown'] as const) {
  test(`a task that is ${state} is not found`, t => {
    const node = addTask(cluster(), '3', state)
    t.deepEqual([tasksOf(node), servicesOf(node).get('net/web')!.tasks], [[], []])
  })
}

test('a service reserves the host names of its slots before any task runs', t => {
  const node = cluster({ hostname: '{{.Service.Name}}-{{.Task.Slot}}' }, { replicas: 2 })
  const { reserved } = node.names.askerOf({ endpoints: [{ network: 'net' }] }).networks[0].index
  t.deepEqual(['web-2', 'web-3'].map(name => reserved.ownerOf('net', name)), ['a task of service web', null])
})

test('no node speaks for the task of another', t => {
  const node = addTask(cluster(), '3', 'running')
  node.endpoint('n2/1', 'net', '10.0.1.9', { taskId: '3'.repeat(64) })
  t.deepEqual(tasksOf(node).map(({ address }) => address), ['10.0.1.3'])
})

test('a task of run is found by its own name, and a service without VIP has none', t => {
  const node = cluster({}, { endpointMode: 'dnsrr' })
  node.endpoint('n1/7', 'net', '10.0.1.7', { task: 'db' })
  t.like(tasksOf(node), [{ name: 'db', address: '10.0.1.7', isTaking: true }])
  t.is(servicesOf(node).get('net/web')!.vip, null)
})

test('a change of one service leaves the entries of the others alone', t => {
  const node = addTask(cluster(), '3', 'running')
  node.service('shop', { networks: NETWORKS })
  const shop = servicesOf(node).get('net/shop')
  node.service('web', { networks: NETWORKS }, { name: 'site' })
  t.is(tasksOf(node)[0]!.name, 'site.3.task3')
  t.is(servicesOf(node).get('net/shop'), shop)
})

const withStarting = (node: TestNode) => addTask(addTask(node, '4', 'starting', null), '5', 'starting', null)

test('the tasks of a service find its starting tasks, and no other task does', t => {
  const starting = ['10.0.1.4', '10.0.1.5']
  const node = withStarting(cluster())
  for (const [name, ofOthers] of Object.entries({ 'tasks.web': [], web: ['10.0.1.2'], www: ['10.0.1.2'] })) {
    t.deepEqual(['web', 'other', undefined].map(own => node.resolve('net', name, own)), [starting, ofOthers, ofOthers])
  }
  addTask(node, '3', 'running')
  t.deepEqual(node.resolve('net', 'tasks.web', 'web'), ['10.0.1.3', ...starting])
  t.deepEqual(node.resolve('net', 'web', 'web'), ['10.0.1.2'], 'the VIP, once it leads to a task')
  node.service('web', { networks: NETWORKS }, { endpointMode: 'dnsrr' })
  t.deepEqual(node.resolve('net', 'web', 'web'), ['10.0.1.3', ...starting])
})

test('members with a host name per slot still learn from tasks.NAME whether any of them is healthy', t => {
  t.deepEqual(withStarting(cluster({ hostname: 'db-{{.Task.Slot}}' })).resolve('net', 'tasks.web', 'web'), [])
})

/** Its process runs without a health check, and does not listen yet. */
function addSlowTask(node: TestNode, slot: string): TestNode {
  addTask(node, slot, 'starting', null)
  node.put('task', `n1/task${slot}`, { service: 'web', slot, generation: 1, desired: 'running', state: 'starting',
    error: '', exitCode: null, container: null, createdAt: 1, stateAt: 1, awaitsPorts: true })
  return node
}

test('the name is the VIP before the first task, and throughout the update of a single replica', t => {
  const node = cluster()
  t.deepEqual(node.resolve('net', 'web'), ['10.0.1.2'])
  for (const [slot, state] of [['3', 'running'], ['3', 'draining'], ['3', 'shutdown'], ['4', 'starting']]) {
    t.deepEqual(addTask(node, slot, state).resolve('net', 'web'), ['10.0.1.2'], state)
  }
  t.deepEqual(cluster({}, { mode: 'global', replicas: null }).resolve('net', 'web'), ['10.0.1.2'])
})

test('a service that is scaled to 0 and a job without tasks have no address', t => {
  t.deepEqual(addTask(cluster({}, { replicas: 0 }), '3', 'draining').resolve('net', 'web'), [])
  const job = cluster({ job: { startedAt: 1 }, identity: { id: 'j'.repeat(16), level: 4 } })
  t.deepEqual(addSlowTask(job, '3').resolve('net', 'web'), ['10.0.1.2'])
  t.deepEqual(addTask(job, '3', 'complete').resolve('net', 'web'), [])
})

test('as in Swarm, tasks.NAME lists a task without a health check before it listens', t => {
  for (const hostname of [undefined, 'db-{{.Task.Slot}}']) {
    const node = addSlowTask(addTask(cluster({ hostname }), '3', 'running'), '4')
    for (const own of ['web', 'other']) t.deepEqual(node.resolve('net', 'tasks.web', own), ['10.0.1.3', '10.0.1.4'])
    t.deepEqual(servicesOf(node).get('net/web')!.tasks.map(one => one.address), ['10.0.1.3'], 'it is no backend')
  }
})

test('with dnsrr, the name has the tasks that do not listen yet only while no task is ready', t => {
  const node = addSlowTask(cluster({}, { endpointMode: 'dnsrr' }), '4')
  t.deepEqual(node.resolve('net', 'web'), ['10.0.1.4'])
  t.deepEqual(addTask(node, '3', 'running').resolve('net', 'web'), ['10.0.1.3'])
})

test('of the services that share an alias, those with a ready task come first', t => {
  const node = cluster()
  node.service('next', { networks: NETWORKS })
  node.put('lease', 'net/vip/next', { address: '10.0.1.9' })
  t.deepEqual(node.resolve('net', 'www'), ['10.0.1.9', '10.0.1.2'])
  t.deepEqual(addTask(node, '3', 'running').resolve('net', 'www'), ['10.0.1.2'])
})

test('a removed service keeps its names and backends, but yields aliases and ports to other services', t => {
  const port = (published: number) => ({ protocol: 'tcp', mode: 'ingress', published, target: 80, source: 'node' })
  const networks = [...NETWORKS, { id: 'ingress', aliases: [] }]
  const node = addTask(cluster(), '3', 'draining')
  node.network('ingress', 4096)
  node.endpoint('n1/9', 'ingress', '10.0.0.3', { taskId: '3'.repeat(64) })
  node.service('web', { networks }, { ports: [port(80), port(81)] }, { isRemoved: true })
  t.deepEqual(node.resolve('net', 'www'), ['10.0.1.2'])
  node.service('next', { networks }, { ports: [port(81)] })
  t.deepEqual(['web', 'tasks.web', 'www'].map(name => node.resolve('net', name)), [['10.0.1.2'], ['10.0.1.3'], []])
  t.like(servicesOf(node).get('ingress/web'), { ports: [port(80)], tasks: [{ address: '10.0.0.3', isTaking: false }] })
  addTask(node, '3', 'shutdown')
  t.is(node.resolve('net', 'web'), undefined)
})

test('services that share a port in host mode affect each other only through a port of the routing mesh', t => {
  const node = cluster()
  node.network('ingress', 4096)
  const publish = (name: string, mode: string) => node.service(name, { networks: [{ id: 'ingress', aliases: [] }] },
    { ports: [{ protocol: 'tcp', mode, published: 80, target: 80, source: 'node' }] })
  const portCounts = () => ['a', 'b', 'c'].map(name => servicesOf(node).get(`ingress/${name}`)!.ports.length)
  publish('a', 'host')
  publish('b', 'host')
  const before = servicesOf(node).get('ingress/b')
  publish('c', 'host')
  t.is(servicesOf(node).get('ingress/b'), before)
  publish('a', 'ingress')
  t.deepEqual(portCounts(), [1, 0, 0])
  publish('a', 'host')
  t.deepEqual(portCounts(), [1, 1, 1])
})
