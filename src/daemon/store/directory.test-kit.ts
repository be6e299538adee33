// A state directory for one test.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import type { ExecutionContext } from 'ava'

export function temporaryDirectory(t: ExecutionContext): string {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-state-`)
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
