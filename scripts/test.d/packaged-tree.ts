// Builds the packaged form of this tree, which the labs of the full tier run: its daemons and commands start with a
// third less CPU time. The labs of the default tier run the source.
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, runProgram } from './program.ts'

const PARENT = join(ROOT, 'node_modules', '.cache', 'tapmesh')
const BUILD_TIMEOUT_MS = 10 * 60_000

/** @returns its directory, which is removed when this process exits */
export async function buildPackagedTree(): Promise<string> {
  mkdirSync(PARENT, { recursive: true })
  const tree = mkdtempSync(join(PARENT, 'packaged-'))
  process.once('exit', () => rmSync(tree, { recursive: true, force: true }))
  // Some tests run commands as another user.
  chmodSync(tree, 0o755)
  const { problem, stderr } = await runProgram(
    ['sh', '-c', 'umask 022 && exec scripts/package tree --out "$0"', tree],
    { timeoutMs: BUILD_TIMEOUT_MS, onLine: () => {} })
  if (problem !== null) throw new Error(`scripts/package tree ${problem}\n${stderr}`)
  return tree
}
