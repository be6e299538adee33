// UDP through published ports of every mode, in both families: datagrams of every size, and tasks that send first.
import { join } from 'node:path'
import { untilEqual } from '../harness/cluster.ts'
import { deploy, deployNetwork } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, untilSteered } from '../harness/services.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'
import { untilPublished6 } from './ingress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true, timers: { reconcileSeconds: 2 },
  needs: { rawSocket: true, tools: ['dig', 'nft', 'python3', 'ss', 'sysctl'] } })
const PEER = ['python3', join(import.meta.dirname, 'udp-peer.py')]
const SIZES = [0, 1200, 1400, 1420, 1452, 1472, 3000, 65_000]
const MODES = [{ mode: 'ingress', source: 'node' }, { mode: 'ingress', source: 'preserve' }, { mode: 'host' },
  { mode: 'host', source: 'preserve' }] as const
const SERVED = MODES.map((mode, n) => ({ ...mode, protocol: 'udp' as const, published: 5300 + n, target: 53 }))
/** The tests send from these. Every second one has another number on the node. */
const CALLING = MODES.map((mode, n) => ({ ...mode, protocol: 'udp' as const, published: 5060 + n + n % 2 * 100,
  target: 5060 + n })
)
const BURST = 3000
const [IPV4, IPV6] = FAMILIES

let task: string
let nextPort = 7000

const peer = async (where: string, ...words: (string | number)[]): Promise<string> =>
  (await lab.out(where, ...PEER, ...words.map(String))).trim()

/** A new server on the client host, so that no earlier conversation matches. */
async function newServer(): Promise<number> {
  const port = nextPort++
  lab.start('client', ...PEER, 'serve', String(port))
  await until('the server listens', async () => await lab.out('client', 'ss', '-Hlun', `sport = :${port}`) !== '')
  return port
}

lab.test('datagrams of every size pass, also through a node without tasks', async t => {
  await deployNetwork(lab, 'dual', { ipv6: true })
  const [one] = await deploy(lab, { name: 'pbx', constraints: ['node.hostname==node1'], networks: [{ network: 'dual' }],
    sysctls: { 'net.ipv4.conf.all.rp_filter': '1' }, ports: [...SERVED, ...CALLING],
    command: [...PEER, 'serve', '53'] }, 53)
  task = await placeOf(lab, one!)
  for (const { mode, published } of SERVED) {
    for (const node of mode === 'host' ? ['node1'] : lab.nodes) {
      await untilSteered(lab, node, published, 'udp')
      await untilPublished6(lab, published, 'udp', [node])
      for (const { name, ofNode } of FAMILIES) {
        await t.resolves(peer('client', 'echo', ofNode(node), published, ...SIZES), `${name}, ${node}:${published}`)
      }
    }
  }
  t.equal(Number(await lab.out('node2', 'sysctl', '-n', 'net.netfilter.nf_conntrack_count')), 0, 'node2 tracks nothing')
  t.match(await lab.out(task, 'dig', '+short', '@127.0.0.11', 'pbx'), /^10\.0\.1\./, 'the task still resolves names')
})

lab.test('a service publishes the source ports of the tunnel', async t => {
  const { bulkSourcePorts, sourcePorts } = (await lab.status('node2')).underlay
  const ports = [sourcePorts[0]!, bulkSourcePorts![0]!].map(published => ({ ...SERVED[0]!, published }))
  await deploy(lab, { name: 'turn', constraints: ['node.hostname==node1'], networks: [{ network: 'dual' }], ports,
    command: [...PEER, 'serve', '53'] }, 53)
  for (const { published } of ports) {
    await untilSteered(lab, 'node2', published, 'udp')
    await untilPublished6(lab, published, 'udp', ['node2'])
    for (const { ofNode } of FAMILIES) await t.resolves(peer('client', 'echo', ofNode('node2'), published, 100))
  }
})

lab.test('the ingress device queues a burst that arrives while the worker does not run', async t => {
  const { pid } = await lab.status('node2')
  const sent = async () =>
    JSON.parse(await lab.out('node2', 'ip', '-s', '-j', 'link', 'show', 'dev', 'tm-ingress'))[0].stats64.tx
  const before = await sent()
  await lab.sh('node2', `kill -STOP ${pid}
    bash -c 'for n in $(seq ${BURST}); do echo; done >/dev/udp/${IPV4.ofNode('node2')}/5300' || true
    kill -CONT ${pid}`)
  t.equal((await sent()).dropped, before.dropped)
  await t.resolves(until('the worker has read the burst', async () => (await sent()).packets >= before.packets + BURST))
})

lab.test('a task sends first from the published port', async t => {
  for (const [size, ...socket] of [[100], [1472], [65_000], [100, 'connected']]) {
    const port = await newServer()
    for (const { client, ofNode } of FAMILIES) {
      for (const { published, target } of CALLING) {
        t.equal(await peer(task, 'call', target, client, port, size!, ...socket), `${ofNode('node1')} ${published}`)
      }
    }
  }
})

lab.test('a task adapts its replies to a narrow path to the client', async t => {
  // The task's path MTU only falls, so each case needs a narrower path than the one before.
  for (const [{ client, ofNode }, mtu] of [[IPV4, 1400], [IPV6, 1300]] as const) {
    await lab.sh('node2', `ip route add ${client} dev eth1 mtu lock ${mtu}`)
    for (const port of [5300, 5301])
      await t.resolves(peer('client', 'echo', ofNode('node2'), port, mtu), `${client} ${port}`)
    await lab.sh('node2', `ip route del ${client} dev eth1`)
  }
})

lab.test('a task replies to a client whose path MTU it has learned through egress', async t => {
  await t.resolves(peer(task, 'echo', IPV6.ofNode('node2'), 5300, 3000))
  t.match(await peer('node2', 'echo', IPV6.ofNode('node1'), 5301, 1), IPV6.ofNode('node2'))
})

lab.test('the daemon restores the rules after the task flushes them', async t => {
  const port = await newServer()
  await lab.out(task, 'nft',
    'flush ruleset; add table ip vpn { chain nat { type nat hook postrouting priority 100; oifname wg0 masquerade; }; }')
  t.equal(await peer(task, 'call', 5062, IPV4.client, port, 100), `${IPV4.ofNode('node1')} 5062`)
})

lab.test('egress policy decides what the task starts, and flows shows it', async t => {
  const [allowed, denied] = [await newServer(), await newServer()]
  await lab.client('node1').createPolicy({ name: 'trunk', targets: [{ service: 'pbx' }],
    egress: [{ peers: [], ports: [{ protocol: 'udp', first: allowed, last: allowed }] }] })
  await untilEqual(lab)
  await until('the policy applies',
    async () => (await lab.out('node1', 'nft', 'list', 'ruleset')).includes('policy trunk'))
  const flows = async () =>
    (await lab.client('node1').clusterFlows()).flows.filter(({ port }) => port === allowed || port === denied)
  await flows()
  for (const { client, ofNode } of FAMILIES) {
    t.match((await lab.run(task, 'env', 'TRIES=1', ...PEER, 'call', '5062', client, String(denied), '1')).stderr,
      'no response')
    await t.resolves(peer(task, 'call', 5062, client, allowed, 1))
    await t.resolves(peer('client', 'echo', ofNode('node1'), 5303, 1, 3000), 'replies need no rule')
  }
  await untilSame(t, 'the verdicts',
    async () =>
      [...new Set((await flows()).map(({ port, source, verdict }) => `${source.name} ${port} ${verdict}`))].sort(),
    [`pbx ${allowed} answered`, `pbx ${denied} denied`])
})

lab.test('a private IPv6 client gets replies on a host without public IPv6', async t => {
  // A task with a port in host mode, such as the one above, always has a default route.
  const [one] = await deploy(lab, { name: 'dns', constraints: ['node.hostname==node1'], networks: [{ network: 'dual' }],
    ports: [{ ...SERVED[1]!, published: 5310 }], command: [...PEER, 'serve', '53'] }, 53)
  await untilSteered(lab, 'node2', 5310, 'udp')
  await untilPublished6(lab, 5310, 'udp', ['node2'])
  await lab.sh('node1', 'ip -6 route flush default')
  const place = await placeOf(lab, one!)
  await until('the task has only the private route',
    async () => (await lab.out(place, 'ip', '-6', 'route')).includes('fc00::/7'))
  for (const port of [5301, 5310]) t.match(await peer('client', 'echo', IPV6.ofNode('node2'), port, 1), IPV6.client)
})
