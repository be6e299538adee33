// Traces in a cluster with a worker: under load, of lost packets, past a foreign VTEP; and that a prediction of
// `--what-if` is what then happens.
// job: traces 1
import { untilEqual } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { iperfServer, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from '../networking/converged.ts'
import { ADDRESS_SERVER, foretell } from './foretold.ts'
import { formMixedCluster } from './mixed-cluster.ts'
import { A, B, C, checkWays, PINGED, setUpTasks, trace, way } from './trace-lab.ts'

const lab = useLab({ nodes: 3, peers: 'none', needs: { links: ['vxlan'], rawSocket: true,
  tools: ['ping', 'curl', 'iperf3', 'tcpdump', 'ip', 'ss', 'bridge', 'nft', 'python3'] } })
const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
/** A kernel device that is named as a VTEP by hand. */
const PEER = '10.0.1.101'
const COUNT = 100

lab.test('two managers and a worker, with tasks and services', async () => {
  await formMixedCluster(lab)
  await setUpTasks(lab)
  await Promise.all((['rr', 'lc'] as const).map(async scheduler => {
    await deployStable(lab,
      { name: scheduler, networks: [{ network: 'mynet' }], replicas: 3, scheduler, command: ADDRESS_SERVER }, 80)
    await untilBalanced(lab, scheduler, 'mynet', 3)
  }))
  await untilEqual(lab)
})

lab.test('the same under load', async t => {
  const server = await iperfServer(lab, 'node3/b')
  // The window keeps queues from overflowing, which could drop the traced packet.
  const load = lab.start('node1/a', 'iperf3', '--client', B, '--forceflush', '-t', '0', '-P', '2', '-w', '128K')
  await until('data flows', () => load.stdout.includes('[SUM]'))
  await checkWays(t, lab)
  t.equal(load.stderr, '', 'the load has lasted')
  await load.stop()
  await server.stop()
})

lab.test('many packets of the same way are counted together', async t => {
  const running = lab.start('node1', 'tapmesh', 'trace', '--from', 'a', '--to', 'b', '--count', '5',
    '--timeout', '60s')
  await until('it waits', () => running.stderr.includes('waiting'))
  await ping(lab, 'node1/a', B, '-c5', '-i0.05', '-W2')
  t.equal(await running.exited(), 0)
  t.match(running.stdout,
    /^5 × ping a → b, network mynet: answered in \S+ .?s to \S+ .?s\n {5}0 µs {2}node1 {3}a sends to b\n/)
  t.match(running.stdout, /\nClocks of node1 and node3 aligned to within \S+ .?s\.\n$/)
  t.notOk(running.stdout.includes('\u001b'), 'no colours where no terminal is')
})

lab.test('a packet that is lost between two nodes is missed there', async t => {
  await lab.sh('node3', `nft add table ip closed
    nft add chain ip closed in '{ type filter hook input priority -300 ; }'
    nft add rule ip closed in udp dport 4789 drop`)
  const { views: [view] } = await trace(lab, 'node1', ['--from', 'a', '--to', 'b'],
    () => ping(lab, 'node1/a', B, '-c1', '-W1'))
  await lab.out('node3', 'nft', 'delete', 'table', 'ip', 'closed')
  t.equal(view!.outcome, 'lost between node1 and node3')
  t.same(way(view!), [...PINGED.slice(0, 2), 'node3 NEVER ARRIVED from node1'])
  await untilReached(lab, 'node1/a', B)
})

for (const service of ['rr', 'lc']) {
  lab.test(`${COUNT} connections go where it was foretold: ${service}`, async t => {
    const { backends, flows, wrong } = await foretell(lab, 'node1/a', service, COUNT, SEED)
    t.comment(`TAPMESH_SEED=${SEED}: ${JSON.stringify(backends)}`)
    t.same(wrong, [])
    t.equal(flows, COUNT)
    t.equal(Object.keys(backends).length, 3)
  })
}

lab.test('what would happen is shown without sending anything', async t => {
  // The connections of the previous tests may still be closing. The pings follow their last segments.
  await until('a has closed its connections', async () => await lab.out('node1/a', 'ss', '-Htn', 'dport = :80') === '')
  for (const address of [B, C]) await ping(lab, 'node1/a', address)
  // Only IPv4: kernels send ARP and IPv6 on their own.
  const frames = await tcpdump(lab, 'node1', 'eth1', 'udp port 4789 and udp[28:2] == 0x0800')
  const before = await lab.count('node1', 'flows.made')
  const said = await lab.tapmesh('node1', 'trace', '--what-if', 'icmp a > b')
  t.equal(said, ['ping a → b, network mynet: would reach b', '  node1   a sends to b',
    '          through the tunnel to node3', '  node3   arrives from node1', '          delivered to b'].join('\n'))
  t.match(await lab.tapmesh('node2', 'trace', '--what-if', 'tcp a > db:5432'),
    /: dropped\n[^]*vip_no_backend[^]*Next step: tapmesh service ps db$/)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', 'tcp 192.168.56.1 > node2:8080'),
    /^tcp client → node2:8080, network ingress: would reach web\.1\n/)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', 'udp a > 198.51.100.8:53'),
    /: would leave through egress on node1/)
  t.match(await lab.tapmesh('node3', 'trace', '--what-if', 'icmp b > a'),
    /: would be forwarded to node1, which this node cannot query\n/)
  t.equal(await lab.count('node1', 'flows.made'), before)
  await frames.stop()
  t.same(frames.frames().filter(frame => frame.includes(Buffer.from([10, 0, 1]))), [])
})

lab.test('a VTEP that is no node never sees a mark', async t => {
  await lab.sh('client', `ip link add name vx0 address 02:42:0a:00:01:65 mtu 1450 type vxlan id 4097 local 192.168.56.1 \
      dev eth1 dstport 4789
    for node in 11 12 13; do bridge fdb append 00:00:00:00:00:00 dst 192.168.56.$node dev vx0; done
    ip address add ${PEER}/24 dev vx0
    ip link set dev vx0 up`)
  await lab.client('node1').addVtep({ address: '192.168.56.1' })
  const isMarked = 'udp port 4789 and udp[10:2] != 0'
  const [strange, between] = await Promise.all([tcpdump(lab, 'client', 'eth1', `${isMarked} and dst 192.168.56.1`),
    tcpdump(lab, 'node1', 'eth1', isMarked)])
  const { views } = await trace(lab, 'node1', ['--from', 'a', '--count', '2'], async () => {
    await ping(lab, 'node1/a', PEER)
    await ping(lab, 'node1/a', B)
  })
  t.same(views.map(({ to }) => to).includes(PEER), true)
  await until('nodes mark what they follow', () => between.frames().length > 0)
  t.same(strange.frames(), [])
  await lab.client('node1').removeVtep({ address: '192.168.56.1' })
  await lab.out('client', 'ip', 'link', 'delete', 'dev', 'vx0')
})

lab.test('a worker sees its own packets only, and reports that', async t => {
  const others = lab.start('node1/a', 'ping', '-i0.2', C)
  const { code, stderr, views } = await trace(lab, 'node3', ['--timeout', '3s'],
    () => until('other nodes exchange packets', () => others.stdout.includes('bytes from')))
  await others.stop()
  t.same(views, [])
  t.equal(code, 1)
  t.match(stderr, /this node is a worker: only its own packets are shown/)
  t.match(stderr, /no matching packets in 3 s/)
  // A worker cannot know that another node is stalled, and stops waiting for its reply after 2 s.
  const own = await until('node1 replies in time', async () =>
    (await trace(lab, 'node3', ['--from', 'b'], () => ping(lab, 'node3/b', A))).views
      .find(({ verdict }) => verdict !== 'left'))
  t.same(way(own), ['node3 b sends to a', 'node3 through the tunnel to node1', 'node3 arrives from node1',
    'node3 delivered to b'])
})

lab.test('unknown names are reported with the known ones; Ctrl-C ends a trace', async t => {
  const { code, stderr } = await lab.run('node1', 'tapmesh', 'trace', '--from', 'nobody')
  t.equal(code, 1)
  t.match(stderr, new RegExp('^tapmesh: task, service or node "nobody" not found; tasks: a, b, c, .*; '
    + 'services: db, lc, rr, web; nodes: node1, node2, node3$', 'm'))
  const said = await lab.sh('node1', `
    tapmesh trace --from a --timeout 1h 2>/run/said & trace=$!
    for n in $(seq 900); do grep -q ^waiting /run/said && break; sleep 0.1; done
    kill -INT $trace
    wait $trace || echo "exit $?"
    grep -v -e ^waiting -e 'has not responded in' /run/said || true`)
  t.equal(said, 'exit 1\n', 'nothing was seen, and nothing is complained about')
})
