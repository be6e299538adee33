// Runs ava, and reports the results and the time of each file.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { type FileTime, type JobContext, npmProgram, ROOT, runProgram } from './program.ts'
import { type Outcome, TapReader } from './tap.ts'

/** Only detects hangs. */
const TIMEOUT_MS = 50 * 60_000

export async function runUnit(files: readonly string[], context: JobContext): Promise<FileTime[]> {
  const outcomes = new Set<Outcome>()
  const reader = new TapReader('flat', result => {
    outcomes.add(result.outcome)
    context.onResult(result)
  })
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-test-'))
  const timesFile = join(directory, 'times')
  writeFileSync(timesFile, '')
  try {
    const { problem, stderr } = await runProgram([npmProgram('ava'), '--tap', ...files],
      { ...context, timeoutMs: TIMEOUT_MS, onLine: line => reader.line(line),
        env: { ...context.env, TEST_TIMES_FILE: timesFile } })
    reader.end()
    const unexplained = outcomes.has('failed') ? null : problem ?? (outcomes.size === 0 ? 'ran no test' : null)
    if (unexplained !== null)
      context.onResult({ name: 'unit', outcome: 'failed', text: `${unexplained}\n${stderr}`.trim() })
    return readFileSync(timesFile, 'utf8').split('\n').filter(line => line !== '').map(line => {
      const [file, seconds] = JSON.parse(line) as [string, number]
      return { name: relative(ROOT, file), seconds }
    })
  } finally {
    rmSync(directory, { recursive: true })
  }
}
