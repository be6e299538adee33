// A program that uses the client library of another working tree. `release-client.ts TREE WHAT` prints the responses of
// the local daemon as JSON.
import { join } from 'node:path'

const [tree = '', what = ''] = process.argv.slice(2)
const library = await import(join(tree, 'src', 'api', 'client.ts')) as
  typeof import('../../src/api/client.ts')
const client = library.makeClient()
const codeOf = ({ code }: { code: string }): string => code

/** All read-only calls. */
async function look() {
  const { name } = (await client.nodes()).find(({ self }) => self)!
  const [task] = await client.tasks()
  return {
    status: await client.status(), cluster: await client.cluster(),
    nodes: await client.nodes(), node: await client.node(name),
    nodeTasks: await client.nodeTasks(name), ping: await client.pingNode('node1', 1),
    peers: await client.peers(), tables: await client.tables(),
    table: await client.table('endpoint'), joinToken: await client.joinToken('worker'),
    networks: await client.networks(), network: await client.network('mynet'),
    networkServices: await client.networkServices('mynet'),
    services: await client.services(), service: await client.service('web'),
    serviceTasks: await client.serviceTasks('web'),
    tasks: await client.tasks(), task: await client.task(task!.id),
    vteps: await client.vteps(), learned: await client.learned(),
    balanced: await client.balanced(), lbRules: await client.lbRules(), flows: await client.flows(),
    dnsNames: await client.dnsNames(), dnsWhy: await client.dnsWhy({ name: 'web', task: task!.name }),
  }
}

/** The whole lifecycle of a network, a task and a service. */
async function live() {
  const network = await client.createNetwork({ name: 'lived', labels: { by: 'program' } })
  const task = await client.runTask({ name: 'lived', networks: [{ network: 'lived' }],
    command: ['sh', '-c', 'echo "$WORD"; exit 7'], env: ['WORD=hello'] })
  const ended = await client.waitTask('lived')
  let log = ''
  for await (const octets of client.taskLog('lived')) log += octets.toString()
  const bare = await client.runTask({ name: 'lived-bare', networks: [{ network: 'lived' }] })
  const connected = await client.connectTask('mynet', { task: 'lived-bare' })
  const disconnected = await client.disconnectTask('mynet', 'lived-bare')
  const inUse = await client.removeNetwork('lived').catch(codeOf)
  const absent = await client.network('no-such').catch(codeOf)
  const service = await client.createService({ name: 'lived', command: ['sleep', '1000'],
    networks: [{ network: 'lived' }], replicas: 1 })
  const updated = await client.updateService('lived', { replicas: 2 })
  const stopped = await client.runTask({ name: 'lived-long', networks: [{ network: 'lived' }],
    command: ['sleep', '1000'] }).then(() => client.stopTask('lived-long', 1000))
  await client.removeService('lived')
  for (const name of ['lived', 'lived-bare', 'lived-long']) await client.removeTask(name, true)
  return {
    network: network.labels, command: task.command, ended: ended.exitCode, log,
    bare: bare.endpoints.length, connected: connected.endpoints.length,
    disconnected: disconnected.endpoints.length, stopped: stopped.state,
    service: service.service.name, updated: updated.service.spec.replicas,
    inUse, absent,
  }
}

console.log(JSON.stringify(await (what === 'look' ? look() : live())))
