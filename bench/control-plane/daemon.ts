// Entry of bench/daemon: runs the measurements in this directory in alternating rounds, and compares
// their medians with the targets.
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import tap from 'tap'
import { ROOT } from '../../native-tests/harness/lab.ts'
import { UsageError } from '../../src/base/errors.ts'
import { pick, roundsOf, runCommand } from '../common/runner.ts'
import { takeLock } from '../common/lock.ts'
import { median, quartiles, ratios } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { change } from './change.ts'
import { deploy, idle, restart, tasks } from './daemon-costs.ts'
import { floating } from './floating.ts'
import { footprint } from './footprint.ts'
import { nodeLoss, writes } from './majority.ts'
import type { Figures, Measurement } from './measurement.ts'
import { packagedPause, pause } from './pause.ts'
import { policies } from './policies.ts'
import { removal } from './removal.ts'
import { routes } from './routes.ts'
import { slowDisk } from './slow-disk.ts'
import { slowDiskDns } from './slow-disk-dns.ts'
import { spread } from './spread.ts'
import { start } from './start.ts'
import { usedMemory } from './used-memory.ts'
import { waiting } from './waiting.ts'

const MEASUREMENTS = [tasks, deploy, writes, slowDisk, slowDiskDns, policies, nodeLoss, floating, idle, start, restart, pause,
  packagedPause, change, spread, waiting, footprint, usedMemory, removal, routes]

const COMMAND = {
  name: 'bench/daemon',
  summary: 'measure the control plane and compare the results with their targets.',
  operands: '[MEASUREMENT...]',
  options: {
    against: { value: 'TREE', help: 'also measure another checkout, in turns with this one' },
    rounds: { value: 'N', help: 'number of rounds (default 1)' },
    scale: { value: 'FRACTION', help: 'shrink the numbers of tasks, services, files and simulated nodes (default 1)' },
    json: { value: 'FILE', help: 'write all figures to a file' },
  },
  notes: `${MEASUREMENTS.map(({ about, name }) => `  ${name.padEnd(18)}${about}`).join('\n')}

Runs all measurements unless some are named. Exits with 1 if this tree misses a target.`,
} as const

const rounded = (value: number): number => Number(value.toPrecision(3))

function mediansOf(rounds: readonly Figures[]): Figures {
  return Object.fromEntries(Object.keys(rounds[0]!).map(name => [name, median(rounds.map(round => round[name]!))]))
}

/** "MEDIAN [FIRST QUARTILE–THIRD QUARTILE]" */
function summaryOf(values: readonly number[]): string {
  const [low, middle, high] = quartiles(values).map(rounded)
  return `${middle} [${low}–${high}]`
}

/** The ratios are taken round by round. */
function printSummaries(own: readonly Figures[], other: readonly Figures[] | undefined): void {
  for (const name of Object.keys(own[0]!)) {
    const [ours = [], theirs] = [own, other].map(rounds => rounds?.map(round => round[name]!))
    const against = theirs === undefined ? '' : `, against ${summaryOf(theirs)}, ratio ${summaryOf(ratios(ours, theirs))}`
    console.log(`  ${name}: ${summaryOf(ours)}${against}`)
  }
}

async function measure(measurement: Measurement, trees: readonly string[], rounds: number, scale: number) {
  const together: (Figures[] | undefined)[] = []
  const results = await takeTurns([...trees.keys()], measurement.isDeterministic ? 1 : rounds, async (n, round) => {
    // The tree whose turn comes first also starts first.
    together[round] ??= n === 0 ? await measurement.runTogether?.(trees)
      : (await measurement.runTogether?.(trees.toReversed()))?.toReversed()
    const figures = together[round]?.[n] ?? await measurement.run(trees[n]!, size => Math.ceil(size * scale))
    const text = Object.entries(figures).map(([name, value]) => `${name}=${rounded(value)}`).join(' ')
    console.log(`${measurement.name}, round ${round + 1}, ${trees[n]}: ${text}`)
    return figures
  })
  const runs = trees.map((tree, n) => ({ tree, rounds: results[n]! }))
  if (runs[0]!.rounds.length > 1) printSummaries(runs[0]!.rounds, runs[1]?.rounds)
  const [own, other] = runs.map(run => mediansOf(run.rounds))
  const targets = measurement.targets(own!, other).map(target => ({ ...target, isMet: target.value <= target.max }))
  for (const { isMet, max, value, what } of targets) {
    console.log(`  ${isMet ? 'ok    ' : 'MISSED'} ${what}: ${rounded(value)} (at most ${max})`)
  }
  return { name: measurement.name, runs, targets }
}

await runCommand(COMMAND, async (values, operands) => {
  tap.setTimeout(0) // the lab's module loads tap, which would end this process after 30 s
  const named = operands.map(word => pick('measurement', word, MEASUREMENTS, ({ name }) => name))
  const rounds = roundsOf(values.rounds, 1)
  const scale = Number(values.scale ?? 1)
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
