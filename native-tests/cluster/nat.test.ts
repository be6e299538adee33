// Nodes behind 1:1 NAT. node1 has none, node2 and node3 share a router, and node4 has its own, with the same private
// address as node2. The routers do not hairpin.
import { readFileSync, writeFileSync } from 'node:fs'
import type { Finding } from '../../src/api/client.ts'
import { clusterOf, peersOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { untilBalanced, WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, placeOf, untilLed, untilSteered } from '../harness/services.ts'
import { download, streamHash, streamServer, untilStreams } from '../harness/stream-server.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { curl, ping, untilListens, untilReached } from '../harness/traffic.ts'
import { addressOf } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { BYTES, hasTunnelGso } from '../offloads/tunnel-gso-lab.ts'

const lab = useLab({ nodes: 4, peers: 'cluster', nat: '2+3,4',
  needs: { tools: ['nft', 'tcpdump', 'curl', 'ping', 'python3'], links: ['macvlan'], rawSocket: true } })

const NETWORKS = { plain: '10.1.0', secret: '10.2.0' }
const taskOn = (node: string): string => `${node}/on-${node}`
const addressesOn = (node: string): string[] => Object.values(NETWORKS).map(net => `${net}.10${node.at(-1)}`)

function runTaskOn(node: string): Promise<unknown> {
  const networks = Object.keys(NETWORKS).map((network, n) => ({ network, address: addressesOn(node)[n] }))
  return lab.client(node)
    .runTask({ name: `on-${node}`, networks, ...node === 'node2' && { command: streamServer(80) } })
}

/** In both networks. */
async function untilConnected(from: string, others = lab.nodes): Promise<void> {
  for (const address of others.filter(node => node !== from).flatMap(addressesOn)) {
    await untilReached(lab, taskOn(from), address)
  }
}

/** How many tasks respond to one round of connections. */
async function backendsOf(where: string, url: string): Promise<number> {
  const text = await curl(lab, where, '-H', 'Connection: close', ...lab.nodes.map(() => url))
  return new Set(text.match(/^Hostname: .*/gm)).size
}

const findings = async (): Promise<Finding[]> =>
  (await lab.client('node1').doctor()).checks.flatMap(check => check.findings)

/** Rewrites the packets that leave a router, after its NAT and regardless of existing connections. */
const rewrite = (router: string, rule: string): Promise<string> => lab.out(router, 'nft', `add table ip bad;
  add chain ip bad out { type filter hook postrouting priority 200; }; add rule ip bad out oifname wan ${rule}`)
const repair = (router: string): Promise<string> => lab.out(router, 'nft', 'delete table ip bad')
const CHANGE_PORTS = 'udp sport 7946 udp sport set 40000'

lab.test('ping, a VIP, a published port and an encrypted network work between all pairs', async t => {
  for (const [name, net] of Object.entries(NETWORKS)) {
    await lab.client('node1').createNetwork({ name, subnet: `${net}.0/24`, encrypted: name === 'secret' })
  }
  await untilEqual(lab)
  for (const node of lab.nodes) await runTaskOn(node)
  await lab.client('node1').createService({ name: 'web', mode: 'global', networks: [{ network: 'plain' }],
    command: WHOAMI, ports: [{ published: 8080, target: 80 }] })
  const vip = await untilBalanced(lab, 'web', 'plain', 4)
  await untilLed(lab, 'web', 4)
  for (const task of await liveTasksOf(lab, 'node1', 'web')) await untilListens(lab, await placeOf(lab, task), 80)
  for (const node of lab.nodes) await untilConnected(node)
  for (const node of lab.nodes) {
    await untilSteered(lab, node, 8080)
    t.equal(await backendsOf(taskOn(node), `http://${vip}`), 4, `VIP from ${node}`)
    t.equal(await backendsOf('client', `http://${addressOf(node)}:8080`), 4, `port of ${node}`)
    t.ok(await lab.count(node, 'records.opened') > 0)
  }
})

lab.test('nodes behind one router use their private network, and no other node does', async t => {
  // ICMP from 10.1.0.103, inside the tunnel.
  const seen = await tcpdump(lab, 'node3', 'eth1', `${TUNNELLED} and udp[39] = 1 and udp[42:4] = 0x0a010067`)
  for (const to of ['10.1.0.102', '10.1.0.104']) t.equal((await ping(lab, taskOn('node3'), to)).received, 1)
  await seen.atLeast(2)
  await seen.stop()
  t.same(seen.frames().map(frame => frame.subarray(30, 34).join('.')), ['172.30.0.11', '192.168.56.14'])
})

lab.test('the private address of a node in another site is an unknown sender', async t => {
  const { vni } = (await lab.client('node4').networks()).find(({ name }) => name === 'plain')!
  const before = await lab.drops('node4', 'unknown_vtep')
  await lab.sh('router4', `ip address add 172.30.0.12/32 dev lo; python3 -c '
import socket
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(("172.30.0.12", 0))
s.sendto(bytes.fromhex("08000000${vni.toString(16).padStart(6, '0')}00") + bytes(60), ("172.30.0.11", 4789))'`)
  t.ok(await until('it is dropped', async () => await lab.drops('node4', 'unknown_vtep') > before))
})

lab.test('ping, trace and doctor find nothing wrong', async t => {
  for (const node of ['node1', 'node3', 'node4']) {
    const found = await until(`${node} responds`, async () => {
      const one = await lab.client('node2').pingNode(node, 1)
      return one.underlay?.received === 1 && one.tunnel?.in === 'open' && one.tunnel.out === 'open' && one
    })
    t.same(found.tunnel!.faults, [], node)
  }
  const { steps } = await lab.client('node2').whatIf({ packet: 'icmp on-node2 > on-node3', network: 'plain' })
  t.match(steps.at(-1), { node: 'node3', what: 'to-task' })
  t.same(await findings(), [])
})

lab.test('bulk transfers use tunnel GSO, through NAT and on the private network', async t => {
  const [hash, hasGso] = [streamHash(BYTES), await hasTunnelGso(lab)]
  // On some kernels, the bridge of node4's router segments tunnel packets. The probe then arrives, but shows no gain.
  const isSlower = async (node: string): Promise<boolean> => node === 'node4'
    && (await lab.status('node2')).plane.tunnelGso!.peers
      .some(({ address, reason }) => address === addressOf(node) && reason.startsWith('slower'))
  await untilStreams(lab, taskOn('node3'), 'http://10.1.0.102')
  for (const node of ['node1', 'node3', 'node4']) {
    const before = await lab.count('node2', 'frames.tunnel_gso')
    await until(`a download on ${node} uses tm-gso`, async () => {
      if (await download(lab, taskOn(node), 'http://10.1.0.102', BYTES) !== hash) throw new Error('damaged')
      return !hasGso || await lab.count('node2', 'frames.tunnel_gso') > before || await isSlower(node)
    })
    t.equal(await download(lab, taskOn(node), 'http://10.2.0.102', BYTES), hash, `encrypted, to ${node}`)
  }
})

lab.test('an injected partition cuts the private path', async t => {
  await lab.client('node2').addFault({ to: ['node3'], partition: true })
  await until('gossip stops too', async () =>
    (await peersOf(lab, 'node3')).some(({ lastSeenMsAgo, name }) => name === 'node2' && lastSeenMsAgo! > 1000))
  t.equal((await ping(lab, taskOn('node3'), '10.1.0.102', '-c1', '-W1')).received, 0)
  await lab.client('node2').removeFaults()
  await untilConnected('node3')
})

lab.test('the private path and the keys survive restarts', async t => {
  await lab.daemon('node2', 'hand-over')
  await untilConnected('node2')
  await lab.daemon('node2', 'start')
  await lab.daemon('node3', 'crash-restart')
  await untilWhole(lab)
  for (const node of ['node2', 'node3']) await untilConnected(node)
  for (const node of lab.nodes) t.equal(await lab.drops(node, 'sealed_replayed'), 0, node)
})

lab.test('doctor reports another source address, and NAT that changes ports', async t => {
  t.teardown(async () => {
    for (const router of ['router2', 'router4']) await repair(router)
    await untilWhole(lab)
  })
  await rewrite('router2', 'udp dport 4789 ip saddr 192.168.56.13 ip saddr set 192.168.56.202')
  await rewrite('router4', CHANGE_PORTS)
  const [address, port] = await until('both are reported', async () => {
    const all = await findings()
    const both = [['tunnels', 'node3'], ['gossip', 'node4']].map(([check, from]) => all.find(one =>
      one.check === check && one.node === `${from} → node1` && one.text.includes('instead of')))
    return !both.includes(undefined) && both
  })
  t.match(address, { text: 'source is 192.168.56.202 instead of 192.168.56.13',
    mend: 'translate 172.30.0.12 to 192.168.56.13 only' })
  t.match(port, { text: /from 192.168.56.14:40000 .* changes ports/, mend: '1:1 NAT' })
})

lab.test('the path MTU is found through NAT', async t => {
  await lab.sh('router4', 'ip route replace 172.30.0.0/24 dev lan mtu lock 1400')
  t.ok(await until('node2 finds it', async () =>
    (await peersOf(lab, 'node2')).find(({ name }) => name === 'node4')?.pathMtuOctets === 1400))
})

lab.test('a join fails whole with an unreachable address, or with NAT that changes ports', async t => {
  await lab.client('node4').removeTask('on-node4', true)
  await lab.client('node4').leaveCluster(true)
  const join = async (advertise: string) => lab.client('node4')
    .joinCluster({ token: await tokenOf(lab, 'node1', 'worker'), seeds: [addressOf('node1')], advertise })
  await t.rejects(join('192.168.56.99'), { message: /cannot reach 192.168.56.99:7946/ })
  await rewrite('router4', CHANGE_PORTS)
  await t.rejects(join(addressOf('node4')), { message: /NAT changes ports/ })
  await repair('router4')
  t.equal(await clusterOf(lab, 'node4'), null)
})

lab.test('--data-path-addr moves the tunnels to another interface', async t => {
  await lab.out('router4', 'ip', 'link', 'add', 'link', 'wan', 'name', 'eth2', 'netns', 'node4', 'type', 'macvlan')
  await lab.sh('node4', `ip address add 192.168.57.14/24 dev eth2; ip link set dev eth2 up
    ip rule add from 192.168.57.14 lookup 57; ip route add default dev eth2 table 57
    echo 2 >/proc/sys/net/ipv4/conf/eth2/rp_filter`)
  await lab.out('node1', 'ip', 'route', 'add', '192.168.57.0/24', 'dev', 'eth1')
  await lab.out('router2', 'ip', 'route', 'add', '192.168.57.0/24', 'dev', 'wan')
  for (const node of ['node2', 'node3']) await lab.sh(node, 'ip route add 192.168.57.0/24 via 172.30.0.1')
  const config = lab.path('node4', '/etc/tapmesh/tapmesh.yaml')
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^underlay:\n.*\n/m, ''))
  await lab.daemon('node4', 'restart')
  await lab.tapmesh('node4', 'join', '--token', await tokenOf(lab, 'node1', 'worker'), addressOf('node1'),
    '--advertise-addr', addressOf('node4'), '--listen-addr', 'eth1', '--data-path-addr', 'eth2')
  await untilWhole(lab)
  await untilEqual(lab)
  const seen = await tcpdump(lab, 'node4', 'eth2', TUNNELLED)
  await runTaskOn('node4')
  await untilConnected('node4')
  await seen.atLeast(12)
  t.match((await peersOf(lab, 'node1')).filter(({ name, state }) => name === 'node4' && state === 'alive'),
    [{ mesh: '192.168.56.14:7946' }])
})
