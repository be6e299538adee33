// The syncs of one of three managers hang. It keeps forwarding, the others take over its work, and it returns by itself.
import t from 'tap'
import { joinThrough, nodesOf, untilEqual } from '../harness/cluster.ts'
import { Lab } from '../harness/lab.ts'
import { placeOf, untilConverged, untilRunning } from '../harness/services.ts'
import { slowDown, withSlowSyncs } from '../harness/slow-disk.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const FOREVER_MS = 3_600_000
/** Each has its own allocating manager. */
const NETWORKS = Array.from({ length: 8 }, (_, n) => ({ network: `net${n}` }))
const APP = [{ network: 'app' }]
const SLEEP = ['sleep', '9999']

// The limit of a disk grows with this setting, so it is as in production.
const lab = new Lab({ nodes: 3, peers: 'none', timers: { failureDetectionMultiplier: 1 },
  needs: { tools: ['cc', 'dig', 'ping'] } })
const statusOfNode3 = async (): Promise<string> =>
  (await nodesOf(lab, 'node1')).find(({ name }) => name === 'node3')!.status
const addressOf = (task: { addresses: readonly { address: string }[] }): string =>
  task.addresses[0]!.address.split('/')[0]!

void t.test('a manager whose disk hangs', { skip: lab.lacks }, t => withSlowSyncs(FOREVER_MS, async () => {
  t.teardown(() => lab.down())
  await lab.up()
  await lab.tapmesh('node1', 'init')
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'manager')
  const manager = lab.client('node1')
  for (const { network } of [...APP, ...NETWORKS]) await manager.createNetwork({ name: network, attachable: true })
  await manager.createService({ name: 'web', command: SLEEP, replicas: 3, networks: APP })
  const lost = (await untilConverged(lab, 'web', 3)).find(({ node }) => node?.name === 'node3')!
  await manager.createService({ name: 'db', command: SLEEP, networks: APP, mounts: [{ source: 'data', target: '/mnt' }],
    constraints: ['node.hostname==node3'] })
  const [db] = await untilConverged(lab, 'db', 1)
  const dbPlace = await placeOf(lab, db!)
  await lab.bareTask('node1', 'user', 'app')
  await untilEqual(lab)

  const repair = slowDown(lab, 'node3')
  const { pid } = (await lab.client('node3').tasks()).find(({ name }) => name.startsWith('web.'))!
  await lab.out('node3', 'kill', String(pid))
  await manager.createService({ name: 'new', command: SLEEP, networks: NETWORKS,
    constraints: ['node.hostname==node1'] })
  await until('node3 is down', async () => await statusOfNode3() === 'Down')
  await untilRunning(lab, 'node1', 'new', 1)
  t.notOk((await untilRunning(lab, 'node1', 'web', 3)).some(({ node }) => node?.name === 'node3'),
    'its task is replaced')
  await untilReached(lab, 'node1/user', addressOf(lost))
  await untilReached(lab, 'node1/user', addressOf(db!))
  await untilReached(lab, dbPlace,
    addressOf((await untilRunning(lab, 'node1', 'web', 3)).find(({ slot }) => slot !== lost.slot)!))
  t.match(await lab.out('node1/user', 'dig', '+short', '@127.0.0.11', 'tasks.db'), addressOf(db!))

  const cause = /a sync of \S+ has taken more than 20 s/
  t.match(await lab.log('node3'), cause)
  t.match((await lab.tapmesh('node3', 'status')).replace(/\s+/g, ' '), cause)
  t.match((await lab.run('node3', 'tapmesh', 'network', 'create', 'refused')).stderr, cause)
  t.match((await lab.run('node1', 'tapmesh', 'node', 'rm', 'node3')).stderr, /its tasks still run/)
  for (const node of ['node1', 'node3']) {
    const findings = (await lab.client(node).doctor()).checks.flatMap(check => check.findings)
    t.match(findings.find(({ check }) => check === 'disks'), { node: 'node3', text: /disk .* does not respond/ })
    t.same(findings.filter(({ mend }) => /TCP|UDP/.test(mend)), [], `doctor on ${node} blames no firewall`)
  }

  repair()
  await until('node3 is ready', async () => await statusOfNode3() === 'Ready')
  await untilConverged(lab, 'web', 3)
  t.equal((await untilConverged(lab, 'db', 1))[0]!.id, db!.id, 'the task with the volume has kept running')
  await lab.tapmesh('node3', 'network', 'create', 'accepted')
}))
