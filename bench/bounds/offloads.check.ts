// Loss, rates and coalescing with each offload on and off, with two packet workers, and with jumbo frames.
import type { Test } from 'tap'
import { useLab } from '../../native-tests/harness/lab.ts'
import { streamServer, untilStreams, upload } from '../../native-tests/harness/stream-server.ts'
import { iperf, iperfServer, untilReached } from '../../native-tests/harness/traffic.ts'
import { setOffloads, setUnderlayMtu } from '../../native-tests/harness/underlay.ts'
import { FEATURES, restartWith, restartWithout } from '../../native-tests/offloads/plane-settings.ts'
import { checkBound } from './bound.ts'
import { checkUdpLoss } from './udp-loss.ts'

const lab = useLab({ nodes: 2, timers: false, needs: { tools: ['ping', 'curl', 'iperf3', 'ethtool', 'nsenter'] } })
const PATH = { from: 'node2/b', to: '10.0.1.11' }
const URL = `http://${PATH.to}:8000`
const SETTINGS = ['on', 'off'] as const
const LOSS_MAX_PERCENT = 2

type UdpStreams = { end: { streams: { udp: { packets: number } }[] } }

/** Creates the network and the tasks anew, so that they get the current MTU and number of queues. */
async function createTasks(): Promise<void> {
  for (const client of lab.nodes.map(node => lab.client(node))) {
    for (const { name } of await client.tasks()) await client.removeTask(name, true)
    if ((await client.networks()).some(({ name }) => name === 'mynet')) await client.removeNetwork('mynet')
  }
  await lab.createNetwork('mynet', lab.nodes)
  await lab.runTask('node1', 'a', `mynet,ip=${PATH.to}`, ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilStreams(lab, PATH.from, URL)
}

/** Runs `body` with new tasks and an iperf3 server. */
async function withTasks(body: () => Promise<void>): Promise<void> {
  await createTasks()
  const server = await iperfServer(lab, 'node1/a')
  await body().finally(() => server.stop())
}

async function checkCoalescing(t: Test, what: string, bytes: number, segmentBytes: number): Promise<void> {
  const before = await lab.count('node1', 'frames.coalesced')
  await upload(lab, PATH.from, URL, bytes)
  const share = (await lab.count('node1', 'frames.coalesced') - before) / (bytes / segmentBytes)
  checkBound(t, `segments coalesced, ${what}`, 100 * share, { unit: '%', min: 50 })
}

async function checkSmallStream(t: Test, what: string): Promise<void> {
  await untilReached(lab, PATH.from, PATH.to)
  await checkUdpLoss(t, lab, what, { ...PATH, bitrate: '40M', length: 1400, bytes: '1M' }, LOSS_MAX_PERCENT)
}

lab.test('offloads of the underlay on and off', t => withTasks(async () => {
  for (const setting of SETTINGS) {
    await setOffloads(lab, setting, lab.nodes)
    const what = `offloads ${setting}`
    await checkCoalescing(t, what, 200_000_000, 1398)
    for (const length of [1400, 8000, 200]) {
      await checkUdpLoss(t, lab, what, { ...PATH, bitrate: '40M', length, bytes: '2M' }, LOSS_MAX_PERCENT)
    }
  }
  await setOffloads(lab, 'on', lab.nodes)
}))

lab.test('each feature of the packet path off', t => withTasks(async () => {
  for (const off of [...FEATURES.map(feature => [feature]), FEATURES]) {
    await restartWithout(lab, 'node1', off)
    await checkSmallStream(t, `without ${off.length > 1 ? 'any feature' : off[0]}`)
  }
  await restartWithout(lab, 'node2', FEATURES)
  await checkSmallStream(t, 'without any feature on both nodes')
}))

lab.test('two workers', async t => {
  await Promise.all(lab.nodes.map(node => restartWith(lab, node, { workers: 2 })))
  await withTasks(async () => {
    for (const words of ['-P 1', '-P 1 -R', '-P 8', '-P 8 -R']) {
      const { end } = await iperf(lab, PATH.from, PATH.to, '-t', '2', ...words.split(' '))
      checkBound(t, `TCP in two seconds, ${words}`, end.sum_received.bytes / 1e6, { unit: 'MB', min: 1 })
    }
    for (const words of ['-P 1', '-P 4', '-P 4 -R', '-P 2 --bidir']) {
      const { end } = await iperf(lab, PATH.from, PATH.to, '--udp', '-t', '5', '--bitrate', '50M', '--length', '1200',
        ...words.split(' ')) as unknown as UdpStreams
      const least = Math.min(...end.streams.map(({ udp }) => udp.packets))
      checkBound(t, `slowest UDP stream in five seconds, ${words}`, least, { unit: 'datagrams', min: 10_000 })
    }
  })
  await Promise.all(lab.nodes.map(node => restartWith(lab, node, {})))
})

lab.test('jumbo frames', async t => {
  await setUnderlayMtu(lab, 9000)
  await withTasks(async () => {
    for (const setting of SETTINGS) {
      await setOffloads(lab, setting, lab.nodes)
      const what = `jumbo frames, offloads ${setting}`
      await checkCoalescing(t, what, 100_000_000, 8950)
      await checkUdpLoss(t, lab, what, { ...PATH, bitrate: '100M', length: 8922, bytes: '5M' }, LOSS_MAX_PERCENT)
    }
  })
})

lab.test('checksums left to the other node', async t => {
  await setUnderlayMtu(lab, 1500)
  await lab.client('node1').addVtep({ address: '192.168.56.12', remoteChecksum: true })
  await lab.client('node2').addVtep({ address: '192.168.56.11', remoteChecksum: true })
  await withTasks(async () => {
    for (const setting of SETTINGS) {
      await setOffloads(lab, setting, lab.nodes)
      await checkSmallStream(t, `remote checksums, offloads ${setting}`)
    }
  })
})
