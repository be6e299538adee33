// Root file systems from debootstrap, and commands that run in one before it boots.
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'

const ENTER = join(import.meta.dirname, 'enter-root.sh')
const TIMEOUT_MS = 20 * 60_000

/** Runs a command that must succeed, and returns its stdout. */
export async function output(...command: string[]): Promise<string> {
  const { code, stdout, stderr } = await exec(command, TIMEOUT_MS)
  if (code !== 0) throw new Error(`${command.join(' ')}: exit ${code}: ${stdout.slice(-2000)}${stderr}`)
  return stdout
}

/** Runs a script in `root`, with the machine's network. Its first argument is $0. */
export function inRoot(root: string, script: string, ...args: string[]): Promise<string> {
  return output(ENTER, root, 'bash', '-ec', script, ...args)
}

/**
 * Creates the directory `root` with a minimal Debian. If DEBIAN_ROOTS in the environment names a directory, debootstrap
 * runs only once, and that directory keeps the result.
 * @param packages to install as well; the same for each call with this release, or none
 */
export async function makeRoot(release: string, root: string, packages: readonly string[] = []): Promise<void> {
  const cache = process.env['DEBIAN_ROOTS']
  if (cache === undefined) return bootstrap(release, root, packages)
  const cached = join(cache, packages.length === 0 ? `${release}-minimal` : release)
  if (!existsSync(cached)) await bootstrapShared(release, cached, packages)
  await output('cp', '--archive', cached, root)
}

/** Copies this tree to /src, as a source archive has it: without .git and without installed packages. */
export async function copySource(root: string): Promise<void> {
  mkdirSync(join(root, 'src'))
  const script = 'tar -C "$0" --exclude=./{.git,.tap,.vagrant,node_modules,dist,bench/.cache} -c . | tar -C "$1" -x'
  await output('bash', '-o', 'pipefail', '-c', script, ROOT, join(root, 'src'))
}

/** Other processes may do the same: the directory is complete once it has its name, and the first one wins. */
async function bootstrapShared(release: string, root: string, packages: readonly string[]): Promise<void> {
  const partial = `${root}.${process.pid}`
  try {
    await bootstrap(release, partial, packages)
    renameSync(partial, root)
  } catch (error) {
    if (!existsSync(root)) throw error
  } finally {
    rmSync(partial, { recursive: true, force: true })
  }
}

async function bootstrap(release: string, root: string, packages: readonly string[]): Promise<void> {
  const include = packages.length === 0 ? [] : [`--include=${packages.join(',')}`]
  // In its own namespaces, an interrupted debootstrap leaves no mounts and no processes.
  await output('setpriv', '--pdeathsig', 'KILL', 'unshare', '--mount', '--pid', '--fork', '--kill-child',
    '--mount-proc',
    'debootstrap', '--variant=minbase', ...include, release, root)
}
