// TCP load from the client of dual-stack-service.ts, and the comparison of two conditions in turns.
import type { Test } from 'tap'
import { CLIENT, createService, type Service } from '../../native-tests/forwarding/dual-stack-service.ts'
import type { Lab } from '../../native-tests/harness/lab.ts'
import { PORT } from '../balancer/connect.ts'
import { compile, programOf } from '../common/compile.ts'
import { median, ratios } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { checkBound } from './bound.ts'

const PROGRAM = programOf('connect')
/** V8 optimizes a code path for seconds after its first use. */
const WARM_UP_SECONDS = 3
const AT_ONCE = '64'
export const SERVER = [PROGRAM, 'serve', PORT, '::']

export async function createServer(lab: Lab): Promise<Service> {
  await compile('balancer/connect')
  return createService(lab, Number(PORT), SERVER)
}

export const LOADS = [
  { name: 'TCP throughput', unit: 'Gbit/s', async measure(lab: Lab, address: string, seconds: number, where = CLIENT): Promise<number> {
    const { octets, seconds: took } = JSON.parse(await lab.out(where, PROGRAM, 'bulk', address, PORT, String(seconds)))
    return octets * 8 / 1e9 / took
  } },
  { name: 'new connections', unit: 'per second', async measure(lab: Lab, address: string, seconds: number, where = CLIENT): Promise<number> {
    return JSON.parse(await lab.out(where, PROGRAM, 'many', address, PORT, AT_ONCE, String(seconds))).perSecond
  } },
] as const

type Measure = (seconds: number) => Promise<number>

/** The turns are many and short by default. Conditions that take time to switch need fewer and longer ones. */
type Comparison = Readonly<{ min: number; unit: string; turns?: number; seconds?: number }>

/** Checks the median of the ratios of `subject` to `baseline` within each turn. ROUNDS overrides their number. */
export async function compare(t: Test, what: string, { min, seconds = 0.1, turns = 40, unit }: Comparison,
  subject: Measure, baseline: Measure): Promise<void> {
  for (const measure of [baseline, subject]) await measure(WARM_UP_SECONDS)
  const [measured = [], base = []] = await takeTurns([subject, baseline], Number(process.env['ROUNDS'] ?? turns),
    measure => measure(seconds))
  const medians = [measured, base].map(values => Number(median(values).toPrecision(3))).join(' / ')
  checkBound(t, `${what} (${medians} ${unit})`, median(ratios(measured, base)), { unit: 'times', min })
}
