// Precision of injected delays and rates, and how quickly the web page reacts.
import { WHOAMI } from '../../native-tests/harness/deploy.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { iperf, iperfServer } from '../../native-tests/harness/traffic.ts'
import { until, within } from '../../native-tests/harness/wait.ts'
import { openBrowser } from '../../native-tests/observability/browser.ts'
import {
  A, B, B_ADDRESS, EARLY_MS, roundTrips, setUpQuietTasks, withFault,
} from '../../native-tests/observability/fault-lab.ts'
import { checkBound, durationMs } from './bound.ts'

/** What the kernel and two daemons add to a round trip. */
const OVERHEAD_MS = 3

const lab = useLab({ nodes: 3, peers: 'cluster', timers: false, needs: { tools: ['ping', 'ip', 'iperf3'] } })

lab.test('ping shows the delay and the jitter, and little more', async t => {
  await setUpQuietTasks(lab)
  await withFault(lab, '--to node2 --delay 20ms', async () => {
    const [least] = await roundTrips(lab, 40, 0.02)
    checkBound(t, 'shortest round trip with 20 ms', least!, { min: 20 - EARLY_MS, max: 20 + OVERHEAD_MS, unit: 'ms' })
  })
  await withFault(lab, '--to node2 --delay 20ms±5ms', async () => {
    const [least] = await roundTrips(lab, 100, 0.01)
    checkBound(t, 'shortest round trip with 20 ± 5 ms', least!,
      { min: 15 - EARLY_MS, max: 16 + OVERHEAD_MS, unit: 'ms' })
  })
})

lab.test('iperf3 gets the rate, and no more', async t => {
  const server = await iperfServer(lab, B)
  await withFault(lab, '--to node2 --rate 10mbit', async () => {
    const { end } = await iperf(lab, A, B_ADDRESS, '-t', '3')
    checkBound(t, 'TCP through 10 Mbit/s', end.sum_received.bits_per_second / 1e6, { min: 8, max: 10, unit: 'Mbit/s' })
  })
  await server.stop()
})

lab.test('the web UI shows a new service within two seconds, and Ctrl-C ends its server at once', async t => {
  const ui = lab.start('node1', 'tapmesh', 'ui')
  const url = await until('its address', () => /^http:\S+/m.exec(ui.stdout)?.[0])
  const browser = await openBrowser(lab, 'node1')
  t.teardown(() => browser.close())
  const page = await browser.newPage({ locale: 'en-US' })
  await page.goto(`${url}#/services`)
  await page.getByRole('heading', { name: 'Services' }).waitFor()
  await lab.client('node1').createService({ name: 'web', networks: [{ network: 'mynet' }], replicas: 2,
    ports: [{ published: 8080, target: 80 }], command: WHOAMI })
  const shown = await durationMs(() => page.locator('.services', { hasText: 'web' }).waitFor())
  checkBound(t, 'until the web UI shows a new service', shown, { max: 2000, unit: 'ms' })
  const pid = /pid=(\d+)/.exec(await lab.out('node1', 'ss', '-Hltnp', 'sport = :4780'))![1]!
  await lab.out('node1', 'kill', '-INT', pid)
  checkBound(t, 'from SIGINT to the exit', await durationMs(() => within('its end', ui.ended)),
    { max: 2000, unit: 'ms' })
}, { tools: ['chromium', 'ss'] })
