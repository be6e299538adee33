// Logs of tasks for tests.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { logTime } from '../../../base/log-time.ts'
import { logPath } from './log-files.ts'

/** The path of a log in a new directory. */
export function tempLog(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-log-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return logPath(directory)
}

/** A time so many seconds after 1970. */
export const timeAt = (seconds: number): string => logTime(seconds * 1000)

/** One record. @param output with its newline, if it ends a line */
export function recordOf(seconds: number, output: string, stream = 'stdout'): string {
  return `${timeAt(seconds)} ${stream} ${output.endsWith('\n') ? `F ${output}` : `P ${output}\n`}`
}

/** Writes the file of a log that starts at this position. @param records one byte for each character */
export function writeLogFile(path: string, start: number, records: string): void {
  writeFileSync(`${path}-${String(start).padStart(16, '0')}`, records, 'latin1')
}
