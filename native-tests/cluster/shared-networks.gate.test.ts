// Networks and endpoints that fill every node's tables by themselves.
// job: cluster 2
import { QUICK_ROTATION, useClusterLab } from '../harness/cluster-lab.ts'
import { untilEqual } from '../harness/cluster.ts'
import { BULK, TUNNELLED } from '../harness/tcpdump.ts'
import { curl, ping, pingEach, untilListens, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'
import { untilAddressesDiffer, watchNewEndpoints } from './endpoint-changes.ts'

/** Rounds in which all nodes start a task at once. */
const ROUNDS = 3
const CHANGES = 20

const lab = useClusterLab({
  start: 'cluster', timers: QUICK_ROTATION, needs: { tools: ['ping', 'curl', 'tcpdump', 'ss'] },
})

lab.test('a network that one node creates is known on all, alike', async t => {
  const id = await lab.tapmesh('node2', 'network', 'create', 'mynet')
  await untilEqual(lab)
  for (const node of lab.nodes) {
    const network = await until(`${node} has it`, async () => (await lab.status(node)).networks[0])
    t.match(network, { id, name: 'mynet', vni: 4097, subnet: '10.0.1.0/24', scope: 'swarm' })
  }
  const twice = await lab.run('node1', 'tapmesh', 'network', 'create', 'mynet')
  t.equal(twice.code, 1)
  t.match(twice.stderr, /network with name "mynet" already exists/)
})

lab.test('tasks get addresses of their own, and reach each other without a word', async t => {
  for (const node of lab.nodes) {
    await lab.runTask(node, `web-${node}`, 'mynet', 'tapmesh', 'whoami', '--port', '80')
    await untilEqual(lab)
  }
  const addresses = new Map<string, string>()
  for (const node of lab.nodes) {
    await untilListens(lab, `${node}/web-${node}`, 80)
    addresses.set(node, (await lab.task(node, `web-${node}`)).endpoints[0]!.address)
  }
  t.equal(new Set(addresses.values()).size, 3, [...addresses.values()].join())
  for (const from of lab.nodes) {
    for (const to of lab.nodes.filter(node => node !== from)) {
      const { received, text } = await pingEach(lab, `${from}/web-${from}`, addresses.get(to)!, 2)
      t.equal(received, 2, `${from} to ${to}: ${text}`)
      t.match(await curl(lab, `${from}/web-${from}`, `http://${addresses.get(to)}/`),
        `IP: ${addresses.get(to)}\n`)
    }
  }
  for (const node of lab.nodes) t.same((await lab.status(node)).vteps, [], 'no VTEP by hand')
})

lab.test('who has an address is not asked on the wire', async t => {
  const { address } = (await lab.task('node2', 'web-node2')).endpoints[0]!
  await lab.sh('node1', 'ip -n tm-web-node1 neigh flush dev eth0')
  const watch = lab.start('node1', 'tcpdump', '--immediate-mode', '-Z', 'root', ...BULK, '-lnni', 'eth1', TUNNELLED)
  await until('tcpdump listens', () => watch.stderr.includes('listening on'))
  t.equal((await ping(lab, 'node1/web-node1', address)).received, 1)
  await until('the answer was seen', () => watch.stdout.includes('ICMP echo reply'))
  await watch.stop()
  t.notMatch(watch.stdout, /ARP/)
})

lab.test('a network that is used cannot be removed, and says who uses it where', async t => {
  const answer = await lab.run('node1', 'tapmesh', 'network', 'rm', 'mynet')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /"mynet" is in use by web-node1, web-node[23] on node[23], web-node/)
})

lab.test('a task that goes is gone everywhere, and so is the network after the last', async () => {
  for (const node of lab.nodes) await lab.client(node).removeTask(`web-${node}`, true)
  await untilEqual(lab)
  await lab.client('node3').removeNetwork('mynet')
  for (const node of lab.nodes) {
    await until(`${node} has no network`, async () => (await lab.status(node)).networks.length === 0)
  }
})

lab.test('two nodes give one address at the same moment: one of them gives another', async t => {
  await lab.createNetwork('quick', ['node1'])
  await untilEqual(lab)
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(lab.nodes.map(node => lab.bareTask(node, `r${round}-${node}`, 'quick')))
    await untilAddressesDiffer(lab, (round + 1) * lab.nodes.length)
  }
  await untilEqual(lab)
  for (const node of lab.nodes) {
    const { endpoints } = await lab.task(node, `r0-${node}`)
    await untilSame(t, 'the device has its address, and no other', async () =>
      (await lab.out(`${node}/r0-${node}`, 'ip', '-4', '-o', 'address', 'show', 'dev', 'eth0')).match(/inet \S+/g)?.join(),
    `inet ${endpoints[0]!.address}/24`)
  }
  const { address } = (await lab.task('node3', 'r1-node3')).endpoints[0]!
  await untilReached(lab, 'node1/r0-node1', address)
})

lab.test('every change reaches the other nodes, and cluster watch reports it', async t => {
  const delaysMs = await watchNewEndpoints(lab, 'quick', CHANGES)
  t.equal(delaysMs.filter(Number.isFinite).length, 2 * CHANGES, 'each report has the time of the write and its own')
})
