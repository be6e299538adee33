// Entry of bench/daemon: runs the measurements in this directory in alternating rounds, and compares
// their medians with the targets.
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import tap from 'tap'
import { ROOT } from '../../native-tests/harness/lab.ts'
import { UsageError } from '../../src/base/errors.ts'
import { enter, pick, roundsOf } from '../common/runner.ts'
import { takeLock } from '../common/lock.ts'
import { quantile } from '../tunnel/ratios.ts'
import { change } from './change.ts'
import { deploy, idle, restart, tasks } from './daemon-costs.ts'
import { footprint } from './footprint.ts'
import { nodeLoss, writes } from './majority.ts'
import { type Figures, type Measurement, median } from './measurement.ts'
import { packagedPause, pause } from './pause.ts'
import { policies } from './policies.ts'
import { removal } from './removal.ts'
import { routes } from './routes.ts'
import { spread } from './spread.ts'
import { start } from './start.ts'
import { waiting } from './waiting.ts'

const MEASUREMENTS = [tasks, deploy, writes, policies, nodeLoss, idle, start, restart, pause, packagedPause, change, spread,
  waiting, footprint, removal, routes]

const HELP = `Usage: bench/daemon [OPTION...] [MEASUREMENT...]

${MEASUREMENTS.map(({ about, name }) => `  ${name.padEnd(18)}${about}`).join('\n')}

  --against TREE    also measure another checkout, in alternating order
  --rounds N        default: 1
  --scale FRACTION  shrink the numbers of tasks, services, files and simulated nodes; default: 1
  --json FILE       write all figures to a file

Runs all measurements unless some are named. Exits with 1 if this tree misses a target.`

const rounded = (value: number): number => Number(value.toPrecision(3))

function mediansOf(rounds: readonly Figures[]): Figures {
  return Object.fromEntries(Object.keys(rounds[0]!).map(name => [name, median(rounds.map(round => round[name]!))]))
}

/** "MEDIAN [FIRST QUARTILE–THIRD QUARTILE]" */
function summaryOf(values: readonly number[]): string {
  const [low, middle, high] = [0.25, 0.5, 0.75].map(share => rounded(quantile(values.toSorted((a, b) => a - b), share)))
  return `${middle} [${low}–${high}]`
}

/** The ratios are taken round by round. */
function printSummaries(own: readonly Figures[], other: readonly Figures[] | undefined): void {
  for (const name of Object.keys(own[0]!)) {
    const against = other === undefined ? '' : `, against ${summaryOf(other.map(round => round[name]!))}, `
      + `ratio ${summaryOf(own.map((round, n) => round[name]! / other[n]![name]!))}`
    console.log(`  ${name}: ${summaryOf(own.map(round => round[name]!))}${against}`)
  }
}

async function measure(measurement: Measurement, trees: readonly string[], rounds: number, scale: number) {
  const runs = trees.map(tree => ({ tree, rounds: [] as Figures[] }))
  for (let round = 0; round < (measurement.isDeterministic === true ? 1 : rounds); round += 1) {
    const ordered = round % 2 === 0 ? runs : runs.toReversed()
    const together = await measurement.runTogether?.(ordered.map(({ tree }) => tree))
    for (const [n, run] of ordered.entries()) {
      const figures = together?.[n] ?? await measurement.run(run.tree, size => Math.ceil(size * scale))
      run.rounds.push(figures)
      const text = Object.entries(figures).map(([name, value]) => `${name}=${rounded(value)}`).join(' ')
      console.log(`${measurement.name}, round ${round + 1}, ${run.tree}: ${text}`)
    }
  }
  if (runs[0]!.rounds.length > 1) printSummaries(runs[0]!.rounds, runs[1]?.rounds)
  const [own, other] = runs.map(run => mediansOf(run.rounds))
  const targets = measurement.targets(own!, other).map(target => ({ ...target, isMet: target.value <= target.max }))
  for (const { isMet, max, value, what } of targets) {
    console.log(`  ${isMet ? 'ok    ' : 'MISSED'} ${what}: ${rounded(value)} (at most ${max})`)
  }
  return { name: measurement.name, runs, targets }
}

await enter('bench/daemon', async () => {
  tap.setTimeout(0) // the lab's module loads tap, which would end this process after 30 s
  const { positionals, values } = parseArgs({ allowPositionals: true, options: {
    against: { type: 'string' }, rounds: { type: 'string' }, scale: { type: 'string', default: '1' },
    json: { type: 'string' }, help: { type: 'boolean' },
  } })
  if (values.help === true) {
    console.log(HELP)
    return 0
  }
  const named = positionals.map(word => pick('measurement', word, MEASUREMENTS, ({ name }) => name))
  const rounds = roundsOf(values.rounds, 1)
  const scale = Number(values.scale)
  if (!(scale > 0 && scale <= 1)) throw new UsageError(`--scale ${values.scale}: must be above 0 and at most 1`)
  const trees = values.against === undefined ? [ROOT] : [ROOT, resolve(values.against)]
  const unlock = await takeLock()
  const results = []
  try {
    for (const measurement of named.length > 0 ? named : MEASUREMENTS) {
      results.push(await measure(measurement, trees, rounds, scale))
      if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify({ scale, results }, null, 2)}\n`)
    }
  } finally {
    await unlock()
  }
  return results.every(({ targets }) => targets.every(({ isMet }) => isMet)) ? 0 : 1
})
