// A cluster of release 3c06d54 is upgraded node by node: a worker, the manager, and the other worker. Its service uses
// a secret, a config, a volume and an encrypted network. Later the manager goes back to that release for a while.
import type { Test } from 'tap'
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { WHOAMI } from '../harness/deploy.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { SECOND_RELEASE, useRelease } from '../harness/release.ts'
import { liveTasksOf, placeOf, serviceOutput, untilRunning, untilUpdate } from '../harness/services.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

/** No daemon takes a node for dead while its daemon is replaced, however slow the machine is. */
const failureDetectionMultiplier = 60
const MANAGER = 'node1'
const OWNER = { uid: 0, gid: 0, mode: 0o400 }
/** The volume keeps the round in which the first task on its node started. */
const SCRIPT = 'test -e /var/lib/data/first || echo $ROUND >/var/lib/data/first; '
  + 'echo $ROUND $(cat /run/secrets/* /etc/tapmesh-site /var/lib/data/first); exec sleep 100000'
const LARGE = { name: 'large', mode: 'global', env: [`A=${'x'.repeat(100_000)}`],
  command: ['sh', '-c', 'echo ${#A}; exec sleep 100000'] } as const
/** On node2, a regular file stands for the socket of a Docker engine. */
const WITH_SOCKET = { mode: 'global' as const, update: { monitorMs: 0 },
  mounts: [{ type: 'bind' as const, source: '/run/docker.sock', target: '/run/docker.sock' }],
  command: ['sh', '-c', 'test -S /run/docker.sock && echo tapmesh || echo engine; exec sleep 100000'] }
const SLEEPER = { command: ['sleep', '100000'], update: { parallelism: 0, monitorMs: 0 } }
const REFUSAL = /needs feature level 3, but the cluster has level 2; upgrade or remove node node3$/
const DENY_DB = { name: 'db', targets: [{ service: 'db' }], ingress: [] }

const lab = useLab({
  nodes: 3, daemons: false, ipv6: true, timers: { failureDetectionMultiplier },
  needs: { tools: ['ping', 'git', 'tar', 'curl'], commit: SECOND_RELEASE },
})
/** The same hosts, with the daemon and the commands of the release. */
const old = new Lab({ nodes: 3, tree: useRelease(lab.lacks === false, failureDetectionMultiplier, SECOND_RELEASE) })
const manager = () => lab.client(MANAGER)

async function createSecret(name: string) {
  await manager().createSecret({ name, data: btoa(`${name}\n`) })
  return { name, target: `/run/secrets/${name}`, ...OWNER }
}

/** Waits until the manager has read `line` from a running task of `service` on each node. */
async function untilPrinted(service: string, line: string): Promise<void> {
  await until(`all tasks of ${service} have printed "${line}"`, async () => {
    const tasks = await liveTasksOf(lab, MANAGER, service)
    const outputs = await Promise.all(tasks.map(({ id }) => serviceOutput(lab, MANAGER, id)))
    return outputs.filter(lines => lines.includes(line)).length === lab.nodes.length
  })
}

/** Nodes drop plaintext frames on an encrypted network, so a reply proves that both ends have the key. */
async function untilConnected(): Promise<void> {
  const addresses = await Promise.all(lab.nodes.map(async node => (await lab.client(node).tasks())
    .find(({ name, state }) => name.startsWith('web.') && state === 'running')!.endpoints[0]!.address))
  for (const task of await untilRunning(lab, MANAGER, 'web', lab.nodes.length)) {
    const place = await placeOf(lab, task)
    for (const address of addresses) await untilReached(lab, place, address)
  }
}

/** Replaces all tasks by ones that also need a new secret from the manager. */
async function update(round: string, secrets: string): Promise<void> {
  await manager().updateService('web', { envAdd: [`ROUND=${round}`], secretsAdd: [await createSecret(round)] })
  await untilPrinted('web', `${round} ${secrets} site a`)
  await untilUpdate(lab, MANAGER, 'web', 'completed')
  await untilConnected()
}

/** Waits until the tasks of a service are on these nodes, and returns their IDs. */
async function untilPlaced(service: string, ...nodes: string[]): Promise<string[]> {
  const running = async (): Promise<string[][]> => Promise.all(lab.nodes.map(async node => (await lab.client(node).tasks())
    .filter(({ name, state }) => name.startsWith(`${service}.`) && state === 'running').map(({ id }) => id)))
  await until(`${service} runs on ${nodes.join(', ')}`, async () =>
    (await running()).flatMap((ids, n) => ids.map(() => lab.nodes[n])).join() === nodes.join())
  await untilEqual(lab)
  return (await running()).flat()
}

/** Whether the task of a service on node2 responds to the standalone task on node3. */
async function isReached(service: string, ...options: string[]): Promise<boolean> {
  const task = (await lab.client('node2').tasks())
    .find(({ name, state }) => name.startsWith(`${service}.`) && state === 'running')!
  return (await ping(lab, 'node3/visitor', task.endpoints[0]!.address, ...options)).received === 1
}

async function stateOf(node: string) {
  const client = lab.client(node)
  const running = (await client.tasks()).filter(({ state }) => state === 'running')
  return {
    tasks: Object.fromEntries(running.map(({ endpoints, id, name, pid }) =>
      [name, { id, pid, addresses: endpoints.map(({ address }) => address) }])),
    volumes: (await client.volumes()).map(({ name }) => name),
    isEncrypted: (await client.network('private')).encrypted,
    spec: (await client.service('web')).spec,
    ...node === MANAGER && { secrets: await client.secrets(), configs: await client.configs() },
  }
}

/** @param meanwhile runs while the node has no daemon */
async function upgrade(t: Test, node: string, meanwhile?: () => Promise<unknown>): Promise<void> {
  await untilEqual(lab)
  const before = await Promise.all(lab.nodes.map(stateOf))
  await lab.daemon(node, 'stop')
  await meanwhile?.()
  await lab.daemon(node, 'start')
  await untilWhole(lab)
  // Once a later service has run on the node, its daemon has also decided about the tasks that it found.
  const name = `after-${node}`
  await manager().createService({ name, command: ['sleep', '100000'], constraints: [`node.hostname==${node}`] })
  await untilRunning(lab, MANAGER, name, 1)
  await untilEqual(lab)
  await untilRunning(lab, MANAGER, 'web', lab.nodes.length)
  await untilConnected()
  t.hasStrict(await Promise.all(lab.nodes.map(stateOf)), before, `the upgrade of ${node} changed nothing`)
}

lab.test('a cluster of the release runs a service on each node', async t => {
  await Promise.all(lab.nodes.map(node => lab.out(node, 'mkdir', '-p', '/var/lib/data')))
  for (const node of lab.nodes) await old.daemon(node, 'start')
  await manager().initCluster({ name: 'lab' })
  for (const node of ['node2', 'node3']) await joinThrough(lab, MANAGER, node, 'worker')
  await untilEqual(lab)
  await manager().createNetwork({ name: 'private', encrypted: true })
  await manager().createConfig({ name: 'site', data: btoa('site\n') })
  await manager().createService({
    name: 'web', mode: 'global', command: ['sh', '-c', SCRIPT], env: ['ROUND=a'], networks: [{ network: 'private' }],
    secrets: [await createSecret('a')], configs: [{ name: 'site', target: '/etc/tapmesh-site', ...OWNER }],
    mounts: [{ source: 'data', target: '/var/lib/data' }], update: { parallelism: 0, monitorMs: 0 },
  })
  await lab.out('node2', 'touch', '/run/docker.sock')
  await manager().createService({ ...WITH_SOCKET, name: 'proxy', constraints: ['node.hostname==node2'] })
  await untilRunning(lab, MANAGER, 'proxy', 1)
  await manager().createService({ name: 'site', command: WHOAMI, constraints: ['node.hostname==node3'],
    ports: [{ published: 8080, target: 80 }] })
  await untilPrinted('web', 'a a site a')
  await untilConnected()
  t.has(await stateOf('node2'), { volumes: ['data'], isEncrypted: true })
})

lab.test('an upgraded worker keeps its tasks, and follows an old manager', async t => {
  await upgrade(t, 'node2')
  await untilPrinted('web', 'a a site a')
  await update('b', 'a b')
})

lab.test('old nodes ignore the announcement of a planned restart', async t => {
  await untilEqual(lab)
  const before = await Promise.all(lab.nodes.map(stateOf))
  await lab.daemon('node2', 'planned-restart')
  await untilWhole(lab)
  await untilEqual(lab)
  await untilConnected()
  t.hasStrict(await Promise.all(lab.nodes.map(stateOf)), before)
})

lab.test('an upgraded manager keeps its tasks and secrets, and leads an old worker', async t => {
  await upgrade(t, MANAGER)
  await untilPrinted('web', 'b a b site a')
  await update('c', 'a b c')
})

lab.test('a port of the release stays closed to IPv6 until the user asks, and then reaches a task on the old node', async t => {
  const CURL_REFUSED = 7
  const request = async (host: string): Promise<number | null> =>
    (await lab.run('client', 'curl', '-sf', '--max-time', '5', `http://${host}:8080/`)).code
  const untilServed = (host: string) => until(`${host} serves the port`, async () => await request(host) === 0)
  const [task] = await untilRunning(lab, MANAGER, 'site', 1)
  await manager().updateService('site', { labelsAdd: { a: 'b' }, portsAdd: [{ published: 8080, target: 80 }] })
  await untilEqual(lab)
  await untilServed('192.168.56.12')
  t.same([await request('[fd00:56::11]'), await request('[fd00:56::12]')], [CURL_REFUSED, CURL_REFUSED])
  await lab.tapmesh(MANAGER, 'service', 'update', '-d', '--publish-add', 'published=8080,target=80,family=both', 'site')
  for (const host of ['[fd00:56::11]', '[fd00:56::12]', '192.168.56.13']) await untilServed(host)
  await lab.tapmesh(MANAGER, 'service', 'rollback', '-d', 'site')
  await until('the rollback has closed the port', async () => await request('[fd00:56::12]') === CURL_REFUSED)
  t.same((await liveTasksOf(lab, MANAGER, 'site')).map(({ id }) => id), [task!.id], 'the task was not replaced')
  await manager().removeService('site')
})

lab.test('features of level 3 are refused with the name of the old node', async t => {
  const service = (more: object) => () => manager().createService({ ...SLEEPER, name: 'refused', ...more })
  for (const request of [
    () => manager().createNetwork({ name: 'dual', ipv6: true }),
    () => manager().createNetwork({ name: 'closed', defaultDeny: true }),
    () => manager().createPolicy(DENY_DB),
    () => manager().updateNode('node2', { role: 'manager' }),
    () => manager().createService(LARGE),
    service({ stopSignal: 'SIGINT' }),
    service({ ports: [{ published: 8081, target: 80, allow: ['192.0.2.0/24'] }] }),
  ]) await t.rejects(request(), REFUSAL)
})

lab.test("a task keeps the engine's socket until its service changes, and then avoids the old node", async t => {
  const { generation } = await manager().service('proxy')
  await manager().updateService('proxy', { labelsAdd: { a: 'b' } })
  t.equal((await manager().service('proxy')).generation, generation)
  t.same(await serviceOutput(lab, MANAGER, 'proxy'), ['engine'])
  await manager().updateService('proxy', { constraintsRemove: ['node.hostname==node2'] })
  await until('two new tasks have printed', async () =>
    (await serviceOutput(lab, MANAGER, 'proxy')).filter(line => line === 'tapmesh').length === 2)
  await untilEqual(lab)
  t.notOk((await manager().serviceTasks('proxy')).some(({ node }) => node?.name === 'node3'))
  await manager().removeService('proxy')
})

lab.test('the old node counts while it is down, and its upgrade allows those features', async t => {
  await manager().setFeatureLevel({ max: 3 })
  await upgrade(t, 'node3', () => t.rejects(manager().createPolicy(DENY_DB), REFUSAL))
  await manager().createNetwork({ name: 'plain' })
  await manager().createNetwork({ name: 'closed', defaultDeny: true })
  const pair = { ...SLEEPER, constraints: ['node.hostname!=node3'] }
  await manager().createService({ ...pair, name: 'newer', mode: 'global', stopSignal: 'SIGINT' })
  await manager().createService({ ...pair, name: 'db', replicas: 2, networks: [{ network: 'plain' }] })
  await manager().createService({ ...pair, name: 'inner', mode: 'global', networks: [{ network: 'closed' }] })
  for (const service of ['newer', 'inner']) await untilPlaced(service, 'node1', 'node2')
  const before = await untilPlaced('db', 'node1', 'node2')
  await lab.runTask('node3', 'visitor', 'plain', 'sleep', '100000')
  await until('the visitor reaches db', () => isReached('db', '-c1', '-W1'))
  t.same((await manager().createPolicy(DENY_DB)).pending, [])
  t.notOk(await isReached('db', '-c1', '-W1'))
  t.same(await untilPlaced('db', 'node1', 'node2'), before, 'the policy replaced no task')
})

lab.test('a downgraded manager gives up tasks with new options or policies, and keeps both in an update', async t => {
  await lab.daemon(MANAGER, 'stop')
  await lab.tapmesh(MANAGER, 'daemon', '--export-state')
  await old.daemon(MANAGER, 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  await manager().updateService('newer', { envAdd: ['A=1'], update: { monitorMs: 0 } })
  await untilUpdate(lab, MANAGER, 'newer', 'completed')
  await until('only node2 has a task', async () =>
    (await liveTasksOf(lab, MANAGER, 'newer')).map(({ node }) => node?.name).join() === 'node2')
  await untilPlaced('db', 'node2', 'node2')
  await manager().updateService('db', { envAdd: ['A=1'] })
  await untilUpdate(lab, MANAGER, 'db', 'completed')
  await untilPlaced('db', 'node2', 'node2')
  t.notOk(await isReached('db', '-c1', '-W1'))
  await untilPlaced('inner', 'node2')
  await manager().createService({ ...SLEEPER, name: 'late', mode: 'global', networks: [{ network: 'closed' }] })
  await lab.daemon(MANAGER, 'stop')
  await lab.daemon(MANAGER, 'start')
  await untilWhole(lab)
  await untilRunning(lab, MANAGER, 'newer', 2)
  await untilEqual(lab)
  t.hasStrict((await manager().service('newer')).spec.task, { env: ['A=1'], stopSignal: 'SIGINT' })
})

lab.test('policies have outlasted the old manager', async t => {
  t.has(await manager().policies(), [{ version: 1, spec: DENY_DB }])
  t.ok((await manager().network('closed')).defaultDeny)
  await untilPlaced('late', ...lab.nodes)
  await manager().removePolicy('db')
  t.ok(await isReached('db'))
  for (const service of ['db', 'inner', 'late', 'newer']) await manager().removeService(service)
  await lab.client('node3').removeTask('visitor', true)
})

lab.test('a node of the release cannot join while a large service exists', async t => {
  await manager().createService(LARGE)
  await untilPrinted('large', '100000')
  await lab.client('node3').leaveCluster(true)
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', 'find /var/lib/tapmesh -mindepth 1 -delete')
  await old.daemon('node3', 'start')
  await t.rejects(joinThrough(lab, MANAGER, 'node3', 'worker'), /node3 runs an older release.*feature level 3; upgrade/)
})
