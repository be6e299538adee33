// The reachability matrix of six services on three nodes: TCP, UDP and ICMP in both families, directly, by VIP and by
// published port. Forbidden probes are sent four times a second all the time, and both ends log what gets through.
import type { Test } from 'tap'
import { cut } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilConverged, untilRunning, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { CLIENT, PROBE, Probes, publishedPort, type Task } from './matrix-probes.ts'
import { ALL_DENIED, APP, BACK, NO_POLICY, type PolicySet, policySets, SERVICES, THREE_TIERS } from './matrix-sets.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true, needs: { tools: ['python3', 'nft'] } })
const manager = () => lab.client('node1')
const replicas = new Map(Object.entries(SERVICES).map(([name, service]) => [name, service.replicas ?? 1]))
const withoutPrefix = (cidr: string): string => cidr.split('/')[0]!
let probes: Probes
let tasks: Task[]

/** @param isWhole false: some node cannot be asked */
async function findTasks(isWhole = true): Promise<void> {
  const found = await Promise.all([...replicas].map(([name, count]) =>
    isWhole ? untilConverged(lab, name, count) : untilRunning(lab, 'node1', name, count)))
  tasks = found.flat().map(({ addresses, id, name, node }) => ({ name: `${name}.${id}`, node: node!.name,
    address: withoutPrefix(addresses.find(({ network }) => network === APP.name)!.address) }))
  probes.setTasks(tasks)
}

const taskOf = (service: string): Task => tasks.find(({ name }) => name.startsWith(`${service}.`))!
const untilHeld = () => until('api uses its connection to db', () => probes.holders().includes('api'))

async function scale(name: string, count: number): Promise<void> {
  replicas.set(name, count)
  await manager().updateService(name, { replicas: count })
}

async function apply({ policies }: PolicySet): Promise<void> {
  await probes.pause()
  await Promise.all((await manager().policies()).map(({ id }) => manager().removePolicy(id)))
  await Promise.all(policies.map(policy => manager().createPolicy(policy)))
}

async function check(t: Test, set: PolicySet, what: string, nodes?: readonly string[]): Promise<void> {
  t.same({ missing: await probes.missing(set, nodes), forbidden: probes.forbidden(set) }, { missing: [], forbidden: [] },
    what)
}

lab.test('the matrix is the expected one without a policy and for ten policy sets', async t => {
  probes = new Probes(lab)
  const { id: app } = await manager().createNetwork({ ...APP, ipv6: true })
  await manager().createNetwork(BACK)
  for (const [name, service] of Object.entries(SERVICES)) {
    const published = publishedPort(name)
    await manager().createService({ ...service, name, networks: [{ network: APP.name }, ...service.networks ?? []],
      command: ['sh', '-c', 'exec "$@" "$TASK"', 'sh', ...PROBE], env: ['TASK={{.Task.Name}}'],
      ports: [{ published, target: 80 }, { published, target: 5000, protocol: 'udp' }], update: { monitorMs: 200 },
      restart: { delayMs: 0 } })
  }
  lab.start(CLIENT, ...PROBE, CLIENT)
  await findTasks()
  for (const { name, vips } of await manager().services()) {
    probes.vips.set(withoutPrefix(vips.find(({ network }) => network === app)!.address), name)
  }
  const before = tasks
  for (const set of policySets(taskOf('batch').address)) {
    await apply(set)
    await check(t, set, set.name)
  }
  await findTasks()
  t.same(tasks, before, 'no task was restarted')
})

lab.test('it stays correct during scaling', async t => {
  await Promise.all([scale('db', 2), scale('batch', 2)])
  await findTasks()
  await check(t, THREE_TIERS, 'with more tasks')
  await Promise.all([scale('db', 1), scale('batch', 1)])
  await findTasks()
  await check(t, THREE_TIERS, 'with fewer tasks')
})

lab.test('it stays correct during a rolling update', async t => {
  const before = tasks.map(({ name }) => name)
  await Promise.all(['api', 'db'].map(async name => {
    await manager().updateService(name, { force: true })
    await untilUpdate(lab, 'node1', name, 'completed')
  }))
  await findTasks()
  t.equal(tasks.filter(({ name }) => !before.includes(name)).length, 3)
  await check(t, THREE_TIERS, 'with the new tasks')
})

lab.test('it stays correct during daemon restarts, and a connection survives them', async t => {
  probes.hold('node2', taskOf('db').address)
  await check(t, THREE_TIERS, 'before')
  await untilHeld()
  for (const restart of ['planned-restart', 'crash-restart', 'restart'] as const) {
    await lab.daemon('node3', restart)
    await check(t, THREE_TIERS, restart)
    await untilHeld()
  }
})

lab.test('it stays correct during a partition, in which a task is replaced', async t => {
  const { name: cache } = taskOf('cache')
  await cut(lab, 'node3', true)
  await manager().killTask(cache)
  await until('cache has a new task', async () => {
    await findTasks(false)
    return taskOf('cache').name !== cache
  })
  await check(t, THREE_TIERS, 'on the larger side', ['node1', 'node2'])
  await check(t, THREE_TIERS, 'on the smaller side', ['node3'])
  await cut(lab, 'node3', false)
  await findTasks()
  await check(t, THREE_TIERS, 'after the partition')
})

lab.test('removing a permission ends the connection that it allowed', async t => {
  await untilHeld()
  await apply(ALL_DENIED)
  await check(t, ALL_DENIED, 'new connections')
  t.same(probes.holders(), [])
  await apply(NO_POLICY)
})
