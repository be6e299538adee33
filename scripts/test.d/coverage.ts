// Turns the coverage data that V8 wrote during a run into a report.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { npmProgram, ROOT, runProgram } from './program.ts'

const TIMEOUT_MS = 30 * 60_000

/** @returns a directory for NODE_V8_COVERAGE, which is removed when this process exits */
export function newCoverageDirectory(): string {
  // Before the tests, because the report of an earlier run with sudo cannot be replaced.
  try {
    rmSync(join(ROOT, 'coverage'), { recursive: true, force: true })
  } catch (error) {
    throw new Error(`cannot replace the report in coverage/ (${(error as Error).message}); remove it with sudo`)
  }
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-coverage-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  return directory
}

export async function reportCoverage(directory: string): Promise<void> {
  const { problem, stderr } = await runProgram([
    npmProgram('c8'), 'report', `--temp-directory=${directory}`, '--reports-dir=coverage', '--merge-async', '--all',
    '--include=src/**/*.ts', '--exclude=**/*.test.ts', '--exclude=**/*.test-kit.ts', '--exclude=src/daemon/fake-kernel',
    '--reporter=text-summary', '--reporter=html',
  ], { timeoutMs: TIMEOUT_MS, onLine: line => console.log(line) })
  if (problem !== null) throw new Error(`the coverage report failed: c8 ${problem}\n${stderr}`)
  console.log('coverage of each file: coverage/index.html')
}
