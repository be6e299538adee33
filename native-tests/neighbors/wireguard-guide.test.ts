// Follows docs/how-to/nat.md#use-wireguard on two nodes behind masquerading routers and a hub.
import { useLab } from '../harness/lab.ts'
import { partOf, runPage, sequelOf } from '../harness/pages.ts'
import { iperf, iperfServer, ping } from '../harness/traffic.ts'
import { addressOf } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { wgQuick, WIREGUARD_TOOLS } from './wg-quick.ts'

const SEQUEL = sequelOf('wireguard')
const HUB = 'node1'
const CONFIG = '/etc/wireguard/wg0.conf'
/** The overhead of WireGuard and VXLAN, and of an IPv4 echo request. */
const [TUNNELS_BYTES, ECHO_BYTES] = [80 + 50, 28]
const lab = useLab({ nodes: 3, nat: '2,3', daemons: false,
  needs: { tools: [...WIREGUARD_TOOLS, 'iperf3', 'nft', 'ping'] } })
const text = partOf({ path: 'docs/how-to/nat.md', from: 'Use WireGuard' }).join('\n')

const blocksOf = (language: string): string[] =>
  [...text.matchAll(new RegExp(`^\`\`\`${language}\\n([^]*?)\\n\`\`\`$`, 'gm'))].map(([, body]) => body!)

/** Lab hosts have no systemd. */
async function runLine(node: string, line: string): Promise<unknown> {
  if (line === 'systemctl restart tapmesh') return lab.daemon(node, 'restart')
  if (line === 'systemctl enable --now wg-quick@wg0') return wgQuick(lab, node, 'up')
  return lab.sh(node, line)
}

/** Waits until task a has the MTU for this uplink, and a packet of that size crosses the hub. */
async function untilFits(uplinkMtu: number): Promise<void> {
  const mtu = uplinkMtu - TUNNELS_BYTES
  const { address } = (await lab.task('node3', 'b')).endpoints[0]!
  await until(`task a has MTU ${mtu}`,
    async () => (await lab.out('node2/a', 'ip', 'link', 'show', 'dev', 'eth0')).includes(`mtu ${mtu} `))
  await until(`${mtu} bytes reach task b`,
    async () => (await ping(lab, 'node2/a', address, '-c1', '-W1', '-Mdo', `-s${mtu - ECHO_BYTES}`)).received === 1)
}

lab.test('the hosts are connected, and each daemon finds wg0 after it has started', async t => {
  for (const router of ['router2', 'router3']) {
    await lab.sh(router, `nft 'flush chain ip site prerouting; flush chain ip site postrouting
      add rule ip site postrouting oifname "wan" masquerade random'`)
  }
  const [createKey = '', start = ''] = blocksOf('sh')
  const [hub = '', spoke = ''] = blocksOf('ini')
  const keys = await Promise.all(lab.nodes.map(node => lab.sh(node, createKey)))
  for (const [index, node] of lab.nodes.entries()) {
    const config = (node === HUB ? hub : spoke.replace('.2/24', `.${index + 1}/24`))
      .replace('203.0.113.11', addressOf(HUB))
      .replaceAll(/NODE(\d)_PUBLIC_KEY/g, (_, number) => keys[number - 1]!.trim())
    await lab.sh(node, `cat >${CONFIG} <<'FILE'\n${config}\nFILE`)
    for (const line of start.split('\n')) await runLine(node, line)
    const { underlay } = await until(`${node} uses wg0`, async () => {
      const status = await lab.status(node)
      return status.underlay.fault === null && status
    })
    t.has(underlay, { device: 'wg0', address: `192.168.100.${index + 1}`, mtu: 1420 })
  }
})

lab.test('the nodes form a cluster, and tasks get the MTU that the guide states', t =>
  runPage(t, lab, { path: SEQUEL, until: 'Clean up' }))

lab.test('doctor finds no problem', async t => {
  t.same((await lab.client(HUB).doctor()).checks.flatMap(({ findings }) => findings), [])
})

lab.test('bulk TCP crosses the hub in both directions', async t => {
  const server = await iperfServer(lab, 'node3/b')
  t.teardown(() => server.stop())
  const { address } = (await lab.task('node3', 'b')).endpoints[0]!
  for (const direction of [[], ['--reverse']]) {
    const { end } = await iperf(lab, 'node2/a', address, '--bytes', '20M', ...direction)
    t.ok(end.sum_received.bytes > 10e6, `${end.sum_received.bytes} bytes`)
  }
})

lab.test('WireGuard restarts on every node', async t => {
  for (const node of lab.nodes) await wgQuick(lab, node, 'down')
  await until('status names the cause', async () => (await lab.status(HUB)).underlay.fault?.includes('wg0'))
  for (const node of lab.nodes) await wgQuick(lab, node, 'up')
  await t.resolves(untilFits(1500))
})

lab.test('the MTU of tasks follows that of wg0', async t => {
  for (const uplinkMtu of [1400, 1500]) {
    await wgQuick(lab, 'node2', 'down')
    await lab.out('node2', 'ip', 'link', 'set', 'dev', 'eth1', 'mtu', String(uplinkMtu))
    await wgQuick(lab, 'node2', 'up')
    await untilFits(uplinkMtu)
    await t.resolves(
      until('status shows the MTU of wg0', async () => (await lab.status('node2')).underlay.mtu === uplinkMtu - 80),
    )
  }
})

lab.test('the tasks and their network are removed', t =>
  runPage(t, lab, { path: SEQUEL, from: 'Clean up', retried: /^tapmesh network rm / }))
