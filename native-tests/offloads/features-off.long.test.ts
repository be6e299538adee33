// Each feature of the packet path switched off: all works without it, as on a kernel that lacks it,
// and status says so. The other node keeps all of them.
import type { Test } from 'tap'
import { sized, soakSized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { iperf, iperfServer, pingEach } from '../harness/traffic.ts'
import { echoUdp } from '../harness/udp-echo.ts'
import { until } from '../harness/wait.ts'
import type { StatusView } from '../../src/daemon/diagnostics/status/views.ts'
import { type Feature, FEATURES, restartWith, restartWithout } from './plane-settings.ts'

const lab = useLab({ nodes: 2, needs: {
  tools: ['ping', 'curl', 'iperf3', 'tcpdump', 'ethtool', 'perl'],
} })
const A = 'node1/a'
const B = 'node2/b'
const A_ADDRESS = '10.0.1.11'
const URL = `http://${A_ADDRESS}:8000`
const OCTETS = soakSized(4_000_000, 20_000_000)
const HASH = streamHash(OCTETS)

async function featuresOf(node: string): Promise<Record<string, boolean>> {
  return (await lab.status(node)).plane.features
}

function without(off: readonly Feature[]): Record<string, boolean> {
  return Object.fromEntries(FEATURES.map(feature => [feature, !off.includes(feature)]))
}

async function checkTraffic(t: Test): Promise<void> {
  for (const octets of ['56', '4000', '60000']) {
    const { received, text } = await pingEach(lab, B, A_ADDRESS, 2, '-s', octets)
    t.equal(received, 2, text)
  }
  t.equal(await download(lab, B, URL, OCTETS), HASH)
  t.equal(await upload(lab, B, URL, OCTETS), HASH)
  const server = await iperfServer(lab, A)
  for (const direction of [[], ['-R']]) {
    const tcp = await iperf(lab, B, A_ADDRESS, '-n', String(OCTETS), '-P', '2', ...direction)
    t.ok(tcp.end.sum_sent.bytes >= OCTETS, `${tcp.end.sum_sent.bytes} octets`)
  }
  await server.stop()
  t.equal(await echoUdp(lab, { from: B, to: A, address: A_ADDRESS, length: 1400, count: 750 }), 750)
  for (const node of lab.nodes) {
    const { drops } = await lab.status(node)
    t.match(drops, { malformed: 0, tap_down: 0, underlay_refused: 0, underlay_too_large: 0 })
  }
}

/** Whether the underlay of node1 sees a whole train, which is longer than any datagram may be. */
async function sendsTrains(): Promise<boolean> {
  const capture = await tcpdump(lab, 'node1', 'eth1', 'src host 192.168.56.11 and greater 1600', '-s', '96')
  await download(lab, B, URL, OCTETS)
  await capture.stop()
  return capture.frames().length > 0
}

/** How many frames of a transfer node1 cut from, and put into, super-frames. */
async function inSuperFrames(): Promise<[segmented: number, coalesced: number]> {
  const before = await lab.status('node1')
  await download(lab, B, URL, OCTETS)
  await upload(lab, B, URL, OCTETS)
  const after = await lab.status('node1')
  const grown = (name: string) => after.counters[name]! - before.counters[name]!
  return [grown('frames.segmented'), grown('frames.coalesced')]
}

lab.test('with all features: status shows them, and they are used', async t => {
  await lab.createNetwork('mynet', lab.nodes)
  await lab.runTask('node1', 'a', `mynet,ip=${A_ADDRESS}`, ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilStreams(lab, B, URL)
  const shown = JSON.parse(await lab.tapmesh('node1', 'status', '--json')) as StatusView
  t.same(shown.plane.features, without([]), 'this kernel has them all')
  t.ok(await sendsTrains())
  const [segmented, coalesced] = await inSuperFrames()
  t.ok(Math.min(segmented, coalesced) > OCTETS / 4000, `${segmented} segmented, ${coalesced} coalesced`)
})

lab.test('single frames use the flow cache, unless it is disabled', async t => {
  const hits = async () => (await lab.status('node1')).counters['flow_cache.hits']!
  const before = await hits()
  await until('pings hit the cache', async () => (await pingEach(lab, B, A_ADDRESS, 5)).received === 5
    && await hits() > before)
  await restartWith(lab, 'node1', { flowCache: false })
  await untilStreams(lab, B, URL)
  t.equal((await pingEach(lab, B, A_ADDRESS, 5)).received, 5)
  t.equal(await hits(), 0)
})

/** Each feature is off in one half, while the feature that it works with is on. */
const HALVES: Feature[][] = [
  ['tcpSegmentation', 'udpGro', 'uringReads'],
  ['udpSegmentation', 'udpSegment', 'multiQueue', 'uringWrites'],
]

for (const off of [...sized(HALVES, FEATURES.map(feature => [feature])), [...FEATURES]]) {
  lab.test(`without ${off.join(', ')}`, async t => {
    await restartWithout(lab, 'node1', off)
    t.same(await featuresOf('node1'), without(off))
    t.match(await lab.tapmesh('node1', 'status'), new RegExp(`off: ${off.join(', ')}`))
    await untilStreams(lab, B, URL)
    await checkTraffic(t)
    if (off.includes('tcpSegmentation')) {
      t.same(await inSuperFrames(), [0, 0])
      t.match(await lab.out(A, 'ethtool', '-k', 'eth0'), /^tcp-segmentation-offload: off/m)
    }
    if (off.includes('udpSegment')) t.notOk(await sendsTrains())
  })
}

lab.test('without any on both nodes', async t => {
  await restartWithout(lab, 'node2', FEATURES)
  t.same(await featuresOf('node2'), without(FEATURES))
  await untilStreams(lab, B, URL)
  await checkTraffic(t)
})

lab.test('with all again', async t => {
  await Promise.all(lab.nodes.map(node => restartWithout(lab, node, [])))
  t.same(await featuresOf('node1'), without([]))
  await untilStreams(lab, B, URL)
  await checkTraffic(t)
  t.ok(await sendsTrains())
})

// ---- checksums that the other end finishes ----

for (const setting of ['on', 'off']) {
  lab.test(`checksums left to the other node: offloads of the underlay ${setting}`, async t => {
    for (const node of lab.nodes) {
      await lab.out(node, 'ethtool', '-K', 'eth1', 'tx', setting, 'gso', setting, 'gro', setting)
    }
    await lab.tapmesh('node1', 'vtep', 'add', '--remote-checksum', '192.168.56.12')
    await lab.client('node2').addVtep({ address: '192.168.56.11', remoteChecksum: true })
    const before = await lab.count('node2', 'checksum.partial')
    await checkTraffic(t)
    t.ok(await lab.count('node2', 'checksum.partial') > before)
  })
}
