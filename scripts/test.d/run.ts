// Entry of scripts/test: runs the chosen stages and ends with one line of totals.
import { spawnSync } from 'node:child_process'
import { globSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runNative } from './native.ts'
import { buildPackagedTree } from './packaged-tree.ts'
import { npmProgram, ROOT, runProgram } from './program.ts'
import { failuresText, judgeSkip, resultLine, slowestFiles, totals } from './report.ts'
import { type Choice, chooseJobs, type Job, type Stage, tierProblems } from './selection.ts'
import type { Result } from './tap.ts'
import { JOB_TIMEOUT_SECONDS, NATIVE_JOBS, type Tier } from './tiers.ts'
import { type FileTime, runUnit } from './unit.ts'

const STAGES: readonly Stage[] = ['types', 'unit', 'native', 'package']
const CHECK_TIMEOUT_MS = 5 * 60_000
/** Native tests mostly wait, so more of them run than there are CPUs. */
const NATIVE_PROCESSES = 5
const LAST_RUN = join(ROOT, 'node_modules', '.cache', 'tapmesh')

const results: Result[] = []
const times: FileTime[] = []

function usageError(message: string): never {
  console.error(`test: ${message}; see scripts/test --help`)
  process.exit(2)
}

/** scripts/test has rejected unknown options. */
function choiceOf(args: readonly string[]): Choice {
  const filters = args.filter(arg => !arg.startsWith('-')).map(arg => arg.replace(`${ROOT}/`, '').replace(/^\.\//, ''))
  const named = STAGES.filter(stage => args.includes(`--${stage}`))
  const stages = named.length > 0 ? named : STAGES.filter(stage => stage !== 'types' || filters.length === 0)
  const tiers: Tier[] = args.includes('--full-only') ? ['full']
    : args.includes('--full') || filters.length > 0 ? ['default', 'full'] : ['default']
  return { filters, stages, tiers }
}

/** Which tier a filter needs is known only here, after scripts/test has installed Node. */
function installFor(jobs: readonly Job[]): void {
  const native = jobs.filter(({ stage }) => stage !== 'unit')
  if (native.length === 0) return
  if (process.getuid?.() !== 0) {
    console.error(`test: kernel tests need root; run "sudo scripts/test ${process.argv.slice(2).join(' ')}"`)
    process.exit(1)
  }
  const args = native.some(({ tier }) => tier === 'full') ? ['--full'] : []
  if (spawnSync(join(ROOT, 'scripts', 'setup'), args, { stdio: 'inherit' }).status !== 0) process.exit(1)
}

async function check(name: string, ...commands: readonly (readonly string[])[]): Promise<Result> {
  for (const [program = '', ...args] of commands) {
    const lines: string[] = []
    const { problem, stderr } = await runProgram([npmProgram(program), ...args],
      { timeoutMs: CHECK_TIMEOUT_MS, onLine: line => lines.push(line) })
    if (problem !== null) return { name, outcome: 'failed', text: [...lines, stderr, problem].join('\n').trim() }
  }
  return { name, outcome: 'passed', text: '' }
}

async function checkSource(files: readonly string[]): Promise<Result[]> {
  const problems = tierProblems(files, NATIVE_JOBS)
  const tsc = ['tsc', '--noEmit', '--pretty', 'false']
  return [
    { name: 'tiers', outcome: problems.length === 0 ? 'passed' : 'failed', text: problems.join('\n') },
    await check('lint', ['oxlint', '--deny-warnings']),
    // The web UI is a project of its own: only it may use the browser's types.
    await check('types', tsc, [...tsc, '--project', 'src/api/ui/page']),
  ]
}

async function unitStage(jobs: readonly Job[]): Promise<Result[]> {
  const unit = await runUnit(jobs.flatMap(job => job.files))
  times.push(...unit.times)
  const judged = unit.results.map(judgeSkip)
  // The details follow only after the native tests.
  for (const result of judged) if (result.outcome === 'failed') console.log(resultLine(result))
  return judged
}

async function nativeStage(jobs: readonly Job[]): Promise<Result[]> {
  const found: Result[] = []
  const waiting = [...jobs]
  const packaged: Record<string, string> = {}
  try {
    if (jobs.some(({ tier }) => tier === 'full')) packaged['PACKAGED_TREE'] = await buildPackagedTree()
  } catch (error) {
    found.push({ name: 'packaged tree', outcome: 'failed', text: (error as Error).message })
  }
  await Promise.all(Array.from({ length: NATIVE_PROCESSES }, async () => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) {
      await runNative(job.files, JOB_TIMEOUT_SECONDS[job.tier], ({ name, results: ofFile, seconds }) => {
        const judged = ofFile.map(judgeSkip)
        console.log(judged.map(resultLine).join('\n'))
        found.push(...judged)
        times.push({ name: `native-tests/${name}`, seconds })
      }, job.tier === 'full' ? packaged : {})
    }
  }))
  return found
}

async function timed(name: string, run: () => Promise<Result[]>): Promise<void> {
  const startMs = performance.now()
  const found = await run()
  results.push(...found)
  console.log(`${name}: ${totals(found)} (${((performance.now() - startMs) / 1000).toFixed(1)} s)`)
}

/** After a run with sudo the file belongs to root, which must not fail a later run without it. */
function saveLastRun(): void {
  try {
    mkdirSync(LAST_RUN, { recursive: true })
    writeFileSync(join(LAST_RUN, 'last-test-run.json'), JSON.stringify({ times, results }, null, 1))
  } catch (error) {
    console.error(`test: note: the results were not saved (${(error as Error).message})`)
  }
}

async function main(args: readonly string[]): Promise<void> {
  const choice = choiceOf(args)
  const files = globSync('**/*.test.ts', { cwd: ROOT, exclude: ['node_modules', 'dist'] }).sort()
  // Package tests are all in the full tier, so naming their stage is enough.
  const jobs = choice.stages.flatMap(stage => chooseJobs(files, NATIVE_JOBS,
    { ...choice, stages: [stage], ...stage === 'package' && args.includes('--package') ? { tiers: ['full'] } : {} }))
  const unmatched = choice.filters.find(filter => !jobs.some(job => job.files.some(file => file.includes(filter))))
  if (unmatched !== undefined) {
    usageError(files.some(file => file.includes(unmatched))
      ? `${args.filter(arg => arg.startsWith('-')).join(' ')} excludes every test file that matches "${unmatched}"`
      : `no test file's path contains "${unmatched}"`)
  }
  const checksSource = choice.stages.includes('types') && choice.tiers.includes('default')
  if (!checksSource && jobs.length === 0) usageError(`${args.join(' ')} selects no test`)
  if (choice.filters.length > 0) installFor(jobs)

  const unit = jobs.filter(({ stage }) => stage === 'unit')
  const native = (['package', 'native'] as const).flatMap(wanted => jobs.filter(({ stage }) => stage === wanted))
  if (checksSource) await timed('types', () => checkSource(files))
  if (unit.length > 0) await timed('unit', () => unitStage(unit))
  if (native.length > 0) await timed('native', () => nativeStage(native))

  saveLastRun()
  if (times.length > 1) console.log(`\nslowest files:\n${slowestFiles(times)}`)
  const failed = results.filter(({ outcome }) => outcome === 'failed')
  if (failed.length > 0) console.log(failuresText(failed))
  console.log(`\n${totals(results)}`)
  process.exitCode = failed.length > 0 ? 1 : 0
}

await main(process.argv.slice(2))
