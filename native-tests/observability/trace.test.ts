// Where did my packet go, and why? Traces of real packets over three nodes, as a user asks for them; and what is
// foretold of a packet is what then happens.
// May run beside another test.
import type { BalancedView } from '../../src/daemon/lb/views.ts'
import type { TraceView } from '../../src/daemon/trace/views.ts'
import { tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { ADDRESS_SERVER, foretell } from './foretold.ts'
import { useLab } from '../harness/lab.ts'
import { untilLed, untilRunning } from '../harness/services.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { curl, iperf, iperfServer, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'none',
  needs: { tools: ['ping', 'curl', 'iperf3', 'tcpdump', 'ip', 'python3'], links: ['vxlan'] } })
const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
const QUICK = ['-q', '--update-monitor', '200ms']
const [A, B, C] = ['10.0.1.11', '10.0.1.12', '10.0.1.13']
/** A kernel device that is named as a VTEP by hand. */
const PEER = '10.0.1.101'
const COUNT = 100

/** Virtual addresses of the services. */
const vips = new Map<string, string>()

type Traced = { views: TraceView[]; code: number; stderr: string }

/** Waits until it is watched, lets packets pass, and answers what was seen. */
async function trace(node: string, words: readonly string[], act: () => Promise<unknown>): Promise<Traced> {
  const running = lab.start(node, 'tapmesh', 'trace', '--json', ...words)
  await until(`${node} waits for packets`, () => /^waiting /m.test(running.stderr))
  await act()
  const code = await running.ended
  const views = running.stdout.split('\n').filter(line => line !== '').map(line => JSON.parse(line) as TraceView)
  return { views, code, stderr: running.stderr }
}

/** "node1 a sends to b" of each step. */
const way = ({ steps }: TraceView): string[] => steps.map(({ node, text }) => `${node} ${text}`)

lab.test('two managers and a worker, with tasks and services', async () => {
  await lab.tapmesh('node1', 'init', '--cluster', 'lab')
  await lab.tapmesh('node2', 'join', '--token', await tokenOf(lab, 'node1', 'manager'), '192.168.56.11')
  await lab.tapmesh('node3', 'join', '--token', await tokenOf(lab, 'node1', 'worker'), '192.168.56.11')
  await untilWhole(lab)
  await lab.tapmesh('node1', 'network', 'create', 'mynet')
  await untilEqual(lab)
  await lab.runTask('node1', 'a', `mynet,ip=${A}`, 'sleep', '1000000')
  await lab.runTask('node3', 'b', `mynet,ip=${B}`, 'sleep', '1000000')
  await lab.runTask('node2', 'c', `mynet,ip=${C}`, 'sleep', '1000000')
  const whoami = ['--', 'tapmesh', 'whoami', '--port', '80']
  await lab.tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'web', '--network', 'mynet', '-p', '8080:80',
    '--constraint', 'node.hostname==node2', ...whoami)
  for (const scheduler of ['rr', 'lc']) {
    await lab.tapmesh('node1', 'service', 'create', ...QUICK, '--name', scheduler, '--network', 'mynet',
      '--replicas', '3', '--lb-scheduler', scheduler, '--', ...ADDRESS_SERVER)
  }
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'db', '--network', 'mynet', '--replicas', '0',
    '--', 'sleep', '9')
  await untilRunning(lab, 'node1', 'web', 1)
  await untilLed(lab, 'web', 1)
  await untilReached(lab, 'node1/a', B)
  await untilReached(lab, 'node1/a', C)
  for (const { network, service, vip } of await lab.api<BalancedView[]>('node1', 'lb/services')) {
    if (network === 'mynet') vips.set(service, vip)
  }
})

const PINGED = [
  'node1 a sends to b', 'node1 through the tunnel to node3', 'node3 arrives from node1', 'node3 into b',
  'node3 b answers', 'node3 through the tunnel to node1', 'node1 arrives from node3', 'node1 into a',
]
const ASKED = [
  'node1 a sends to service web:80',
  'node1 new connection, its turn: web.1 (ADDRESS:80), through the tunnel to node2',
  'node2 arrives from node1', 'node2 into web.1', 'node2 web.1 answers', 'node2 through the tunnel to node1',
  'node1 arrives from node2', 'node1 into a',
]
const PUBLISHED = [
  'node1 192.168.56.1 asks port 8080, published for service web',
  'node1 new connection, its turn: web.1 (ADDRESS:80), through the tunnel to node2',
  'node2 arrives from node1', 'node2 into web.1', 'node2 web.1 answers', 'node2 through the tunnel to node1',
  'node1 arrives from node2', 'node1 shown as 192.168.56.11:8080 again, back to the client',
]
const nameless = (steps: string[]): string[] => steps.map(step => step.replace(/\(10\.0\.\d+\.\d+:/, '(ADDRESS:'))

async function checkWays(t: { same(a: unknown, b: unknown, text?: string): void; equal(a: unknown, b: unknown): void },
): Promise<void> {
  const pinged = await trace('node1', ['--from', 'a', '--to', 'b', '--proto', 'icmp'], () => ping(lab, 'node1/a', B))
  t.same(pinged.views.map(way), [PINGED])
  t.equal(pinged.views[0]!.verdict, 'answered')
  const asked = await trace('node2', ['--from', 'a', '--to', 'web', '--proto', 'tcp', '--dport', '80'],
    () => curl(lab, 'node1/a', `http://${vips.get('web')}/`))
  t.same(asked.views.map(view => nameless(way(view))), [ASKED], 'asked on another manager')
  const published = await trace('node1', ['--to', 'web', '--dport', '8080'],
    () => curl(lab, 'client', 'http://192.168.56.11:8080/'))
  t.same(published.views.map(view => nameless(way(view))), [PUBLISHED])
}

lab.test('a ping, a request to a service, and one to a published port are told hop by hop', checkWays)

lab.test('the same under load', async t => {
  const server = await iperfServer(lab, 'node3/b')
  const load = iperf(lab, 'node1/a', B, '-t', '8', '-P', '2')
  await checkWays(t)
  await load
  await server.stop()
})

lab.test('many packets of the same way are counted together', async t => {
  const running = lab.start('node1', 'tapmesh', 'trace', '--from', 'a', '--to', 'b', '--count', '5')
  await until('it waits', () => running.stderr.includes('waiting'))
  await ping(lab, 'node1/a', B, '-c5', '-i0.05', '-W2')
  t.equal(await running.ended, 0)
  t.match(running.stdout, /^5 × ping a → b, network mynet: answered in \S+ .s to \S+ .s\n {5}0 µs {2}node1 {3}a sends to b\n/)
  t.match(running.stdout, /\nClocks of node1 and node3 aligned to \S+ .s\.\n$/)
  t.notOk(running.stdout.includes('\u001b'), 'no colours where no terminal is')
})

lab.test('a drop is told with its reason, and where to look', async t => {
  const { views: [view] } = await trace('node1', ['--from', 'a', '--to', 'db', '--proto', 'tcp'],
    () => lab.run('node1/a', 'curl', '--max-time', '5', `http://${vips.get('db')}:5432/`))
  t.equal(view!.verdict, 'dropped')
  t.same(way(view!), ['node1 a sends to service db:5432',
    'node1 DROPPED: no task of it takes connections (vip_no_backend)', 'node1 a is told: host unreachable'])
  t.equal(view!.lookAt, 'tapmesh service ps db')
  const dropped = await trace('node1', ['--dropped', '--from', 'b'],
    () => lab.run('node3/b', 'ping', '-c1', '-W1', '10.0.1.250'))
  t.match(dropped.views[0]!.steps.at(-1), { node: 'node3', reason: 'unknown_address',
    text: 'DROPPED: nobody in the network has this address (unknown_address)' })
})

lab.test('a packet that is lost between two nodes is missed there', async t => {
  await lab.sh('node3', `nft add table ip closed
    nft add chain ip closed in '{ type filter hook input priority -300 ; }'
    nft add rule ip closed in udp dport 4789 drop`)
  const { views: [view] } = await trace('node1', ['--from', 'a', '--to', 'b'], () => ping(lab, 'node1/a', B))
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

lab.test('what would happen is told without sending anything', async t => {
  const frames = await tcpdump(lab, 'node1', 'eth1', 'udp port 4789')
  const before = await lab.count('node1', 'flows.made')
  const said = await lab.tapmesh('node1', 'trace', '--what-if', 'icmp a > b')
  t.equal(said, ['ping a → b, network mynet: would reach b', '  node1   a sends to b',
    '          through the tunnel to node3', '  node3   arrives from node1', '          into b'].join('\n'))
  t.match(await lab.tapmesh('node2', 'trace', '--what-if', 'tcp a > db:5432'), /: dropped\n[^]*vip_no_backend[^]*Look at: tapmesh service ps db$/)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', 'tcp 192.168.56.1 > node2:8080'),
    /^tcp client → node2:8080, network ingress: would reach web\.1\n/)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', 'udp a > 198.51.100.8:53'), /: would leave by the way out of node1/)
  t.match(await lab.tapmesh('node3', 'trace', '--what-if', 'icmp b > a'), /: would go on to node1, where this node cannot look\n/)
  t.equal(await lab.count('node1', 'flows.made'), before)
  t.same(frames.frames().filter(frame => frame.includes(Buffer.from([10, 0, 1]))), [])
})

lab.test('a VTEP that is no node never sees a mark', async t => {
  await lab.sh('client', `ip link add vx0 address 02:42:0a:00:01:65 mtu 1450 type vxlan id 4097 local 192.168.56.1 \
      dev eth1 dstport 4789
    for node in 11 12 13; do bridge fdb append 00:00:00:00:00:00 dst 192.168.56.$node dev vx0; done
    ip address add ${PEER}/24 dev vx0
    ip link set vx0 up`)
  await lab.tapmesh('node1', 'vtep', 'add', '192.168.56.1')
  const isMarked = 'udp port 4789 and udp[10:2] != 0'
  const [strange, between] = await Promise.all([tcpdump(lab, 'client', 'eth1', `${isMarked} and dst 192.168.56.1`),
    tcpdump(lab, 'node1', 'eth1', isMarked)])
  const { views } = await trace('node1', ['--from', 'a', '--count', '2', '--timeout', '20s'], async () => {
    await untilReached(lab, 'node1/a', PEER)
    await ping(lab, 'node1/a', B)
  })
  t.same(views.map(({ to }) => to).includes(PEER), true)
  await until('nodes mark what they follow', () => between.frames().length > 0)
  t.same(strange.frames(), [])
})

lab.test('a worker sees its own packets only, and says so', async t => {
  const { code, stderr, views } = await trace('node3', ['--timeout', '3s'], () => ping(lab, 'node1/a', C, '-c3', '-i0.2'))
  t.same(views, [])
  t.equal(code, 1)
  t.match(stderr, /this node is a worker: only its own packets are seen/)
  t.match(stderr, /nothing was seen in 3 s/)
  const own = await trace('node3', ['--from', 'b'], () => ping(lab, 'node3/b', A))
  t.same(way(own.views[0]!), ['node3 b sends to a', 'node3 through the tunnel to node1', 'node3 arrives from node1',
    'node3 into b'])
})

lab.test('unknown names are told with what there is; Ctrl-C ends a trace', async t => {
  const { code, stderr } = await lab.run('node1', 'tapmesh', 'trace', '--from', 'nobody')
  t.equal(code, 1)
  t.match(stderr, /^tapmesh: no task, service or node nobody; tasks: a, b, c, .*; services: db, lc, rr, web; nodes: node1, node2, node3$/m)
  const said = await lab.sh('node1', `
    tapmesh trace --from a --timeout 1h 2>/run/said & trace=$!
    for n in $(seq 300); do grep -q ^waiting /run/said && break; sleep 0.1; done
    kill -INT $trace
    wait $trace || echo "exit $?"
    grep -v ^waiting /run/said || true`)
  t.equal(said, 'exit 1\n', 'nothing was seen, and nothing is complained about')
})
