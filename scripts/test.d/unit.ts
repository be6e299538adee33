// Runs ava, and reports the results and the time of each file.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type FileTime, type JobContext, npmProgram, ROOT, runProgram } from './program.ts'
import { type Outcome, TapReader } from './tap.ts'
import { groupsOf } from './unit-groups.ts'

/** ava reports a missing import. */
const sourceOf = (path: string): string => existsSync(join(ROOT, path)) ? readFileSync(join(ROOT, path), 'utf8') : ''

/** A file of a group has several lines: for loading it, and for running its tests. */
function timesIn(timesFile: string): FileTime[] {
  const parts = readFileSync(timesFile, 'utf8').split('\n').filter(line => line !== '')
    .map(line => JSON.parse(line) as Required<FileTime>)
  return [...Map.groupBy(parts, ({ name }) => name).values()].map(ofFile =>
    ofFile.reduce((a, b) => ({ name: a.name, seconds: a.seconds + b.seconds, cpuSeconds: a.cpuSeconds + b.cpuSeconds }))
  )
}

export async function runUnit(files: readonly string[], context: JobContext, timeoutMs: number): Promise<FileTime[]> {
  const outcomes = new Set<Outcome>()
  const reader = new TapReader('flat', result => {
    outcomes.add(result.outcome)
    context.onResult({ ...result, name: result.name.replace(/^.*?» /, '') })
  })
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-test-'))
  const timesFile = join(directory, 'times')
  writeFileSync(timesFile, '')
  const groups = groupsOf(files, sourceOf)
  writeFileSync(join(directory, 'groups'), JSON.stringify(groups))
  // One test of a long file can need 10 CPU minutes, and shares two CPUs with four other jobs.
  const ava = [npmProgram('ava'), '--tap', `--timeout=${Math.round(timeoutMs / 3)}`]
  try {
    const { problem, stderr } = await runProgram([...ava, ...groups.map(([first]) => first!)],
      { ...context, timeoutMs, onLine: line => reader.line(line),
        env: { ...context.env, TEST_UNIT_DIRECTORY: directory } })
    reader.end()
    const unexplained = outcomes.has('failed') ? null : problem ?? (outcomes.size === 0 ? 'ran no test' : null)
    if (unexplained !== null)
      context.onResult({ name: 'unit', outcome: 'failed', text: `${unexplained}\n${stderr}`.trim() })
    const times = timesIn(timesFile)
    // ava silently ignores some names, such as those that start with "_", and so the rest of their group.
    const ignored = problem === null ? files.filter(file => !times.some(({ name }) => name === file)) : []
    for (const name of ignored) context.onResult({ name, outcome: 'failed', text: 'ava did not run this file' })
    return times
  } finally {
    rmSync(directory, { recursive: true })
  }
}
