// Entry of scripts/test: plans the run, installs what it needs, runs it, and ends with one line of totals.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../../src/base/errors.ts'
import { filesIn, read } from '../conventions/files.ts'
import { newCoverageDirectory, reportCoverage } from './coverage.ts'
import { Hiding } from './hiding.ts'
import { Inputs } from './inputs.ts'
import { allJobs, hasGuest, type Job } from './jobs.ts'
import { newRunDirectory, shownPath } from './logs.ts'
import { type Options, optionsOf } from './options.ts'
import { buildPackagedTree } from './packaged-tree.ts'
import { planOf } from './plan.ts'
import { CACHE, interrupt, isInterrupted, ROOT } from './program.ts'
import { digestsOfTree, Progress } from './progress.ts'
import { durationText, totals } from './report.ts'
import { type JobReport, type Run, runJobs } from './runner.ts'
import { countText, cpuLines, failureLines, jobLine, planText } from './summary.ts'

const print = (lines: readonly string[]): void => lines.forEach(line => console.log(line))
const hasPassed = ({ results }: JobReport): boolean => results.every(({ outcome }) => outcome !== 'failed')

/** scripts/test has installed only what the checks and the unit tests need. */
function installFor(jobs: readonly Job[], { kernel }: Options): void {
  const native = jobs.filter(({ kind }) => kind === 'native')
  if (native.length === 0) return
  if (process.getuid?.() !== 0) {
    const command = ['sudo scripts/test', ...process.argv.slice(2)].join(' ')
    throw new Error(`kernel tests need root; run "${command}"`)
  }
  const args = native.some(({ set }) => set !== 'gate') ? ['--full'] : []
  if (spawnSync(join(ROOT, 'scripts', 'setup'), args, { stdio: 'inherit' }).status !== 0) process.exit(1)
  // This also reports whether guests use KVM.
  const target = kernel ?? (jobs.some(hasGuest) ? '6.1' : null)
  if (target === null) return
  const { status } = spawnSync(join(ROOT, 'scripts', 'guest'), ['prepare', target], { stdio: ['ignore', 'ignore', 2] })
  if (status !== 0) process.exit(status === 2 ? 2 : 1)
}

/** It is removed when this process exits. */
function newDirectory(parent: string, prefix: string): string {
  mkdirSync(parent, { recursive: true })
  const directory = mkdtempSync(join(parent, prefix))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  return directory
}

async function environmentFor(jobs: readonly Job[], { kernel, scope }: Options,
  coverage: string | null): Promise<Run['envOf']> {
  const common: Record<string, string> = coverage === null ? {} : { NODE_V8_COVERAGE: coverage }
  const sized = scope === 'gate' || scope === 'ci' ? common
    : { ...common, TAPMESH_SIZE: scope === 'soak' ? 'soak' : 'full' }
  const native: Record<string, string> = { ...sized }
  if (jobs.some(({ kind }) => kind === 'native')) {
    // The jobs share the trees of earlier releases. Node strips no types below node_modules, which has the cache. A guest
    // has its own /tmp.
    if (kernel === null) native['RELEASE_TREES'] = newDirectory(tmpdir(), 'tapmesh-releases-')
    // Coverage needs the source files.
    if (coverage === null) native['PACKAGED_TREE'] = await buildPackagedTree()
  }
  // A unit test of the gate has a long file that runs it at its full size.
  return ({ kind, set }) => kind === 'native' ? native : set === 'ci' || scope === 'soak' ? sized : common
}

/** @returns the outcome and the time, for the summary */
async function runRounds(jobs: readonly Job[], run: Run): Promise<string> {
  const { repeat } = run.options
  const startMs = performance.now()
  const failedRounds = new Set<number>()
  for (let round = 1; round <= repeat && !isInterrupted(); round++) {
    if (repeat > 1) console.log(`round ${round}/${repeat}`)
    await runJobs(jobs, {
      ...run,
      onJob: report => {
        if (!hasPassed(report)) failedRounds.add(round)
        run.onJob(report)
      },
    })
  }
  const { size } = failedRounds
  const outcome = repeat > 1 ? `${size} of ${repeat} rounds failed` : size > 0 ? 'failed' : 'passed'
  return `${outcome} in ${durationText((performance.now() - startMs) / 1000)}`
}

function titleOf({ filters, kernel, scope, shard, stages }: Options): string {
  if (shard !== null) return `shard ${shard.number}/${shard.count}`
  return filters.length === 0 && stages.length === 0 && kernel === null ? scope : 'tests'
}

async function main(options: Options): Promise<number> {
  for (const note of options.notes) console.error(`test: note: ${note}`)
  const paths = filesIn()
  const inputs = new Inputs(paths, read)
  const planned = planOf(allJobs(paths, read), options)
  const progress = options.scope === 'release'
    ? new Progress(join(CACHE, 'passed-jobs'), () => digestsOfTree(ROOT, filesIn()))
    : null
  const jobs = planned.filter(job => !(options.resumes && progress!.hasPassed(job.name, inputs.of(job))))
  if (options.resumes) console.log(`resuming: ${countText(planned.length - jobs.length, 'job')} passed on these files`)
  const title = titleOf(options)
  console.log(`${title}: ${planText(jobs)}`)
  if (options.listsOnly) {
    print(jobs.map(jobLine))
    return 0
  }

  installFor(jobs, options)
  const coverage = options.hasCoverage ? newCoverageDirectory() : null
  const envOf = await environmentFor(jobs, options, coverage)
  const logDirectory = newRunDirectory()
  // After kill -9, the views are removed with the old logs.
  const hiding = progress === null ? null : Hiding.open(ROOT, paths, newDirectory(logDirectory, 'views-'))
  const viewOf: Run['viewOf'] = job => hiding?.viewOf(inputs.of(job))
  const reports: JobReport[] = []
  const onJob = (report: JobReport): void => {
    reports.push(report)
    const { job } = report
    if (!reports.filter(one => one.job === job).every(hasPassed)) progress?.forget(job.name)
    else progress?.recordPass(job.name, hiding === null ? paths : inputs.of(job))
  }
  // An earlier pass must not outlast a run that fails and is then killed.
  for (const { name } of jobs) progress?.forget(name)
  // A second signal ends the run without a summary.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, interrupt)
  const outcome = await runRounds(jobs, { options, logDirectory, envOf, viewOf, onJob })
  if (coverage !== null && !isInterrupted()) await reportCoverage(coverage)

  const results = reports.flatMap(report => report.results)
  const times = reports.flatMap(report => report.times)
  const cpuSeconds = Object.fromEntries(reports.map(report => [report.job.name, report.cpuSeconds]))
  writeFileSync(join(logDirectory, 'results.json'), JSON.stringify({ cpuSeconds, times, results }, null, 1))
  print(['', ...cpuLines(reports), ...failureLines(reports), `${title}: ${outcome}`, `logs: ${shownPath(logDirectory)}`,
    totals(results)])
  if (isInterrupted()) throw new Error('interrupted; the remaining tests did not run')
  if (progress?.hasTreeChanged()) throw new Error('the tree changed during the release set; run it again')
  return reports.every(hasPassed) ? 0 : 1
}

try {
  process.exitCode = await main(optionsOf(process.argv.slice(2)))
} catch (error) {
  const isUsage = error instanceof UsageError
  console.error(`test: ${(error as Error).message}${isUsage ? '; see scripts/test --help' : ''}`)
  process.exitCode = isUsage ? 2 : 1
}
