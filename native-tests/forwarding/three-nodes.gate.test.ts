// The main promise: three nodes, one network, and ordinary programs that reach each other.
// job: forwarding 1
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { curl, iperf, iperfServer, ping, pingEach, untilListens, untilReached } from '../harness/traffic.ts'
import { echoUdp } from '../harness/udp-echo.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'

const lab = useLab({ nodes: 3, timers: NO_RECONCILING, needs: {
  tools: ['ping', 'curl', 'iperf3', 'tcpdump', 'ethtool', 'perl', 'ss'],
} })
const OCTETS_MIN = 1_000_000
/** iperf3 ends when the sender has written everything; the small window limits what is still in flight then. */
const TRANSFER = ['--bytes', '8M', '--window', '256K']
const UDP_OCTETS = 2_000_000

const MESH = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }

/** Each node's web server, and where a user of that node stands. */
const WEB = new Map([['node1', '10.0.1.11'], ['node2', '10.0.1.12'], ['node3', '10.0.1.13']])
const pairs = [...WEB.keys()].flatMap(from => [...WEB.keys()]
  .filter(to => to !== from).map(to => [from, to] as const))

lab.test('a network and a web server on each node', async t => {
  await resetUnderlay(lab)
  await lab.createNetwork('mesh', lab.nodes, { ipv6: true, subnet6: MESH.subnet6 })
  for (const [node, address] of WEB) {
    await lab.runTask(node, 'web', `mesh,ip=${address}`, 'tapmesh', 'whoami', '--port', '80')
  }
  const vnis = await Promise.all(lab.nodes.map(async node => (await lab.status(node)).networks[0]))
  t.match(vnis, Array.from({ length: 3 }, () => ({ vni: 4097, subnet: '10.0.1.0/24', mtu: 1450 })))
  for (const node of lab.nodes) await untilListens(lab, `${node}/web`, 80)
})

for (const { name, flag, inNetwork } of FAMILIES) {
  lab.test(`${name}: ping reaches every node from every node`, async t => {
    for (const [from, to] of pairs) {
      const { received, text } = await pingEach(lab, `${from}/web`, inNetwork(MESH, WEB.get(to)!), 3, flag)
      t.equal(received, 3, `${from} to ${to}: ${text}`)
    }
  })
}

lab.test('a ping crosses the underlay as VXLAN on UDP port 4789', async t => {
  const capture = await tcpdump(lab, 'node2', 'eth1', `${TUNNELLED} and udp[28:2] = 0x0800 and udp[39] = 1`)
  t.equal((await ping(lab, 'node1/web', '10.0.1.12')).received, 1)
  await capture.atLeast(2)
  await capture.stop()
  const addresses = (frame: Buffer, at: number) => [at, at + 4].map(n => frame.subarray(n, n + 4).join('.')).join(' > ')
  t.same(capture.frames().map(frame =>
    [addresses(frame, 26), frame.readUInt16BE(36), frame.toString('hex', 42, 50), addresses(frame, 76)]), [
    ['192.168.56.11 > 192.168.56.12', 4789, '0800000000100100', '10.0.1.11 > 10.0.1.12'],
    ['192.168.56.12 > 192.168.56.11', 4789, '0800000000100100', '10.0.1.12 > 10.0.1.11'],
  ])
})

lab.test('each node has learned where the others are', async t => {
  const table = await lab.tapmesh('node1', 'fdb', 'ls')
  t.match(table, /mesh +02:42:0a:00:01:0c +192\.168\.56\.12/)
  t.match(table, /mesh +02:42:0a:00:01:0d +192\.168\.56\.13/)
})

for (const { name, headerBytes, host, inNetwork } of FAMILIES) {
  const addressOf = (node: string): string => inNetwork(MESH, WEB.get(node)!)
  const length = 1450 - headerBytes - 8

  lab.test(`${name}: curl gets the page of every node, and is seen from its own address`, async t => {
    for (const [from, to] of pairs) {
      const page = await curl(lab, `${from}/web`, `http://${host(addressOf(to))}/path?query`)
      const { hostname } = await lab.task(to, 'web')
      t.equal(page.split('\n')[0], `Hostname: ${hostname}`, `${from} to ${to}`)
      t.match(page, `IP: ${addressOf(to)}\n`)
      t.match(page, `\nRemoteAddr: ${host(addressOf(from))}:`)
      t.match(page, /^GET \/path\?query HTTP\/1\.1$/m)
      t.match(page, `Host: ${host(addressOf(to))}\n`)
    }
  })

  lab.test(`${name}: iperf3 runs in both directions, and between two pairs at once`, async t => {
    const servers = [await iperfServer(lab, 'node1/web'), await iperfServer(lab, 'node2/web')]
    const results = [
      await iperf(lab, 'node2/web', addressOf('node1'), ...TRANSFER),
      await iperf(lab, 'node3/web', addressOf('node1'), ...TRANSFER, '--reverse'),
      ...await Promise.all([
        iperf(lab, 'node3/web', addressOf('node1'), ...TRANSFER, '--parallel', '4'),
        iperf(lab, 'node1/web', addressOf('node2'), ...TRANSFER),
      ]),
    ]
    for (const { end } of results) t.ok(end.sum_received.bytes >= OCTETS_MIN)
    await Promise.all(servers.map(server => server.stop()))
  })

  lab.test(`${name}: iperf3 with UDP, in packets that fill the MTU`, async t => {
    const server = await iperfServer(lab, 'node2/web')
    // In reverse the run ends when the receiver has all the bytes, however many datagrams a full queue drops.
    const { end } = await iperf(lab, 'node1/web', addressOf('node2'), '--udp', '--reverse', '--bitrate', '40M',
      '--length', String(length), '--bytes', String(UDP_OCTETS))
    t.ok(end.sum_received.bytes >= UDP_OCTETS, `${end.sum_received.bytes} bytes`)
    await server.stop()
    const count = Math.ceil(UDP_OCTETS / length)
    const address = addressOf('node1')
    t.equal(await echoUdp(lab, { from: 'node2/web', to: 'node1/web', address, length, count }), count)
  })
}

lab.test('a node that left the network is not reached, and is when it is back', async t => {
  await lab.client('node3').removeTask('web', true)
  t.equal((await ping(lab, 'node1/web', '10.0.1.13', '-c1', '-W1')).received, 0)
  await lab.bareTask('node3', 'web', 'mesh,ip=10.0.1.13')
  await untilReached(lab, 'node1/web', '10.0.1.13')
  await untilReached(lab, 'node3/web', '10.0.1.12')
})
