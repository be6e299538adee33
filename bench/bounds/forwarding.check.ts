// Round trips, throughput and loss between tasks on three nodes.
import { useLab } from '../../native-tests/harness/lab.ts'
import { iperf, iperfServer, pingEach, untilReached } from '../../native-tests/harness/traffic.ts'
import { checkBound } from './bound.ts'
import { checkUdpLoss } from './udp-loss.ts'

const lab = useLab({ nodes: 3, timers: false, needs: { tools: ['ping', 'iperf3'] } })
const addressOf = (node: string): string => `10.0.1.1${node.at(-1)}`

lab.test('ping between all nodes', async t => {
  await lab.createNetwork('mesh', lab.nodes)
  for (const node of lab.nodes) await lab.bareTask(node, 'a', `mesh,ip=${addressOf(node)}`)
  const roundTripsMs: number[] = []
  for (const from of lab.nodes) {
    for (const to of lab.nodes.filter(node => node !== from)) {
      const { text } = await pingEach(lab, `${from}/a`, addressOf(to), 3)
      roundTripsMs.push(...[...text.matchAll(/time=([\d.]+) ms/g)].map(([, ms]) => Number(ms)))
    }
  }
  t.equal(roundTripsMs.length, 18)
  checkBound(t, 'slowest ping, including ARP', Math.max(...roundTripsMs), { unit: 'ms', max: 2000 })
})

lab.test('TCP in both directions and between two pairs at once, and UDP', async t => {
  await untilReached(lab, 'node2/a', addressOf('node1'))
  for (const where of ['node1/a', 'node2/a']) await iperfServer(lab, where)
  const check = async (what: string, from: string, to: string, ...words: string[]): Promise<void> => {
    const { end } = await iperf(lab, `${from}/a`, addressOf(to), '--time', '1', ...words)
    checkBound(t, `TCP in one second, ${what}`, end.sum_received.bytes / 1e6, { unit: 'MB', min: 1 })
  }
  await check('forward', 'node2', 'node1')
  await check('reverse', 'node3', 'node1', '--reverse')
  await Promise.all([
    check('four streams concurrent with another pair', 'node3', 'node1', '--parallel', '4'),
    check('one stream concurrent with another pair', 'node1', 'node2'),
  ])
  await checkUdpLoss(t, lab, 'three nodes',
    { from: 'node2/a', to: addressOf('node1'), bitrate: '10M', length: 1422, bytes: '2000000' }, 1)
})
