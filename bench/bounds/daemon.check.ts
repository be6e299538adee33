// Throughput and loss under the mixed load of the soak test.
import { mixedLoad, startPair, tunnelOf } from '../../native-tests/daemon/soak-load.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { checkBound } from './bound.ts'

const SECONDS = 30

const lab = useLab({ nodes: 3, timers: false, needs: { tools: ['ping', 'iperf3'] } })

lab.test(`${SECONDS} s of iperf3 in both directions, ping, and tasks that come and go`, async t => {
  await startPair(lab)
  const { bytes, pings } = await mixedLoad(lab, SECONDS)
  for (const [direction, count] of Object.entries(bytes)) {
    checkBound(t, `${direction} throughput`, count / SECONDS / 1e6, { min: 1, unit: 'MB/s' })
  }
  checkBound(t, 'lost pings', 100 * (1 - pings.received / pings.sent), { max: 2, unit: '%' })
  const { arrived, sent } = tunnelOf(await Promise.all(lab.nodes.map(node => lab.status(node))))
  checkBound(t, 'frames lost in the tunnel', 100 * (1 - arrived / sent), { max: 1, unit: '%' })
})
