// IPv6 against IPv4 between the same tasks of a dual-stack network, in alternating rounds.
import type { Test } from 'tap'
import { ipv6Of } from '../../src/cluster/networks/dual-stack.ts'
import { CLIENT, createService, NETWORK } from '../../native-tests/forwarding/dual-stack-service.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { PORT } from '../balancer/connect.ts'
import { compile, programOf } from '../common/compile.ts'
import { checkBound, median } from './bound.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: false, needs: { tools: ['cc', 'ss', 'ping'] } })
const PROGRAM = programOf('connect')
const ROUNDS = Number(process.env['ROUNDS'] ?? 7)
const SECONDS = '1'
const AT_ONCE = '64'
const RATIO_MIN = 0.9
let targets = { direct: '', VIP: '' }

async function throughput(address: string): Promise<number> {
  const { octets, seconds } = JSON.parse(await lab.out(CLIENT, PROGRAM, 'bulk', address, PORT, SECONDS))
  return octets * 8 / 1e9 / seconds
}

async function connections(address: string): Promise<number> {
  return JSON.parse(await lab.out(CLIENT, PROGRAM, 'many', address, PORT, AT_ONCE, SECONDS)).perSecond
}

async function compare(t: Test, what: string, unit: string, measure: typeof throughput, ipv4: string): Promise<void> {
  const families = [ipv4, ipv6Of(NETWORK, ipv4)!].map(address => ({ address, values: [] as number[] }))
  for (const { address } of families) await measure(address) // warm-up
  for (let round = 0; round < ROUNDS; round++) {
    for (const { address, values } of round % 2 === 0 ? families : families.toReversed()) values.push(await measure(address))
  }
  const [four, six] = families.map(({ values }) => values)
  const medians = [six, four].map(values => Number(median(values).toPrecision(3))).join(' / ')
  checkBound(t, `${what}, IPv6 / IPv4 (${medians} ${unit})`, median(six.map((value, n) => value / four[n])),
    { unit: 'times', min: RATIO_MIN })
}

lab.test('a client, and a service on the other node', async () => {
  await compile('balancer/connect')
  targets = await createService(lab, Number(PORT), [PROGRAM, 'serve', PORT, '::'])
})

for (const way of ['direct', 'VIP'] as const) {
  lab.test(`TCP throughput, ${way}`, t => compare(t, `TCP throughput, ${way}`, 'Gbit/s', throughput, targets[way]))
  lab.test(`new connections, ${way}`, t => compare(t, `new connections, ${way}`, 'per second', connections, targets[way]))
}
