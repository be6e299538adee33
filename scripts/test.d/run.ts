// Entry of scripts/test: plans the run, installs what it needs, runs it, and ends with one line of totals.
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../../src/base/errors.ts'
import { filesIn } from '../conventions/files.ts'
import { findChanges } from './changes.ts'
import { readCosts, saveCost } from './costs.ts'
import { newCoverageDirectory, reportCoverage } from './coverage.ts'
import { allJobs, atFullLoad, type Job } from './jobs.ts'
import { newRunDirectory, shownPath } from './logs.ts'
import { type Options, optionsOf } from './options.ts'
import { buildPackagedTree } from './packaged-tree.ts'
import { Passes } from './passes.ts'
import { type Part, planOf } from './plan.ts'
import { CACHE, interrupt, isInterrupted, ROOT } from './program.ts'
import { Progress } from './progress.ts'
import { durationText, totals } from './report.ts'
import { type JobReport, type Run, runJobs } from './runner.ts'
import { failureLines, jobLines, leftOutLines, partText } from './summary.ts'
import { TIERS } from './tiers.ts'
import { driftLines, readUnitCosts, saveUnitCosts, unitCostsOf } from './unit-costs.ts'

const print = (lines: readonly string[]): void => lines.forEach(line => console.log(line))
const hasPassed = ({ results }: JobReport): boolean => results.every(({ outcome }) => outcome !== 'failed')

/** scripts/test has installed only what the checks and the unit tests need. */
function installFor(jobs: readonly Job[], { kernel, savesCosts }: Options): void {
  const native = jobs.filter(({ kind }) => kind === 'native')
  if (process.getuid?.() !== 0 && (native.length > 0 || savesCosts)) {
    const command = ['sudo scripts/test', ...process.argv.slice(2)].join(' ')
    throw new Error(`${savesCosts ? '--save-costs needs' : 'kernel tests need'} root; run "${command}"`)
  }
  if (native.length === 0) return
  const args = native.some(({ subject }) => subject !== null) ? ['--full'] : []
  if (spawnSync(join(ROOT, 'scripts', 'setup'), args, { stdio: 'inherit' }).status !== 0) process.exit(1)
  if (kernel === null) return
  const { status } = spawnSync(join(ROOT, 'scripts', 'guest'), ['prepare', kernel], { stdio: ['ignore', 'ignore', 2] })
  if (status !== 0) process.exit(status === 2 ? 2 : 1)
}

/** Labs run the packaged form of the tree, except for coverage, which needs the source files. */
async function environmentFor(jobs: readonly Job[], coverage: string | null): Promise<Run['envOf']> {
  if (coverage !== null) return () => ({ NODE_V8_COVERAGE: coverage })
  const isPackaged = (job: Job): boolean => job.kind === 'native'
  const packaged = jobs.some(isPackaged) ? { PACKAGED_TREE: await buildPackagedTree() } : null
  return job => isPackaged(job) ? packaged! : {}
}

/** @returns the time of each part, as lines of the summary */
async function runParts(parts: readonly Part[], run: Run): Promise<string[]> {
  const { repeat } = run.options
  const lines: string[] = []
  for (const part of parts) {
    if (isInterrupted()) break
    const startMs = performance.now()
    console.log(partText(part, run.costs))
    let failedRounds = 0
    for (let round = 1; round <= repeat && !isInterrupted(); round++) {
      if (repeat > 1) console.log(`round ${round}/${repeat}`)
      let hasFailed = false
      await runJobs(part.jobs, {
        ...run,
        onJob: report => {
          hasFailed ||= !hasPassed(report)
          run.onJob(report)
        },
      })
      failedRounds += Number(hasFailed)
    }
    const outcome = repeat > 1 ? `${failedRounds} of ${repeat} rounds failed` : failedRounds > 0 ? 'failed' : 'passed'
    if (part.jobs.length > 0)
      lines.push(`${part.title}: ${outcome} in ${durationText((performance.now() - startMs) / 1000)}`)
  }
  return lines
}

/** Compares a whole and successful run of the gate's unit tests with the record, or records it. */
function unitCostLines(reports: readonly JobReport[], { hasCoverage, savesCosts }: Options): string[] {
  const report = reports.find(({ job }) => job.name === 'unit')
  if (report === undefined || !hasPassed(report) || hasCoverage) return []
  if (savesCosts) saveUnitCosts(unitCostsOf(report.times))
  return driftLines(unitCostsOf(report.times), readUnitCosts())
}

async function main(options: Options): Promise<number> {
  const costs = readCosts()
  const all = allJobs(filesIn().filter(path => path.endsWith('.test.ts')), TIERS)
  const plan = planOf(all, options, costs, () => findChanges(ROOT, options.since))
  // CI is as strict about skipped tests as the release tier, so a job that it runs whole need not run again.
  const isRecorded = options.tier === 'release'
    || (process.env['CI'] === 'true' && options.kernel === null && !options.hasCoverage)
  const progress = isRecorded
    ? new Progress(join(CACHE, 'release-progress.json'), ROOT, filesIn)
    : null
  const passes = new Passes(ROOT)
  const commit = options.savesPasses ? passes.head() : null
  const whole = all.map(atFullLoad)
  const done = new Set((options.resumes ? [...progress!.passed(whole), ...passes.passed(whole, options.since)] : [])
    .map(({ name }) => name))
  const parts = plan.parts.map(part => ({ ...part, jobs: part.jobs.filter(({ name }) => !done.has(name)) }))
  const where = options.since === null ? 'on this tree' : `since ${options.since}`
  if (options.resumes) console.log(`resuming: ${done.size} jobs have passed ${where}`)
  if (options.listsOnly) {
    print([...parts.flatMap(part => [partText(part, costs), ...jobLines(part.jobs, costs)]),
      ...leftOutLines(plan.leftOut)])
    return 0
  }

  const jobs = parts.flatMap(part => part.jobs)
  installFor(jobs, options)
  const coverage = options.hasCoverage ? newCoverageDirectory() : null
  const envOf = await environmentFor(jobs, coverage)
  const logDirectory = newRunDirectory()
  const names = new Set(all.flatMap(job => [job.name, atFullLoad(job).name]))
  const reports: JobReport[] = []
  const onJob = (report: JobReport): void => {
    reports.push(report)
    const { cost, job, results } = report
    progress?.record(job, reports.filter(one => one.job === job).every(hasPassed))
    if (commit !== null) passes.save(job, progress!.passed([job]).length > 0 ? commit : null)
    const hasRun = results.some(({ outcome }) => outcome === 'passed')
    if (options.savesCosts && hasRun && hasPassed(report)) saveCost(job.name, cost, names)
  }
  // A second signal ends the run without a summary.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, interrupt)
  const partLines = await runParts(parts, { options, costs, logDirectory, envOf, onJob })
  if (coverage !== null && !isInterrupted()) await reportCoverage(coverage)

  const results = reports.flatMap(report => report.results)
  const times = reports.flatMap(report => report.times)
  writeFileSync(join(logDirectory, 'results.json'), JSON.stringify({ times, results }, null, 1))
  print(['', ...unitCostLines(reports, options), ...leftOutLines(plan.leftOut), ...failureLines(reports),
    ...partLines, `logs: ${shownPath(logDirectory)}`])
  console.log(totals(results))
  if (isInterrupted()) throw new Error('interrupted; the remaining tests did not run')
  if (options.tier === 'release' && progress!.hasTreeChanged())
    throw new Error('the tree changed during the release tier; run it again')
  return reports.every(hasPassed) ? 0 : 1
}

try {
  process.exitCode = await main(optionsOf(process.argv.slice(2)))
} catch (error) {
  const isUsage = error instanceof UsageError
  console.error(`test: ${(error as Error).message}${isUsage ? '; see scripts/test --help' : ''}`)
  process.exitCode = isUsage ? 2 : 1
}
