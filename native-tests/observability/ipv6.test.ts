// The diagnostic commands with IPv6 traffic, on two dual-stack nodes and an IPv6-only one.
import { untilEqual } from '../harness/cluster.ts'
import { deploy, untilBalanced, WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { untilLed } from '../harness/services.ts'
import { curl, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { A, ASKED, B, nameless, PINGED, request, trace, way } from './trace-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: '3', needs: { tools: ['ping', 'curl', 'nft'], rawSocket: true } })
const B6 = 'fd00:1::c'
const PUBLISHED = 'http://[fd00:56::11]:8080/'
let vip6 = ''

lab.test('tasks and a service in a dual-stack network', async () => {
  await lab.client('node1').createNetwork({ name: 'mynet', ipv6: true, subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' })
  await deploy(lab, { name: 'web', networks: [{ network: 'mynet' }], ports: [{ published: 8080, target: 80 }],
    constraints: ['node.hostname==node2'], command: WHOAMI }, 80)
  await untilLed(lab, 'web', 1)
  vip6 = `fd00:1::${Number((await untilBalanced(lab, 'web', 'mynet', 1)).split('.')[3]).toString(16)}`
  await lab.bareTask('node1', 'a', `mynet,ip=${A}`)
  await lab.bareTask('node3', 'b', `mynet,ip=${B}`)
  await untilEqual(lab)
  await untilReached(lab, 'node1/a', B6)
  await until('the published port', () => curl(lab, 'client', PUBLISHED).then(() => true, () => false))
})

lab.test('trace follows a ping, a request to a VIP and a translated request', async t => {
  const pinged = await trace(lab, 'node1', ['--from', 'a', '--to', 'b', '--proto', 'icmp'], () => ping(lab, 'node1/a', B6))
  t.same(pinged.views.map(way), [PINGED])
  const asked = await trace(lab, 'node3', ['--to', vip6], () => request(lab, 'node1/a', `http://[${vip6}]/`))
  t.same(asked.views.map(view => nameless(way(view))), [ASKED])
  const published = await trace(lab, 'node1', ['--to', 'web', '--dport', '8080'], () => request(lab, 'client', PUBLISHED))
  t.same(published.views.map(view => nameless(way(view))), [[
    'node1 fd00:56::1 sends to port 8080, published by service web',
    'node1 translated to IPv4, new connection, round robin: web.1 (ADDRESS:80), through the tunnel to node2',
    'node2 arrives from node1', 'node2 delivered to web.1', 'node2 web.1 replies', 'node2 through the tunnel to node1',
    'node1 arrives from node2', 'node1 translated to IPv6, source rewritten to [fd00:56::11]:8080, back to the client',
  ]])
})

lab.test('trace explains a drop, and simulates packets', async t => {
  const { views } = await trace(lab, 'node1', ['--dropped', '--from', 'a', '--to', 'fd00:1::99'],
    () => lab.run('node1/a', 'ping', '-c1', '-W1', 'fd00:1::99'))
  t.match(views[0]!.steps, [{ text: 'a sends a neighbor solicitation for fd00:1::99' }, { reason: 'unknown_address' }])
  for (const [packet, outcome] of [['icmp6 a > b', 'would reach b'], ['tcp6 b > web:80', 'would reach web.1'],
    ['tcp fd00:56::1 > node3:8080', 'would reach web.1'], ['icmp a > fd00:1::99', 'dropped']]) {
    t.equal((await lab.client('node1').whatIf({ packet })).outcome, outcome, packet)
  }
})

lab.test('capture shows IPv6 on the underlay and at hops', async t => {
  for (const [words, line] of [
    [['ip6 and udp port 4789 and ip6[68:2] == 0x86dd and ip6[110] == 128'], /fd00:56::11\.\d+ > fd00:56::13\.4789: VXLAN .* > fd00:1::c: ICMPv6 echo/],
    [['--node', 'node3', '--hop', 'from-tunnel', 'icmp6 and ip6[40] == 128'], /node3 .*fd00:1::b > fd00:1::c: ICMPv6 echo/],
  ] as const) {
    const capture = lab.start('node1', 'tapmesh', 'capture', '-c', '1', ...words)
    await until('a captured packet', async () => (await ping(lab, 'node1/a', B6), capture.stdout.includes('\n')))
    t.match(capture.stdout, line)
  }
})

lab.test('ping, top, the metrics and doctor know both families', async t => {
  t.match(await lab.tapmesh('node1', 'ping', '-6', '-c1', '--from', 'a', 'b'), `From a to b (${B6}, network mynet)`)
  t.match(await lab.client('node3').ping(vip6, { count: 1 }), { kind: 'service', from: 'b' })
  t.match(await lab.tapmesh('node1', 'top'), /^node1 +node3 +mynet /m)
  t.match(await lab.sh('node3', 'curl -s --unix-socket /run/tapmesh/tapmesh.sock http://tapmesh/v1/metrics'),
    /^tapmesh_link_transmit_frames_total\{network="mynet",peer="node1"\} [1-9]/m)
  const { checks } = await lab.client('node1').doctor()
  t.same(checks.flatMap(({ findings }) => findings), [])
})

lab.test('lb rules shows the family of a published port', async t => {
  await lab.tapmesh('node1', 'service', 'update', '-d', '--publish-add', 'published=8081,target=80,family=ipv4', 'web')
  const rules = () => lab.tapmesh('node1', 'lb', 'rules', '--format', '{{.Address}} {{.Ports}} {{.Family}}')
  await until('the new port', async () => (await rules()).includes('8081'))
  t.match(await rules(), /^\* 8080 both$/m)
  t.match(await rules(), /^0\.0\.0\.0 8081 ipv4$/m)
})

lab.test('doctor names an unknown IPv6 sender', async t => {
  const { vni } = (await lab.status('node3')).networks.find(({ name }) => name === 'mynet')!
  const packet = `08000000${vni.toString(16).padStart(6, '0')}00 ffffffffffff 020000000001 9000 ${'00'.repeat(46)}`
  const sender = lab.start('client', 'python3', '-c', `import socket, time
udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
while True:
    udp.sendto(bytes.fromhex('${packet}'), ('fd00:56::13', 4789))
    print('sent', flush=True)
    time.sleep(0.1)`)
  t.teardown(() => sender.stop())
  await until('the sender has started', () => sender.stdout.includes('sent'))
  const { checks } = await lab.client('node3').doctor()
  t.match(checks.flatMap(({ findings }) => findings), [{ text: /^unknown VTEP fd00:56::1 sends packets to UDP port 4789/ }])
})
