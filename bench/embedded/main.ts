// Entry of bench/library: the private memory of an open overlay, in both npm packages and in an earlier version.
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { transformSync } from 'esbuild'
import tap from 'tap'
import { Lab, ROOT } from '../../native-tests/harness/lab.ts'
import { addressOf } from '../../native-tests/harness/underlay.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { UsageError } from '../../src/base/errors.ts'
import { exec } from '../../src/base/exec.ts'
import { BenchError } from '../common/error.ts'
import { proportionalMemory } from '../common/memory.ts'
import { closeOnSignals, integerOf, roundsOf, runCommand } from '../common/runner.ts'
import { estimate, ratios } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { asPackaged } from '../control-plane/start.ts'

type Subject = Readonly<{ name: string; module: string }>
/** In megabytes, beyond what the process had before it loaded the library. */
type Reading = Readonly<{ opened: number; idle: number }>

const IN_TREE = 'dist/overlay/overlay.js'
const RATIO_MAX = 1.15
const BUILD_MS_MAX = 120_000

const COMMAND = {
  name: 'bench/library',
  summary: 'the private memory that an open overlay adds to a program.',
  options: {
    before: { value: 'DIR', help: 'compare with this tree from `scripts/package tree`' },
    rounds: { short: 'n', value: 'N', help: 'turns of each subject (default: 5)' },
    seconds: { value: 'N', help: 'idle time before the second reading (default: 30)' },
  },
  notes: `With --before, it exits with 1 if a median ratio is above ${RATIO_MAX}.`,
} as const

/** As JavaScript, because Node's type stripper takes memory of its own. */
const PROGRAM = transformSync(readFileSync(join(import.meta.dirname, 'program.ts'), 'utf8'), { loader: 'ts' }).code

/** The package tapmesh-overlay, with this tree's addon. @returns its entry point */
async function buildLibrary(directory: string): Promise<string> {
  const script = '"$0"/scripts/package npm --library --out "$1" && tar -xzf "$1"/*.tgz -C "$1"'
  const { code, stderr } = await exec(['sh', '-c', script, ROOT, directory], BUILD_MS_MAX)
  if (code !== 0) throw new BenchError(`cannot package the library: ${stderr.trim()}`)
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'package/dist/overlay.js')
}

/** The mean of two hosts that share an overlay. */
async function measure(lab: Lab, program: string, { module, name }: Subject, idleMs: number): Promise<Reading> {
  const programs = lab.nodes.map(node => lab.start(node, process.execPath, program, module, addressOf(node)))
  const havePrinted = (text: string): Promise<boolean> =>
    until(`both programs print ${JSON.stringify(text)}`, () => {
      const errors = programs.map(({ stderr }) => stderr).join('')
      if (errors !== '') throw new BenchError(`${name}: ${errors}`)
      return programs.every(({ stdout }) => stdout.includes(text))
    })
  const megabytes = (): number =>
    proportionalMemory(
      lab.nodes.map((node, n) => readFileSync(lab.path(node, `/proc/${parseInt(programs[n]!.stdout)}/smaps`), 'utf8')),
    ).privateBytes / programs.length / 1e6

  await havePrinted('\n')
  const bare = megabytes()
  for (const running of programs) running.write('\n')
  await havePrinted('open')
  const opened = megabytes() - bare
  await pause(idleMs)
  const idle = megabytes() - bare
  for (const running of programs) running.write('\n')
  await Promise.all(programs.map(running => running.exited()))
  console.error(
    `${name}: ${bare.toFixed(1)} MB without the library, +${opened.toFixed(1)} opened, +${idle.toFixed(1)} idle`,
  )
  return { opened, idle }
}

function withInterval(values: readonly number[], digits: number): string {
  const { high, low, median } = estimate(values)
  return `${median.toFixed(digits)} (${low.toFixed(digits)} to ${high.toFixed(digits)})`
}

/** @returns whether every ratio meets the bound */
function report(subjects: readonly Subject[], results: readonly Reading[][], before: Reading[] | undefined): boolean {
  let isMet = true
  for (const moment of ['opened', 'idle'] as const) {
    for (const [index, readings] of results.entries()) {
      const values = readings.map(reading => reading[moment])
      let line = `${moment.padEnd(8)}${subjects[index]!.name.padEnd(17)}${withInterval(values, 1)} MB`
      if (before !== undefined && readings !== before) {
        const each = ratios(values, before.map(reading => reading[moment]))
        const isWithin = estimate(each).median <= RATIO_MAX
        line += `, ratio ${withInterval(each, 2)}: ${isWithin ? 'ok' : 'MISSED'}`
        isMet &&= isWithin
      }
      console.log(line)
    }
  }
  return isMet
}

// Importing the lab starts tap's time limit for a test.
tap.setTimeout(0)

await runCommand(COMMAND, async options => {
  const rounds = roundsOf(options.rounds, 5)
  const idleMs = 1000 * integerOf('--seconds', options.seconds, 30, 3600)
  const before = options.before === undefined ? [] : [{ name: 'before', module: resolve(options.before, IN_TREE) }]
  if (before.some(({ module }) => !existsSync(module))) {
    throw new UsageError(`--before ${options.before}: ${IN_TREE} not found; build it with scripts/package tree`)
  }
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-library-'))
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }))
  const subjects = [...before, { name: 'tapmesh', module: join(await asPackaged(ROOT), IN_TREE) },
    { name: 'tapmesh-overlay', module: await buildLibrary(directory) }]

  const program = join(directory, 'program.mjs')
  writeFileSync(program, PROGRAM)

  const lab = new Lab({ nodes: 2, daemons: false })
  closeOnSignals(() => lab.down())
  try {
    await lab.up()
    const results = await takeTurns(subjects, rounds, subject => measure(lab, program, subject, idleMs))
    return report(subjects, results, before.length > 0 ? results[0] : undefined) ? 0 : 1
  } finally {
    await lab.down()
  }
})
