// Runs jobs, several at a time, and prints each failure as it happens.
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { runChecks } from './checks.ts'
import { openCpuMeter } from './cpu-meter.ts'
import type { View } from './hiding.ts'
import { hasGuest, type Job, runsFirst } from './jobs.ts'
import { newJobDirectory, shownPath } from './logs.ts'
import { runNative } from './native.ts'
import type { Options } from './options.ts'
import { type FileTime, isInterrupted, type JobContext, ROOT } from './program.ts'
import { durationText, failuresText, judgeSkip, resultLine, totals } from './report.ts'
import type { Result } from './tap.ts'
import { runUnit } from './unit.ts'

export type JobReport = Readonly<{
  job: Job
  results: readonly Result[]
  times: readonly FileTime[]
  /** Of all its processes; null if it was not measured. */
  cpuSeconds: number | null
  logDirectory: string
}>
export type Run = Readonly<{
  options: Options
  logDirectory: string
  envOf: (job: Job) => Readonly<Record<string, string>>
  /** Undefined if the run hides no files. */
  viewOf: (job: Job) => View | undefined
  onJob: (report: JobReport) => void
}>

/** Native tests often wait, so more jobs run at a time than there are CPUs. */
const PARALLEL_JOBS = 5
/** These only detect hangs. */
const TIMEOUT_SECONDS = { gate: 1200, ci: 3000, release: 3000, guest: 7200 }
/** At its soak size, retention.long needs 86 CPU minutes, and shares two CPUs with four other jobs. */
const LONG_TIMEOUT_SECONDS = 6 * 3600

function timeoutSecondsOf(job: Job, { kernel, scope }: Options): number {
  if (scope === 'soak') return LONG_TIMEOUT_SECONDS
  if (job.kind === 'unit') return job.set === 'release' ? LONG_TIMEOUT_SECONDS : TIMEOUT_SECONDS.ci
  return TIMEOUT_SECONDS[kernel !== null || hasGuest(job) ? 'guest' : job.set]
}

function start(job: Job, context: JobContext, options: Options): Promise<FileTime[]> {
  const timeoutSeconds = timeoutSecondsOf(job, options)
  if (job.kind === 'checks') return runChecks(context).then(() => [])
  if (job.kind === 'unit') return runUnit(job.files, context, timeoutSeconds * 1000)
  return runNative(job.files, { ...context, timeoutSeconds, kernel: options.kernel })
}

async function runJob(job: Job, { envOf, logDirectory: runDirectory, onJob, options, viewOf }: Run): Promise<void> {
  if (isInterrupted()) return
  const startMs = performance.now()
  const logDirectory = newJobDirectory(runDirectory, job.name)
  const isLongRun = options.scope === 'release' || options.scope === 'soak'
  const isStrict = process.env['CI'] === 'true' || isLongRun
  const meter = isLongRun ? openCpuMeter() : null
  using view = viewOf(job)
  const results: Result[] = []
  const times = await start(job, {
    env: { ...envOf(job), TEST_LOGS: logDirectory },
    prefix: [...meter?.prefix ?? [], ...view?.prefix ?? []],
    logFile: join(logDirectory, 'output.log'),
    onResult: found => {
      const result = isStrict ? judgeSkip(found) : found
      results.push(result)
      if (result.outcome === 'skipped') console.log(resultLine(result))
      if (result.outcome !== 'failed') return
      console.log(`${failuresText([result])}\n  logs: ${shownPath(logDirectory)}\n`)
    },
  }, options)
  // A job that was cut short has not passed, whatever its tests reported so far.
  if (isInterrupted() && results.every(({ outcome }) => outcome !== 'failed')) {
    results.push({ name: job.name, outcome: 'failed', text: 'interrupted' })
  }
  const cpuSeconds = meter?.readSeconds() ?? null
  const elapsed = durationText((performance.now() - startMs) / 1000)
  const cpu = cpuSeconds === null ? '' : `; CPU ${durationText(cpuSeconds)}`
  console.log(`  ${job.name}: ${totals(results)} (${elapsed}${cpu})`)
  onJob({ job, results, times, cpuSeconds, logDirectory })
}

/**
 * A long job that starts last would leave CPUs idle. Guests take the longest, then release tests, then simulations
 * and tests with a quick size. Among the other jobs, the amount of test code is a good enough estimate.
 */
function longestFirst(jobs: readonly Job[]): Job[] {
  const sized = new Set(
    jobs.filter(job => job.files.some(file => readFileSync(join(ROOT, file)).includes('sizes.test-kit.ts'))),
  )
  const rankOf = (job: Job): number =>
    hasGuest(job) ? 3 : job.set === 'release' ? 2 : Number(job.kind === 'unit' || (job.set === 'ci' && sized.has(job)))
  const bytesOf = ({ files }: Job): number => files.reduce((sum, file) => sum + statSync(join(ROOT, file)).size, 0)
  return jobs.toSorted((a, b) => rankOf(b) - rankOf(a) || bytesOf(b) - bytesOf(a))
}

export async function runJobs(jobs: readonly Job[], run: Run): Promise<void> {
  await Promise.all(jobs.filter(runsFirst).map(job => runJob(job, run)))
  const waiting = longestFirst(jobs.filter(job => !runsFirst(job)))
  // An emulated guest keeps a CPU busy.
  await Promise.all(Array.from({ length: run.options.kernel === null ? PARALLEL_JOBS : 2 }, async () => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) await runJob(job, run)
  }))
}
