// Addresses without a central store: nodes ask at once, halves of a split give each their own, a
// full subnet says so, and no network lies where a route of any node is.
import { parsePrefix } from '../../src/base/ip.ts'
import { allocatorOf, shareOf } from '../../src/cluster/leases/share.ts'
import type { NodeFact } from '../../src/cluster/services/facts.ts'
import { cut, DEATH_DEADLINE_MS, nodesOf, rowsOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

const TASKS = 30
const SPLIT_TASKS = 10
const REST_SECONDS = 2

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['ip', 'ping'] } })
/** The same hosts, with daemons that notice a split. */
const watchful = new Lab({ nodes: 3, timers: { failureDetectionMultiplier: 3 } })

type Endpoint = { network: string; address: string; task: string }

/** Start so many tasks on a node, all at once. */
async function runMany(node: string, name: string, network: string, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, n) => lab.bareTask(node, `${name}-${n + 1}`, network)))
}

/** Last octets of all endpoints in a network, in order, as one node sees them. */
async function hostsOf(node: string, network: string): Promise<number[]> {
  const { id } = (await lab.status(node)).networks.find(one => one.name === network)!
  return (await rowsOf(lab, node, 'endpoint')).filter(row => !row.deleted && !row.hidden)
    .map(row => row.value as Endpoint).filter(row => row.network === id)
    .map(row => Number(row.address.split('.')[3])).sort((a, b) => a - b)
}

type Clash = Readonly<{ address: string; other: string; early: string; late: string }>

/**
 * An address that both sides of a split may allocate: `early`, the network's allocator, because it has not noticed the
 * split yet, and `late` because the address is in its share. `other` is not in that share. `late` is the node to cut
 * off, because a majority may also allocate fixed addresses outside its share.
 */
async function clashOf(networkName: string): Promise<Clash> {
  const { networks } = await lab.status('node1')
  const { id, subnet } = networks.find(({ name }) => name === networkName)!
  const nodes = (await nodesOf(lab, 'node1')).map((node): NodeFact =>
    ({ id: node.id, name: node.name, role: node.role, isAlive: true, availability: 'active',
      labels: {} }))
  const early = nodes.find(node => node.id === allocatorOf(id, nodes))!
  const late = nodes.find(({ name }) => name === (early.name === 'node3' ? 'node1' : 'node3'))!
  const share = shareOf(id, parsePrefix(subnet), nodes.map(node => node.id), late.id)
  const { last } = parsePrefix(subnet)
  const of = (isShared: boolean): string => {
    let address = last.plus(-1)
    while (share(address) !== isShared) address = address.plus(-1)
    return address.toString()
  }
  return { address: of(true), other: of(false), early: early.name, late: late.name }
}

const distinct = (hosts: readonly number[]): boolean => new Set(hosts).size === hosts.length

lab.test('two nodes start tasks at once: all addresses differ and follow one another', async t => {
  await lab.createNetwork('many', ['node1'])
  await untilEqual(lab)
  await Promise.all(['node1', 'node2'].map(node => runMany(node, `m-${node}`, 'many', TASKS)))
  await untilEqual(lab)
  t.same(await hostsOf('node3', 'many'), Array.from({ length: 2 * TASKS }, (_, i) => i + 2))
  const requests = (await rowsOf(lab, 'node3', 'request')).filter(row => !row.deleted)
  t.equal(requests.length, 2 * TASKS)
})

lab.test('an address that is named is given once in the cluster', async t => {
  await lab.bareTask('node2', 'named', 'many,ip=10.0.1.200')
  await untilEqual(lab)
  const answer = await lab.run('node3', 'tapmesh', 'run', '-d', '--network', 'many,ip=10.0.1.200')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /address 10\.0\.1\.200 is already in use; choose another/)
  t.equal((await lab.status('node3')).endpoints.length, 0)
})

lab.test('a daemon that starts again has what it had', async t => {
  const before = await hostsOf('node3', 'many')
  await lab.daemon('node2', 'restart')
  await untilWhole(lab)
  await untilEqual(lab)
  await until('all requests are there again', async () => (await rowsOf(lab, 'node3', 'request'))
    .filter(row => !row.deleted && !row.hidden).length === 2 * TASKS + 1)
  await untilSame(t, 'the same addresses', () => hostsOf('node3', 'many'), before)
})

let clash: Clash

lab.test('both sides of a split give addresses, and none twice', async t => {
  // The short rest is for the test of a full subnet, and saves it three more restarts.
  for (const node of lab.nodes) {
    await lab.sh(node, `printf 'addresses: {restSeconds: ${REST_SECONDS}}\\n' >>/etc/tapmesh/tapmesh.yaml`)
    await watchful.daemon(node, 'restart')
  }
  await untilWhole(lab)
  await lab.createNetwork('split', ['node1'])
  await untilEqual(lab)
  clash = await clashOf('split')
  await cut(lab, clash.late, true)
  await lab.bareTask(clash.early, 'elder', `split,ip=${clash.address}`)
  await until('both sides see it', async () => {
    const seen = await Promise.all(lab.nodes.map(node => nodesOf(lab, node)))
    return seen.every((nodes, n) =>
      nodes.filter(node => node.status === 'Down').length === (lab.nodes[n] === clash.late ? 2 : 1))
  }, DEATH_DEADLINE_MS)
  const sides = [clash.early, clash.late]
  await Promise.all(sides.map(node => runMany(node, `s-${node}`, 'split', SPLIT_TASKS)))
  const halves = await Promise.all(sides.map(node => hostsOf(node, 'split')))
  t.equal(halves.flat().length, 2 * SPLIT_TASKS + 1)
  t.ok(distinct(halves.flat()), JSON.stringify(halves))
  const answer = await lab.run(clash.late, 'tapmesh', 'run', '-d', '--network',
    `split,ip=${clash.other}`)
  t.equal(answer.code, 1)
  t.match(answer.stderr, /cannot allocate address \S+: it belongs to the range of an unreachable manager/)
  // Between the cut and its discovery the other side has given this one.
  await lab.runTask(clash.late, 'younger', `split,ip=${clash.address}`, 'sleep', '10000')
  await cut(lab, clash.late, false)
  await untilWhole(lab)
  await untilEqual(lab)
  const after = await until('all tasks have addresses, and none twice', async () => {
    const hosts = await hostsOf('node2', 'split')
    return distinct(hosts) && hosts.length === 2 * SPLIT_TASKS + 2 && hosts
  })
  t.same(after.filter(host => halves.flat().includes(host)), halves.flat().sort((a, b) => a - b),
    'nobody else has moved')
})

lab.test('after a split the younger of two with one address moves, while its task runs', async t => {
  const { address, early, late } = clash
  const moved = await until('it has moved', async () => {
    const task = await lab.task(late, 'younger')
    return task.endpoints[0]!.address !== address && task
  })
  t.equal((await lab.task(early, 'elder')).endpoints[0]!.address, address)
  t.equal(moved.state, 'running')
  const [{ address: next, mac }] = moved.endpoints as [typeof moved.endpoints[number]]
  await until('the move is logged, after the device is configured', async () =>
    (await lab.log(late)).includes('duplicate address; the task was assigned a new one'))
  const device = await lab.out(`${late}/younger`, 'ip', '-o', 'address', 'show', 'dev', 'eth0')
  t.match(device, ` ${next}/`)
  t.notMatch(device, ` ${address}/`)
  t.match(await lab.out(`${late}/younger`, 'ip', '-o', 'link', 'show', 'dev', 'eth0'), mac)
  await untilReached(lab, `${early}/elder`, next)
})

lab.test('a full subnet says so, and has room when an address has rested', async t => {
  await lab.createNetwork('small', ['node1'], { subnet: '10.77.0.0/29' })
  await untilEqual(lab)
  await runMany('node2', 'full', 'small', 5)
  await untilEqual(lab)
  const answer = await lab.run('node3', 'tapmesh', 'run', '-d', '--name', 'late', '--network', 'small')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /no available addresses in 10\.77\.0\.0\/29: of 5 addresses, 5 in use and 0 waiting/)
  await lab.client('node2').removeTask('full-3', true)
  await until('there is room again', () => lab.bareTask('node3', 'late', 'small').catch((error: Error) => {
    if (!/no available addresses in /.test(error.message)) throw error
    return false
  }))
  await untilSame(t, 'the subnet is full again', async () => (await hostsOf('node3', 'small')).length, 5)
})

lab.test('no network lies where a route of another node is, and that node is named', async t => {
  await lab.sh('node2', 'ip route add blackhole 10.0.4.0/24')
  await until('node1 has heard of the route', async () =>
    JSON.stringify(await rowsOf(lab, 'node1', 'subnets')).includes('10.0.4.0/24'))
  const answer = await lab.run('node1', 'tapmesh', 'network', 'create', '--subnet', '10.0.4.0/25',
    'there')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /subnet 10\.0\.4\.0\/25 overlaps route 10\.0\.4\.0\/24.* on node2; choose/)
  await lab.createNetwork('third', ['node1'])
  const { networks } = await lab.status('node1')
  t.equal(networks.find(one => one.name === 'third')!.subnet, '10.0.5.0/24')
})
