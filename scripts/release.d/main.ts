// The command line of scripts/release.
import { join } from 'node:path'
import { messageOf } from '../../src/base/errors.ts'
import { Checkout } from './checkout.ts'
import { release } from './release.ts'

const USAGE = `usage: scripts/release VERSION

Runs the jobs of the release set that have not passed on these files, commits VERSION with its changelog, builds the
packages in dist/packages/VERSION, tags the commit, and starts the next development version. It pushes nothing.
After a failure, run it again with the same VERSION. See docs/releasing.md.`
const VERSION = /^(?:0|[1-9]\d{0,8})(?:\.(?:0|[1-9]\d{0,8})){2}$/

function main(args: readonly string[]): number {
  if (args.includes('--help') || args.includes('-h')) {
    console.log(USAGE)
    return 0
  }
  const at = args.slice(0, -1).indexOf('--since')
  if (at >= 0) console.error('release: note: --since has no effect: every job must pass on this tree')
  const versions = at < 0 ? args : args.toSpliced(at, 2)
  const [version = ''] = versions
  if (versions.length !== 1 || !VERSION.test(version)) {
    const cause = versions.length === 1 ? `invalid version "${version}"` : 'specify one version'
    console.error(`release: ${cause}; expected MAJOR.MINOR.PATCH, such as 1.2.0`)
    return 2
  }
  // Ctrl-C also reaches the running command. Its failure ends the release, after uncommitted edits are undone.
  process.on('SIGINT', () => {})
  try {
    release(new Checkout(join(import.meta.dirname, '..', '..')), version)
    return 0
  } catch (error) {
    console.error(`release: ${messageOf(error)}`)
    return 1
  }
}

process.exitCode = main(process.argv.slice(2))
