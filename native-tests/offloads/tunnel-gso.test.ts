// Tunnel GSO between the nodes of a cluster, with the default setting.
import { writeFileSync } from 'node:fs'
import { deployNetwork, untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { streamServer, untilStreams } from '../harness/stream-server.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { until } from '../harness/wait.ts'
import { publish } from '../networking/ingress-lab.ts'
import { withFault } from '../observability/fault-lab.ts'
import { BYTES, checkUsesTun, framesThroughTun, hasTunnelGso, untilReason } from './tunnel-gso-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['curl', 'tcpdump', 'nft', 'ethtool', 'sysctl'] } })
const B = 'node2/b'
const NODE2 = '192.168.56.12'
const URL = 'http://10.0.1.11:8000'
const SEGMENT_BYTES = 1398

/** A connection that outlasts the test. */
const startStream = () => lab.start(B, 'curl', '-sS', '-o', '/dev/null', '--limit-rate', '20M', `${URL}/${1e12}`)

lab.test('bulk TCP uses tm-gso, also with strict reverse path filtering, and status shows that', async t => {
  await lab.out('node1', 'sysctl', '-w', 'net.ipv4.conf.all.rp_filter=1')
  t.equal(await lab.out('node1', 'sysctl', '-n', 'net.ipv4.conf.all.forwarding'), '0\n')
  await deployNetwork(lab, 'mynet')
  await lab.runTask('node1', 'a', 'mynet,ip=10.0.1.11', ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilStreams(lab, B, URL)
  await checkUsesTun(t, lab, B, URL)
  const line = await hasTunnelGso(lab) ? `Tunnel GSO in use (the probe passed): ${NODE2}` : 'Tunnel GSO not in use (req'
  await until(`status says "${line}"`, async () => {
    await framesThroughTun(lab, B, URL)
    return (await lab.tapmesh('node1', 'status')).includes(line)
  })
})

lab.test('tcpdump on port 4789 shows standard VXLAN', async t => {
  const capture = await tcpdump(lab, 'node2', 'eth1', `${TUNNELLED} and dst host ${NODE2} and greater 1600`,
    '-s', '128')
  await checkUsesTun(t, lab, B, URL)
  await capture.stop()
  const { networks, underlay } = await lab.status('node1')
  const sourcePorts = [...underlay.sourcePorts, ...underlay.bulkSourcePorts!]
  t.ok(capture.frames().every(frame => frame[22] === 64 && sourcePorts.includes(frame.readUInt16BE(34))),
    'the TTL and source ports of the sockets')
  writeFileSync(lab.path('node2', '/run/bulk.pcap'), capture.file())
  const [outer, inner] = (await lab.sh('node2', 'tcpdump -nr - </run/bulk.pcap | tail -n 2')).split('\n')
  const { vni } = networks.find(({ name }) => name === 'mynet')!
  t.match(outer, new RegExp(`IP 192.168.56.11.\\d+ > ${NODE2}.4789: VXLAN, flags \\[I\\] \\(0x08\\), vni ${vni}$`))
  t.match(inner, /^IP 10\.0\.1\.11\.8000 > 10\.0\.1\.12\.\d+: Flags/)
})

lab.test('capture and trace see the traffic', async t => {
  const stream = startStream()
  await untilReason(lab, NODE2, /passed/)
  const captured = await lab.tapmesh('node1', 'capture', '--network', 'mynet', '-c', '2', 'tcp src port 8000')
  t.match(captured, /10\.0\.1\.11[.:]8000 > 10\.0\.1\.12/)
  const trace = lab.start('node2', 'tapmesh', 'trace', '--from', 'b', '--to', 'a', '--timeout', '10m')
  await until('the trace shows a connection', async () => {
    await framesThroughTun(lab, B, URL, 1_000_000)
    return /through the tunnel to node1[^]*delivered to a/.test(trace.stdout)
  })
  await Promise.all([trace.stop(), stream.stop()])
}, { libpcap: true })

lab.test('an injected fault sees every segment', async t => {
  await checkUsesTun(t, lab, B, URL)
  const { passed } = await withFault(lab, '--to node2 --network mynet --delay 1ms', async () => {
    t.equal(await framesThroughTun(lab, B, URL), 0)
  })
  t.ok(passed >= BYTES / SEGMENT_BYTES, `${passed} frames`)
})

lab.test('a VIP, and a published port whose node forwards the packets to a client', async t => {
  await publish(lab, { name: 'files', replicas: 1, networks: [{ network: 'mynet' }],
    constraints: ['node.hostname==node1'], ports: [{ published: 8080, target: 80 }], command: streamServer(80) })
  const vip = await untilBalanced(lab, 'files', 'mynet', 1)
  for (const [where, url] of [[B, `http://${vip}`], ['client', `http://${NODE2}:8080`]] as const) {
    await untilStreams(lab, where, url)
    await checkUsesTun(t, lab, where, url)
  }
})

lab.test('a connection survives when the forward policy becomes drop', async t => {
  const stream = startStream()
  const before = await lab.count('node1', 'frames.tunnel_gso')
  await until('the connection uses tm-gso', async () =>
    !await hasTunnelGso(lab) || await lab.count('node1', 'frames.tunnel_gso') > before)
  await lab.out('node1', 'nft',
    'table ip closed { chain forward { type filter hook forward priority 0; policy drop; }; }')
  await untilReason(lab, NODE2, /lost; check that the firewall forwards packets from tm-gso/)
  const received = await lab.count('node2', 'octets.tap_out')
  await until('the connection continues', async () => await lab.count('node2', 'octets.tap_out') > received + BYTES)
  t.equal(stream.stderr, '')
  await stream.stop()
  t.equal(await framesThroughTun(lab, B, URL), 0)
})
