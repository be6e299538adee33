// The directory in which a run keeps the whole output of each job, and the logs of its daemons.
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CACHE, ROOT } from './program.ts'

const PARENT = join(CACHE, 'logs')
const KEEP_MS = 3 * 24 * 3600_000

export const shownPath = (path: string): string => path.replace(`${ROOT}/`, '')

/** Also removes the logs of runs that are older than three days. */
export function newRunDirectory(): string {
  const name = `${new Date().toISOString().slice(0, 19).replaceAll(':', '')}-`
  try {
    mkdirSync(PARENT, { recursive: true })
    for (const old of readdirSync(PARENT).map(one => join(PARENT, one))) {
      if (statSync(old).mtimeMs < Date.now() - KEEP_MS) rmSync(old, { recursive: true, force: true })
    }
    return mkdtempSync(join(PARENT, name))
  } catch {
    // After a run with sudo the directory belongs to root, which must not fail a later run without it.
    return mkdtempSync(join(tmpdir(), `tapmesh-test-${name}`))
  }
}

/** A job that runs again gets a number. */
export function newJobDirectory(runDirectory: string, label: string): string {
  const first = join(runDirectory, label.replaceAll('/', '-'))
  for (let n = 1;; n++) {
    const directory = n === 1 ? first : `${first}.${n}`
    if (mkdirSync(directory, { recursive: true }) !== undefined) return directory
  }
}
