// Asks git which paths have changed.
import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../../src/base/errors.ts'

export type Changes = Readonly<{
  /** Newest first. */
  paths: readonly string[]
  /** What was compared, for the report. */
  source: string
  /** Set if no base is known, so that `paths` is a guess. It determines which other jobs get their turn. */
  seed: string | null
}>

const RECENT_HOURS = 12

/**
 * Compares the working tree with `since`, or else with the default branch of origin. If no tracked file differs from
 * that, as in a fresh clone, the commits of the hours before the last one count as the change.
 */
export function findChanges(directory: string, since: string | null): Changes {
  // An enclosing repository is another project.
  if (!existsSync(join(directory, '.git'))) {
    if (since !== null) throw new UsageError(`--since needs git history, and ${directory} has none`)
    return { paths: [], source: 'a tree without git history', seed: '' }
  }
  const run = (args: readonly string[]): SpawnSyncReturns<string> =>
    spawnSync('git', ['--no-optional-locks', ...args], { cwd: directory, encoding: 'utf8', maxBuffer: Infinity })
  const git = (...args: string[]): string => {
    const { error, status, stderr, stdout } = run(args)
    if (status !== 0) throw new Error(`cannot find the changes: git ${args[0]}: ${error?.message ?? stderr.trim()}`)
    return stdout
  }
  const pathsOf = (command: string, ...args: string[]): string[] =>
    git(command, '-z', ...args).split('\0').filter(path => path !== '')
  const logOf = (range: string): string[] => pathsOf('log', '--format=', '--name-only', '--no-renames', range)
  const diffOf = (commit: string): string[] => pathsOf('diff', '--name-only', '--no-renames', commit)

  const [seed = '', seconds] = git('log', '-1', '--no-show-signature', '--format=%H %ct').split(' ')
  const base = (since === null ? ['origin/HEAD', 'origin/main'] : [since])
    .map(name => run(['merge-base', 'HEAD', '--end-of-options', name]).stdout.trim()).find(commit => commit !== '')
  if (since !== null && base === undefined) {
    throw new UsageError(`--since: "${since}" is not a commit that shares history with HEAD; fetch it first`)
  }
  const untracked = pathsOf('ls-files', '--others', '--exclude-standard')
  const changed = new Set(diffOf(base ?? 'HEAD'))
  if (base !== undefined && (changed.size > 0 || since !== null)) {
    const ordered = [...diffOf('HEAD'), ...logOf(`${base}..HEAD`), ...changed].filter(path => changed.has(path))
    return { paths: [...new Set([...untracked, ...ordered])], source: `the changes since ${base.slice(0, 8)}`,
      seed: null }
  }
  const recent = logOf(`--max-age=${Number(seconds) - RECENT_HOURS * 3600}`)
  return {
    paths: [...new Set([...untracked, ...changed, ...recent])],
    source: `the commits of the ${RECENT_HOURS} hours up to ${seed.slice(0, 8)}`,
    seed,
  }
}
