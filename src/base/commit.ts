// Finds the commit of a git checkout. It runs git, so only `--version` and the packaging scripts use it.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'

const GIT_TIMEOUT_MS = 30_000
const COMMIT_DIGITS = 8

/** "1a2b3c4d", or "1a2b3c4d-dirty" if tracked files have changes. null if `root` is no checkout, or git fails. */
export function commitOf(root: string): string | null {
  const status = gitOutput(root, 'status', '--porcelain=v2', '--branch', '--no-ahead-behind', '--untracked-files=no')
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(status ?? '')?.[1]
  if (status === null || commit === undefined) return null
  return commit.slice(0, COMMIT_DIGITS) + (/^[^#\n]/m.test(status) ? '-dirty' : '')
}

/** null if git fails, or if `root` is not the top of a checkout: an enclosing repository is another project. */
export function gitOutput(root: string, ...args: string[]): string | null {
  if (!existsSync(join(root, '.git'))) return null
  // In a git hook, these variables select the repository of the hook.
  const { GIT_DIR: _directory, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...env } = process.env
  // Without optional locks, git does not rewrite the index, which would then belong to root.
  const { status, stdout } = spawnSync('git', ['--no-optional-locks', '-C', root, ...args], {
    env,
    encoding: 'utf8',
    timeout: GIT_TIMEOUT_MS,
  })
  return status === 0 ? stdout : null
}
