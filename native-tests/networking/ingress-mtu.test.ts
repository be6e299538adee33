// Long responses through published ports when a path is narrow. It changes MTUs, so it is the last file of its lab.
// job: flows 4
import type { Test } from 'tap'
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { type Deployment, undeploy } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { type Device, sizesTold, sumOf, SYNS, whileWide } from '../harness/segment-size.ts'
import { placeOf } from '../harness/services.ts'
import { download, streamHash, streamServer } from '../harness/stream-server.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { curl } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { TASKS } from './balancing.ts'
import { addressOf, ingressAddressOf, linksOf, publish } from './ingress-lab.ts'
import { narrowPath } from './narrow-path.ts'

const OCTETS = 100_000
const NARROW = 1400
const VXLAN = 50
const BOTH_MODES: Deployment['ports'] =
  [{ published: 8083, target: 80 }, { published: 8084, target: 80, source: 'preserve' }]
const LONG_SERVER = `use IO::Socket::INET; my $l = IO::Socket::INET->new(LocalPort => 80,
    Listen => 9, ReuseAddr => 1) or die "$@";
  while (my $c = $l->accept) { while (<$c>) { last if /^\\r?$/ }
    print $c "HTTP/1.0 200 OK\\r\\n\\r\\n", "x" x ${OCTETS}; close $c }`

const lab = useLab({ nodes: 3, peers: 'cluster',
  needs: { rawSocket: true, tools: ['curl', 'perl', 'ip', 'ss', 'sha256sum', 'tcpdump', 'tshark'] } })

async function untilMeasured(): Promise<void> {
  for (const node of lab.nodes) {
    await until(`${node} has measured the narrow underlay`, async () =>
      (await lab.out(node, 'ip', 'link', 'show', 'dev', 'tm-ingress')).includes(` mtu ${NARROW - VXLAN} `))
  }
}

lab.test('of a path to a client that is narrower than the tunnels tasks hear', async t => {
  await publish(lab, { name: 'wide', replicas: TASKS, ports: BOTH_MODES, command: streamServer(80) })
  const node = 'node1'
  const restore = await narrowPath(lab, node, '192.168.56.1', 1200)
  for (const port of [8083, 8084]) {
    const sums = await Promise.all(Array.from({ length: TASKS }, () =>
      download(lab, 'client', `http://${addressOf(node)}:${port}`, OCTETS)))
    t.same(new Set(sums), new Set([streamHash(OCTETS)]), `port ${port}`)
  }
  await restore()
  await undeploy(lab, 'wide')
})

/**
 * An open connection, which requests a long response when a line is written to it. That is its first request: after a
 * response, the server closes an idle connection within seconds.
 */
async function waitingClient(port: number) {
  const client = lab.start('client', 'bash', '-euc', `
    exec 3<>/dev/tcp/${addressOf('node1')}/${port}
    echo open; read -r
    printf 'GET /${OCTETS} HTTP/1.0\\r\\n\\r\\n' >&3
    timeout 100 cat <&3 | tail -c ${OCTETS} | sha256sum`)
  await until('it is open', () => client.stdout.includes('open'))
  return client
}

lab.test('long responses pass when the underlay becomes narrow, in both modes', async t => {
  await publish(lab, { name: 'long', replicas: TASKS, ports: BOTH_MODES, command: streamServer(80) })
  const ports = [8083, 8084]
  const clients = []
  for (const port of [...ports, ...ports, ...ports]) clients.push(await waitingClient(port))
  for (const node of lab.nodes) await lab.sh(node, `ip link set dev eth1 mtu ${NARROW}`)
  for (const client of clients) client.write('\n')
  const fresh = await Promise.all(ports.map(port =>
    download(lab, 'client', `http://${addressOf('node1')}:${port}`, OCTETS)))
  t.same(fresh, ports.map(() => streamHash(OCTETS)), 'at once, by new connections')
  for (const client of clients) {
    t.equal(await client.exited(), 0)
    t.match(client.stdout, streamHash(OCTETS), 'by connections from before')
  }
  await untilMeasured()
  for (const node of lab.nodes) {
    for (const port of ports) {
      t.equal(await download(lab, 'client', `http://${addressOf(node)}:${port}`, OCTETS),
        streamHash(OCTETS), `${node}:${port}`)
    }
  }
  for (const node of lab.nodes) await lab.sh(node, 'ip link set dev eth1 mtu 1500')
  await undeploy(lab, 'long')
})

type IngressDevice = Device & Readonly<{ address: string }>

/** Of a task: what leads to the network of published ports. */
async function ingressDeviceOf(task: ServiceTaskView): Promise<IngressDevice> {
  const where = await placeOf(lab, task)
  const [found] = (await linksOf(lab, where)).flatMap(({ ifname, addr_info: addresses }) =>
    addresses.map(({ local }) => ({ where, name: ifname, address: local })))
    .filter(({ address }) => address.startsWith('10.0.0.'))
  return found!
}

/** With devices as wide as before the underlay became narrow, each end learns what fits. */
async function checkSegments(t: Test, devices: IngressDevice[], node: string, port: number) {
  const [{ client, captures, before }, text] = await whileWide(lab, devices, 1450, async () => ({
    client: await tcpdump(lab, 'client', 'eth1', SYNS),
    captures: await Promise.all(devices.map(({ where, name }) => tcpdump(lab, where, name, SYNS))),
    before: await sumOf(lab, 'icmp.too_large_sent'),
  }), () => curl(lab, 'client', '--http1.0', `http://${addressOf(node)}:${port}/?[1-2]`))
  const after = await sumOf(lab, 'icmp.too_large_sent')
  await client.atLeast(4)
  for (const capture of captures) await capture.atLeast(2)
  const [outside, ...inside] = await Promise.all([client, ...captures].map(sizesTold))
  t.equal(text.length, 2 * OCTETS)
  t.equal(after - before, 0, `${node}:${port}: nothing is too large`)
  t.strictSame(outside, ['192.168.56.1 1360', `${addressOf(node)} 1310`])
  const source = port === 8084 ? '192.168.56.1' : await ingressAddressOf(lab, node)
  t.strictSame(inside, devices.map(({ address }) => [`${source} 1310`, `${address} 1410`].sort()))
}

lab.test('long responses pass in both modes, also over a narrow underlay', async t => {
  for (const node of [...lab.nodes, 'client']) await lab.sh(node, 'ip link set dev eth1 mtu 1400')
  const tasks = await publish(lab,
    { name: 'long', replicas: 2, ports: BOTH_MODES, command: ['perl', '-e', LONG_SERVER] })
  await untilMeasured()
  for (const node of lab.nodes) {
    for (const port of [8083, 8084]) {
      const url = `http://${addressOf(node)}:${port}/?[1-2]`
      const text = await curl(lab, 'client', '--http1.0', url)
      t.equal(text.length, 2 * OCTETS, `${node}:${port}`)
    }
  }
  const devices = await Promise.all(tasks.map(task => ingressDeviceOf(task)))
  for (const node of lab.nodes) {
    for (const port of [8083, 8084]) await checkSegments(t, devices, node, port)
  }
  await undeploy(lab, 'long')
  for (const node of [...lab.nodes, 'client']) await lab.sh(node, 'ip link set dev eth1 mtu 1500')
})
