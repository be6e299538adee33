// For scripts/package. `version.ts debian` prints the Debian version of this tree. `version.ts stamp FILE` records the
// commit in the package.json of a package, where `tapmesh --version` finds it.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { commitOf } from '../../src/base/commit.ts'
import { debianVersion } from './build-version.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const [verb, file] = process.argv.slice(2)

if (verb === 'debian') {
  console.log(debianVersion(ROOT, new Date()))
} else if (verb === 'stamp' && file !== undefined) {
  const manifest = { ...JSON.parse(readFileSync(file, 'utf8')) as object, commit: commitOf(ROOT) ?? undefined }
  writeFileSync(file, `${JSON.stringify(manifest, null, 2)}\n`)
} else {
  throw new Error('usage: version.ts debian | stamp FILE')
}
