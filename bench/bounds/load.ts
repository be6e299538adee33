// TCP load from the client of dual-stack-service.ts, and the comparison of two conditions in alternating rounds.
import type { Test } from 'tap'
import { CLIENT, createService, type Service } from '../../native-tests/forwarding/dual-stack-service.ts'
import type { Lab } from '../../native-tests/harness/lab.ts'
import { PORT } from '../balancer/connect.ts'
import { compile, programOf } from '../common/compile.ts'
import { checkBound, median } from './bound.ts'

const PROGRAM = programOf('connect')
const ROUNDS = Number(process.env['ROUNDS'] ?? 7)
/** V8 optimizes a code path for seconds after its first use. */
const WARM_UP_ROUNDS = 3
const SECONDS = '1'
const AT_ONCE = '64'
export const SERVER = [PROGRAM, 'serve', PORT, '::']

export async function createServer(lab: Lab): Promise<Service> {
  await compile('balancer/connect')
  return createService(lab, Number(PORT), SERVER)
}

export const LOADS = [
  { name: 'TCP throughput', unit: 'Gbit/s', async measure(lab: Lab, address: string, where = CLIENT): Promise<number> {
    const { octets, seconds } = JSON.parse(await lab.out(where, PROGRAM, 'bulk', address, PORT, SECONDS))
    return octets * 8 / 1e9 / seconds
  } },
  { name: 'new connections', unit: 'per second', async measure(lab: Lab, address: string, where = CLIENT): Promise<number> {
    return JSON.parse(await lab.out(where, PROGRAM, 'many', address, PORT, AT_ONCE, SECONDS)).perSecond
  } },
] as const

type Measure = () => Promise<number>

/** Checks the median of the ratios of `subject` to `baseline` within each round. */
export async function compare(t: Test, what: string, { min, unit }: Readonly<{ min: number; unit: string }>,
  subject: Measure, baseline: Measure): Promise<void> {
  const sides = [baseline, subject].map(measure => ({ measure, values: [] as number[] }))
  for (const { measure } of sides) for (let round = 0; round < WARM_UP_ROUNDS; round++) await measure()
  for (let round = 0; round < ROUNDS; round++) {
    for (const { measure, values } of round % 2 === 0 ? sides : sides.toReversed()) values.push(await measure())
  }
  const [base, measured] = sides.map(({ values }) => values)
  const medians = [measured, base].map(values => Number(median(values).toPrecision(3))).join(' / ')
  checkBound(t, `${what} (${medians} ${unit})`, median(measured.map((value, n) => value / base[n])), { unit: 'times', min })
}
