// --host NAME:host-gateway, with connections to a server on the node that listens on all addresses.
// job: task-privileges
import { useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', needs: { tools: ['curl', 'nft'] } })
const NODE = 'node1'
const PORT = 8123
const OPTIONS = { command: ['sleep', '1000'], hosts: ['host.docker.internal=host-gateway', 'db:192.0.2.5'] }
const SERVER = `require('http').createServer((_, response) => response.end('hello'))
  .listen(${PORT}, '::', () => console.log('ready'))`

const client = () => lab.client(NODE)
const inside = (task: string, ...words: string[]) => lab.tapmesh(NODE, 'exec', task, '--', ...words)
const fetchIn = (task: string, ...flags: string[]) =>
  inside(task, 'curl', '-sS', '--noproxy', '*', ...flags, `http://host.docker.internal:${PORT}`)
const addressesIn = async (task: string): Promise<string[]> =>
  (await inside(task, 'cat', '/etc/hosts')).match(/^\S+(?=\thost\.docker\.internal$)/gm) ?? []

lab.test('networks, and a server on the node', async () => {
  await lab.createNetwork('plain', [NODE], { attachable: true })
  await lab.createNetwork('dual', [NODE], { attachable: true, ipv6: true })
  await lab.createNetwork('closed', [NODE], { attachable: true, internal: true })
  const server = lab.start(NODE, process.execPath, '-e', SERVER)
  await until('the server listens', () => server.stdout.includes('ready'))
})

lab.test('the name reaches the node, and follows the networks of the task', async t => {
  await lab.bareTask(NODE, 'app', 'plain', OPTIONS)
  t.equal(await fetchIn('app'), 'hello')
  t.equal((await addressesIn('app')).length, 1)
  await lab.tapmesh(NODE, 'network', 'connect', 'dual', 'app')
  await lab.daemon(NODE, 'restart')
  t.same([await fetchIn('app', '-4'), await fetchIn('app', '-6')], ['hello', 'hello'])
  t.same((await lab.task(NODE, 'app')).hosts, ['host.docker.internal:host-gateway', 'db:192.0.2.5'])

  await lab.tapmesh(NODE, 'network', 'connect', 'closed', 'app')
  for (const network of ['dual', 'plain']) await lab.tapmesh(NODE, 'network', 'disconnect', network, 'app')
  t.same(await addressesIn('app'), [])
  await lab.tapmesh(NODE, 'network', 'connect', 'plain', 'app')
  t.equal(await fetchIn('app'), 'hello')
})

lab.test('an egress policy decides whether the node can be reached', async t => {
  const [address] = await addressesIn('app')
  await lab.bareTask(NODE, 'guarded', 'plain', { ...OPTIONS, labels: { role: 'guarded' } })
  const targets = [{ labels: ['role=guarded'] }]
  await client().createPolicy({ name: 'deny', targets, egress: [] })
  await until('it is denied', () => fetchIn('guarded', '-m', '1').then(() => false, () => true))
  await client().createPolicy({ name: 'allow', targets, egress: [{ peers: [{ cidr: `${address}/32` }], ports: [] }] })
  t.equal(await until('it is allowed', () => fetchIn('guarded', '-m', '5').catch(() => false)), 'hello')
})

lab.test('on the host network it is loopback', async t => {
  await lab.bareTask(NODE, 'shared', 'host', OPTIONS)
  t.same([await addressesIn('shared'), await fetchIn('shared')], [['127.0.0.1'], 'hello'])
})

lab.test('the task of a service without a network reaches the node', async t => {
  t.same((await client().createService({ name: 'web', ...OPTIONS })).pending, [])
  const [task] = await untilRunning(lab, NODE, 'web', 1)
  t.equal(await fetchIn(task!.container!), 'hello')
})

lab.test('without egress, run is refused and a service starts without the entry', async t => {
  await t.rejects(lab.bareTask(NODE, 'refused', 'closed', OPTIONS), /host-gateway: the task has no egress/)
  const { pending } = await client().createService({
    ...OPTIONS,
    name: 'db',
    command: [process.execPath, '-e', SERVER],
    networks: [{ network: 'closed' }],
    ports: [{ target: PORT }],
  })
  t.match(pending.join('\n'), 'service db has only internal networks')
  const [task] = await untilRunning(lab, NODE, 'db', 1)
  t.same(await addressesIn(task!.container!), [])
})
