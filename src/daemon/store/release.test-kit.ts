// The state that a daemon of the first release left, for tests of the code that reads it: vectors/README.md.
import { chmodSync, cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const RELEASE = join(import.meta.dirname, 'vectors', 'release')

/** A writable copy of its state directory, with the original restrictive permissions. */
export function releaseFolder(t: { teardown: (run: () => void) => void }): string {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-release-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  cpSync(RELEASE, folder, { recursive: true })
  for (const name of readdirSync(join(folder, 'identity'))) {
    chmodSync(join(folder, 'identity', name), 0o600)
  }
  return folder
}
