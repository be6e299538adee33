// Runs the build commands of the guides in this tree, without touching the packages that it already has.
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'

const TIMEOUT_MS = 30 * 60_000

/** @param packages takes the place of dist/packages @returns stdout */
export async function inClone(script: string, packages: string, variables: readonly string[] = []): Promise<string> {
  const { code, stdout, stderr } = await exec(['env', '-C', ROOT, '-u', 'NODE_OPTIONS', ...variables,
    'unshare', '--mount', 'bash', '-ec', `mkdir -p dist/packages; mount --bind "$0" dist/packages\n${script}`,
    packages],
    TIMEOUT_MS)
  if (code !== 0) throw new Error(`${script}: exit ${code}: ${stdout.slice(-2000)}${stderr}`)
  return stdout
}
