// VXLAN over IPv6. node1 and node2 are dual-stack and use IPv4 between them; node3 has only IPv6.
import { peersOf, untilEqual } from '../harness/cluster.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { download, streamHash, streamServer, untilStreams } from '../harness/stream-server.ts'
import { BULK, tcpdump } from '../harness/tcpdump.ts'
import { ping, pingEach, untilReached } from '../harness/traffic.ts'
import { learnedBy, setOffloads } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { restartWith } from '../offloads/plane-settings.ts'
import { checkUsesTun, framesThroughTun, hasTunnelGso } from '../offloads/tunnel-gso-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: '3', timers: { restartSeconds: 600 },
  needs: { tools: ['ping', 'curl', 'tcpdump', 'tshark', 'ethtool'], links: ['vxlan'], rawSocket: true } })
const [NODE1, NODE2, NODE3, CLIENT] = ['fd00:56::11', 'fd00:56::12', 'fd00:56::13', 'fd00:56::1']
const NETWORK = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }
const VNI = 5000
const [A, B, C] = ['node1/a', 'node2/b', 'node3/c']
const [SECRET_CLIENT, SECRET_SERVER] = ['node3/f', '10.9.0.11']
const BYTES = 5_000_000
/** The VNI of a VXLAN packet over IPv6: `udp[]` does not work there. */
const vniIs = (vni: number): string => `ip6 and udp port 4789 and ip6[52:4] >> 8 = ${vni}`
/** Of the server in A. */
const URLS = FAMILIES.map(({ host, inNetwork }) => `http://${host(inNetwork(NETWORK, '10.0.1.11'))}:8000`)

async function untilMtu(tasks: readonly string[], mtu: number): Promise<void> {
  for (const task of tasks) {
    await until(`${task} has MTU ${mtu}`, async () => Number(await lab.out(task, 'cat', '/sys/class/net/eth0/mtu')) === mtu)
  }
}

lab.test('tasks of dual-stack and IPv6-only nodes reach each other in both families, with one MTU', async t => {
  await lab.createNetwork('mynet', ['node1'], { ...NETWORK, ipv6: true, vni: VNI })
  await lab.createNetwork('private', ['node1'], { subnet: '10.9.0.0/24', encrypted: true, vni: VNI + 1 })
  await untilEqual(lab)
  await Promise.all([
    lab.runTask('node1', 'a', 'mynet,ip=10.0.1.11', ...streamServer(8000)),
    lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12'),
    lab.bareTask('node3', 'c', 'mynet,ip=10.0.1.13'),
    lab.runTask('node1', 'e', `private,ip=${SECRET_SERVER}`, ...streamServer(8000)),
    lab.bareTask('node3', 'f', 'private,ip=10.9.0.13'),
  ])
  await untilMtu([A, B, C], 1430)
  for (const url of URLS) {
    for (const task of [B, C]) {
      await untilStreams(lab, task, url)
      t.equal(await download(lab, task, url, BYTES), streamHash(BYTES), `${url} from ${task}`)
    }
  }
  t.equal((await pingEach(lab, C, '10.0.1.12', 1, '-s', '1402', '-M', 'do')).received, 1)
  for (const node of ['node1', 'node3']) {
    await until(`the tunnels of ${node} are open`, async () => (await peersOf(lab, node)).filter(({ pathMtuOctets, tunnel }) =>
      tunnel?.in === 'open' && tunnel.out === 'open' && tunnel.faults.length === 0 && pathMtuOctets === 1500).length === 2)
  }
  await t.rejects(lab.client('node1').createNetwork({ name: 'large', mtu: 1450 }), /1430.*over IPv6 adds 70 bytes/)
})

lab.test('tunnel GSO carries both families over IPv6', async t => {
  for (const url of URLS) await checkUsesTun(t, lab, C, url)
  if (!await hasTunnelGso(lab)) return
  t.match((await lab.status('node1')).plane.tunnelGso!.peers.find(({ address }) => address === NODE3), { inUse: true })
})

lab.test('an encrypted network works, and a fault can cut it', async t => {
  await untilMtu([SECRET_CLIENT], 1430 - 34)
  const url = `http://${SECRET_SERVER}:8000`
  await untilStreams(lab, SECRET_CLIENT, url)
  const before = await lab.count('node3', 'records.opened')
  t.equal(await download(lab, SECRET_CLIENT, url, BYTES), streamHash(BYTES))
  t.ok(await lab.count('node3', 'records.opened') > before)
  const { id } = await lab.client('node1').addFault({ to: ['node3'], network: 'private', lossPercent: 100 })
  t.equal((await ping(lab, SECRET_CLIENT, SECRET_SERVER, '-c1', '-W0.2')).received, 0)
  await until('the loss is counted', async () => (await lab.client('node1').faults())[0]!.counts.lost > 0)
  await lab.client('node1').removeFault(id)
})

lab.test('a planned restart loses no packet, and the standby forwards in both families', async t => {
  const pings = [[C, '10.0.1.11'], [B, '10.0.1.11'], [SECRET_CLIENT, SECRET_SERVER]] as const
  await lab.daemon('node1', 'hand-over')
  t.equal((await lab.standbys('node1')).length, 1)
  for (const [from, to] of pings) t.equal((await ping(lab, from, to)).received, 1, from)
  const during = pings.map(([from, to]) => ping(lab, from, to, '-c150', '-i0.02', '-w30'))
  await lab.daemon('node1', 'start')
  t.same((await Promise.all(during)).map(({ text }) => new Set(text.match(/icmp_seq=\d+/g)))
    .map(replies => Array.from({ length: 100 }, (_, n) => n + 1).filter(n => !replies.has(`icmp_seq=${n}`))), [[], [], []])
  t.equal(await lab.drops('node1', 'unknown_vtep'), 0)
})

lab.test('a kernel VXLAN device is dropped until it is added, and then it is a peer', async t => {
  await lab.sh('client', `
    ip link add name vx0 address 02:00:00:00:00:65 mtu 1430 type vxlan id ${VNI} local ${CLIENT} remote ${NODE1} dev eth1 dstport 4789
    ip address add 10.0.1.101/24 dev vx0
    ip address add fd00:1::65/64 dev vx0 nodad
    ip link set dev vx0 up`)
  t.equal((await ping(lab, 'client', '10.0.1.11', '-c1', '-W0.2')).received, 0)
  await until('the drop is counted', async () => await lab.drops('node1', 'unknown_vtep') > 0)
  t.equal((await lab.tapmesh('node1', 'vtep', 'add', '[FD00:56:0::1]:4789')).trim(), CLIENT)
  for (const url of URLS) {
    await untilStreams(lab, 'client', url)
    t.equal(await download(lab, 'client', url, BYTES), streamHash(BYTES))
  }
  t.ok((await learnedBy(lab, 'node1')).includes(`mynet 02:00:00:00:00:65 ${CLIENT}`))
  await t.rejects(lab.client('node3').addVtep({ address: '192.168.56.1' }), /has no IPv4 address/)
})

lab.test('with two workers, tshark finds every checksum right, from the sockets and from tunnel GSO', async t => {
  await restartWith(lab, 'node1', { tunnelGso: 'on', workers: 2 })
  await setOffloads(lab, 'off', ['node1', 'client'])
  await untilStreams(lab, 'client', URLS[0]!)
  await untilReached(lab, A, '10.0.1.101')
  const dump = await tcpdump(lab, 'client', 'eth1', `src ${NODE1} and ${vniIs(VNI)}`, ...BULK)
  await pingEach(lab, A, '10.0.1.101', 1, '-Q', '0xba')
  for (const url of URLS) t.equal(await framesThroughTun(lab, 'client', url, 500_000) > 0, await hasTunnelGso(lab))
  const rows = await dump.decode(['udp.checksum.status', 'tcp.checksum.status', 'ipv6.hlim', 'ipv6.tclass', 'udp.srcport',
    'frame.len'], '', '-o', 'udp.check_checksum:TRUE', '-o', 'tcp.check_checksum:TRUE', '-E', 'occurrence=f')
  const seen = (column: number): string[] => [...new Set(rows.map(row => row[column]!))].sort()
  t.ok(rows.length > 700, `${rows.length} packets`)
  t.same([seen(0), seen(1), seen(2)], [['1'], ['', '1'], ['64']])
  t.ok(seen(3).some(value => (Number(value) & 3) === 2), 'ECN is copied')
  t.ok(seen(4).every(port => Number(port) > 49_152))
  t.equal(Math.max(...seen(5).map(Number)), 1514)
  await setOffloads(lab, 'on', ['node1', 'client'])
})

lab.test('5 MB cross a path that is narrowed to 1,400 bytes', async t => {
  await lab.sh('node2', `sysctl -qw net.ipv6.conf.all.forwarding=1
    for to in ${NODE1} ${NODE3}; do ip route add $to/128 dev eth1 mtu lock 1400; done`)
  for (const [node, to] of [['node1', NODE3], ['node3', NODE1]] as const) {
    await lab.sh(node, `sysctl -qw net.ipv6.conf.eth1.accept_redirects=0; ip route add ${to}/128 via ${NODE2}`)
  }
  await untilMtu([A, C], 1330)
  t.match((await peersOf(lab, 'node1')).find(({ name }) => name === 'node3'), { pathMtuOctets: 1400 })
  for (const url of URLS) t.equal(await download(lab, C, url, BYTES), streamHash(BYTES))
})
