// Asks git which paths have changed.
import { execFileSync } from 'node:child_process'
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
 * Compares the working tree with `since`, or else with the upstream branch. A fresh clone differs from neither, so
 * there the commits of the hours before the last one count as the change.
 */
export function findChanges(directory: string, since: string | null): Changes {
  const git = (...args: string[]): string | null => {
    try {
      return execFileSync('git', args, { cwd: directory, encoding: 'utf8', stdio: 'pipe', maxBuffer: Infinity }).trim()
    } catch {
      return null
    }
  }
  const pathsOf = (command: string, ...args: string[]): string[] =>
    git(command, '-z', ...args)?.split('\0').filter(path => path !== '') ?? []
  const logOf = (range: string): string[] => pathsOf('log', '--format=', '--name-only', '--no-renames', range)

  const base = since !== null
    ? git('merge-base', 'HEAD', '--end-of-options', since)
    : git('merge-base', 'HEAD', '@{upstream}') ?? git('merge-base', 'HEAD', 'origin/HEAD')
  if (since !== null && base === null) {
    throw new UsageError(`--since: "${since}" is not a commit that shares history with HEAD; fetch it first`)
  }
  const head = git('log', '-1', '--format=%H %ct')
  if (head === null) return { paths: [], source: 'no git history', seed: '' }

  const untracked = pathsOf('ls-files', '--others', '--exclude-standard')
  const differing = (
    commit: string,
  ): string[] => [...untracked, ...pathsOf('diff', '--name-only', '--no-renames', commit)]
  const uncommitted = differing('HEAD')
  const changed = new Set(differing(base ?? 'HEAD'))
  if (base !== null && (changed.size > 0 || since !== null)) {
    const ordered = [...uncommitted, ...logOf(`${base}..HEAD`), ...changed].filter(path => changed.has(path))
    return { paths: [...new Set(ordered)], source: `the changes since ${base.slice(0, 8)}`, seed: null }
  }
  const [seed = '', seconds] = head.split(' ')
  const recent = logOf(`--max-age=${Number(seconds) - RECENT_HOURS * 3600}`)
  return {
    paths: [...new Set([...uncommitted, ...recent])],
    source: `the commits of the ${RECENT_HOURS} hours up to ${seed.slice(0, 8)}`,
    seed,
  }
}
