// Runs ava, and reports the results and the time of each file.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { npmProgram, ROOT, runProgram } from './program.ts'
import { type Result, TapReader } from './tap.ts'

const TIMEOUT_MS = 25 * 60_000

export type FileTime = Readonly<{ name: string; seconds: number }>

export async function runUnit(files: readonly string[]): Promise<{ results: Result[]; times: FileTime[] }> {
  const results: Result[] = []
  const reader = new TapReader('flat', result => results.push(result))
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-test-'))
  const timesFile = join(directory, 'times')
  writeFileSync(timesFile, '')
  try {
    const { problem, stderr } = await runProgram([npmProgram('ava'), '--tap', ...files],
      { timeoutMs: TIMEOUT_MS, onLine: line => reader.line(line), env: { TEST_TIMES_FILE: timesFile } })
    reader.end()
    const unexplained = results.some(({ outcome }) => outcome === 'failed') ? null
      : problem ?? (results.length === 0 ? 'ran no test' : null)
    if (unexplained !== null) results.push({ name: 'unit', outcome: 'failed', text: `${unexplained}\n${stderr}`.trim() })
    const times = readFileSync(timesFile, 'utf8').split('\n').filter(line => line !== '').map(line => {
      const [file, seconds] = JSON.parse(line) as [string, number]
      return { name: relative(ROOT, file), seconds }
    })
    return { results, times }
  } finally {
    rmSync(directory, { recursive: true })
  }
}
