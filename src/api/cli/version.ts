// The output of `tapmesh --version`. Scripts read the version from the second word, so the commit comes after it.
import { fileURLToPath } from 'node:url'
import { commitOf } from '../../base/commit.ts'
import { ownManifest } from '../../base/version.ts'

export function versionLine(): string {
  const { version, commit = commitOf(fileURLToPath(new URL('../../..', import.meta.url))) } = ownManifest()
  return commit === null ? `tapmesh ${version}` : `tapmesh ${version} (${commit})`
}
