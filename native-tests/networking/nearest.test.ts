// --lb-nearest with real traffic to a VIP and a published port: every scheduler, the three tiers, labels that change,
// a rolling update, a closed tunnel, and a node that falls silent.
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ServiceUpdate } from '../../src/api/client.ts'
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE, underLoad } from '../harness/request-load.ts'
import { placeOf, untilRunning } from '../harness/services.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { hostnames } from './balancing.ts'
import { untilStable } from './converged.ts'
import { addressOf, publish } from './ingress-lab.ts'
import { type Held, NAMING_SERVER } from './long-connections.ts'
import { withFavoredDaemons } from './rolling-update.ts'
import { clientOn, setUpClients } from './vip-lab.ts'

const SCHEDULERS = ['wrr', 'lc', 'sh', 'maglev', 'rr'] as const
const REQUESTS = 24
const ZONE = 'node.labels.zone'
const HOLDERS = join(import.meta.dirname, 'long-connections.ts')
/** One task on each node, which responds with the name of that node. */
const SPREAD = { replicas: 3, maxReplicasPerNode: 1, hostname: '{{.Node.Hostname}}', networks: [{ network: 'mynet' }] }

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 4 },
  needs: { tools: ['curl', 'perl', 'python3', 'ip', 'nft', 'ss'], rawSocket: true } })

const manager = () => lab.client('node1')
const setZone = (node: string, zone: string) => manager().updateNode(node, { labelsAdd: { zone } })

/** Waits until `node` sends new connections to the tasks on `wanted`, in both networks. @returns the VIP in mynet */
async function untilChosen(node: string, wanted: readonly string[], name = 'web', scheduler = 'rr'): Promise<string> {
  return until(`${node} chooses the tasks of ${name} on ${wanted}`, async () => {
    const entries = (await lab.client(node).balanced()).filter(({ service }) => service === name)
    const isReady = entries.length === 2 && entries.every(entry =>
      entry.scheduler === scheduler
      && entry.backends.flatMap(one => one.weight > 0 ? one.node : []).sort().join() === wanted.join()
    )
    return isReady && entries.find(({ network }) => network === 'mynet')!.vip
  })
}

async function checkChosen(t: Test, node: string, wanted: readonly string[], scheduler = 'rr'): Promise<void> {
  const vip = await untilChosen(node, wanted, 'web', scheduler)
  for (const [from, target] of [[clientOn(node), vip], ['client', `${addressOf(node)}:8080`]] as const) {
    const names = await hostnames(lab, from, target, REQUESTS)
    const seen = [...new Set(names)].sort()
    const what = `${scheduler} on ${node}, to ${target}: ${seen}`
    t.equal(names.length, REQUESTS, what)
    // sh sees one client, and lc also counts the closed connections of earlier requests.
    if (scheduler === 'sh' || scheduler === 'lc') t.ok(seen.every(name => wanted.includes(name)), what)
    else t.same(seen, wanted, what)
  }
}

async function checkSchedulers(t: Test, node: string, wanted: readonly string[]): Promise<void> {
  for (const scheduler of SCHEDULERS) {
    await manager().updateService('web', { scheduler })
    await checkChosen(t, node, wanted, scheduler)
  }
}

async function replaceTasks(change: ServiceUpdate, count: number): Promise<void> {
  const old = new Set((await untilRunning(lab, 'node1', 'web', 3)).map(({ id }) => id))
  await manager().updateService('web', change)
  await until('all tasks are new',
    async () => (await untilRunning(lab, 'node1', 'web', count)).every(({ id }) => !old.has(id)), 120_000)
  await untilStable(lab, 'web', count, 80)
  await untilEqual(lab)
}

lab.test('the option replaces no task, and every scheduler then stays on the node', async t => {
  await setUpClients(lab)
  const before = await publish(lab, { ...SPREAD, name: 'web', ports: [{ published: 8080, target: 80 }],
    command: ['python3', join(import.meta.dirname, 'graceful-server.py')], stopGraceMs: DEADLINE_MS })
  await checkChosen(t, 'node1', lab.nodes)
  await Promise.all([setZone('node1', 'a'), setZone('node2', 'a'), setZone('node3', 'b')])
  await lab.tapmesh('node1', 'service', 'update', '-d', '--lb-nearest', ZONE, 'web')
  await checkSchedulers(t, 'node1', ['node1'])
  await checkChosen(t, 'node3', ['node3'])
  const after = await untilRunning(lab, 'node1', 'web', 3)
  t.same(after.map(({ id }) => id), before.map(({ id }) => id))
  const own = after.find(({ node }) => node!.name === 'node2')!
  const vip = await untilChosen('node2', ['node2'])
  t.same(await hostnames(lab, await placeOf(lab, own), vip, 2), ['node2', 'node2'], 'a task reaches itself')
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', 'tcp 192.168.56.1 > node2:8080'),
    'round robin on this node: web.')
})

lab.test('a rolling update loses no request, although each node has only one task', async t => {
  const vip = await untilChosen('node3', ['node3'])
  const ports = lab.nodes.map(node => `http://${addressOf(node)}:8080/`)
  const pace = { ...ADAPTIVE, perSecond: 100 }
  const update = () => replaceTasks({ force: true }, 3)
  const outside = await withFavoredDaemons(lab, () =>
    underLoad(lab, ports, async () => {
      const inside = await underLoad(lab, [`http://${vip}/`], update, { ...pace, from: clientOn('node3') })
      t.strictSame(inside.faults, [])
      t.ok(Object.keys(inside.hosts).length > 1, `other nodes stood in: ${JSON.stringify(inside.hosts)}`)
    }, pace))
  t.strictSame(outside.faults, [])
  for (const node of lab.nodes) await checkChosen(t, node, [node])
})

lab.test('a node without a task uses its zone, and follows the labels', async t => {
  await replaceTasks({ replicas: 2, constraintsAdd: ['node.hostname!=node1'], force: true }, 2)
  await checkSchedulers(t, 'node1', ['node2'])
  t.match(await lab.tapmesh('node1', 'lb', 'ls'), /Masq +1 .* same zone$/m)
  t.match(await lab.tapmesh('node1', 'lb', 'ls'), /Masq +0 .* other node$/m)
  const tracing = lab.start('node1', 'tapmesh', 'trace', '--from', 'client-node1', '--to', 'web', '--count', '1')
  const vip = await untilChosen('node1', ['node2'])
  await until('a connection is traced', async () => {
    await hostnames(lab, clientOn('node1'), vip, 1)
    return tracing.stdout.includes('round robin in zone=a (no task available on this node): web.')
  }).finally(() => tracing.stop())

  await setZone('node1', 'b')
  await checkChosen(t, 'node1', ['node3'])
  await setZone('node3', 'c')
  await checkSchedulers(t, 'node1', ['node2', 'node3'])
})

lab.test('open connections stay with their task when another one becomes nearer', async t => {
  await setZone('node1', 'a')
  await publish(lab, { ...SPREAD, name: 'talk', replicas: 2, constraints: ['node.hostname!=node1'], stopGraceMs: 1000,
    ports: [{ published: 8081, target: 80 }], command: NAMING_SERVER })
  await manager().updateService('talk', { nearest: ZONE })
  await untilChosen('node1', ['node2'], 'talk')
  const holder = lab.start('client', process.execPath, HOLDERS, '10', `${addressOf('node1')}:8081`)
  await until('all connections are open', () => holder.stdout.includes('open'))
  await setZone('node1', 'c')
  await untilChosen('node1', ['node3'], 'talk')
  holder.write('enough\n')
  await holder.exited()
  t.same(JSON.parse(holder.stdout.split('\n')[1]!) as Held, { open: { node2: 10 }, over: {} })
})

lab.test('a node behind a closed tunnel loses the connections of its zone until the tunnel opens', async t => {
  await untilChosen('node1', ['node3'])
  await lab.out('node3', 'nft', `table inet site {
    chain input { type filter hook input priority 0; udp dport 4789 drop; }
  }`)
  await until('node1 finds the tunnel closed',
    async () => (await manager().peers(true)).some(({ name, tunnel }) => name === 'node3' && tunnel?.out === 'closed'))
  await checkChosen(t, 'node1', ['node2'])
  await lab.out('node3', 'nft', 'delete table inet site')
  await checkChosen(t, 'node1', ['node3'])
})

lab.test('a silent node loses the connections of its zone before it is declared dead', async t => {
  await untilChosen('node1', ['node3'])
  await lab.daemon('node3', 'kill')
  await until('node3 is doubtful',
    async () =>
      (await manager().balanced()).some(({ backends }) =>
        backends.some(({ locality, node, weight }) => node === 'node3' && locality === 'doubtful' && weight === 0)
      ))
  await checkChosen(t, 'node1', ['node2'])
})
