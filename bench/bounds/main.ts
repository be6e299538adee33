// Entry of bench/run --check: measures the same traffic with and without each feature, and checks the ratios.
import tap from 'tap'
import { Lab } from '../../native-tests/harness/lab.ts'
import { AbsentError } from '../../src/base/errors.ts'
import { takeLock } from '../common/lock.ts'
import { integerOf, pick, runCommand } from '../common/runner.ts'
import { estimate, median, ratios } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { type Feature, FEATURES } from './features.ts'
import { LOADS, measureRate, startServers, type Targets, UNITS } from './traffic.ts'

const TURNS_MAX = 1000
/** V8 optimizes a code path only after it has run for a while. */
const WARM_UP_SECONDS = 1.5

const COMMAND = {
  name: 'bench/run --check',
  summary: 'check how much a feature slows TCP traffic.',
  operands: '[FEATURE…]',
  options: { turns: { value: 'N', help: 'number of turns (the default depends on the feature)' } },
  notes: `${FEATURES.map(({ about, name, turns }) => `  ${name.padEnd(8)}${about}; ${turns} turns`).join('\n')}

Checks all features unless some are named. Exits with 1 if the whole confidence interval of a ratio is below its bound.`,
} as const

/** Prints a line for each path and load. @returns the number of missed bounds */
async function check(lab: Lab, targets: Targets, feature: Feature): Promise<number> {
  const rows = feature.paths.flatMap(path => LOADS.map(load => ({ path, load })))
  const sample = (isOn: boolean, seconds: number): Promise<number[]> => {
    const measure = async (to: Targets): Promise<number[]> => {
      const rates: number[] = []
      for (const { load, path } of rows) rates.push(await measureRate(lab, to, path, load, seconds))
      return rates
    }
    return isOn ? feature.during(lab, targets, measure) : measure(targets)
  }
  console.log(`${feature.name}: ${feature.about}`)
  for (const isOn of [false, true]) await sample(isOn, WARM_UP_SECONDS)
  const samples = await takeTurns([true, false], feature.turns, isOn => sample(isOn, feature.sampleSeconds))
  let missed = 0
  for (const [n, { load, path }] of rows.entries()) {
    const [on = [], off = []] = samples.map(turns => turns.map(rates => rates[n]!))
    const { high, low, median: ratio } = estimate(ratios(on, off))
    const min = feature.ratiosMin[load]
    const verdict = ratio >= min ? 'ok' : high >= min ? 'unsure' : 'MISSED'
    if (verdict === 'MISSED') missed++
    const interval = `${low.toFixed(2)}–${high.toFixed(2)}`
    const rates = `${[on, off].map(values => Number(median(values).toPrecision(3))).join(' / ')} ${UNITS[load]}`
    console.log(`  ${verdict.padEnd(7)}${path} ${load}: ${ratio.toFixed(2)} (${interval}), at least ${min}; ${rates}`)
  }
  return missed
}

await runCommand(COMMAND, async (values, operands) => {
  tap.setTimeout(0) // the lab's module loads tap, which would end this process after 30 s
  const named = operands.map(word => pick('feature', word, FEATURES, ({ name }) => name))
  const features = (named.length > 0 ? named : FEATURES)
    .map(feature => ({ ...feature, turns: integerOf('--turns', values.turns, feature.turns, TURNS_MAX) }))
  const lab = new Lab({ nodes: 2, peers: 'cluster', timers: false, needs: { tools: ['cc', 'ss', 'ping'] } })
  if (lab.lacks !== false) throw new AbsentError(lab.lacks)
  const unlock = await takeLock()
  try {
    await lab.up()
    const targets = await startServers(lab)
    let missed = 0
    for (const feature of features) missed += await check(lab, targets, feature)
    return missed > 0 ? 1 : 0
  } finally {
    await lab.down().finally(unlock)
  }
})
