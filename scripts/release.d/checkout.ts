// The git checkout that a release is made in: its state, its scripts, and commits that succeed or leave no trace.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Edits } from './edits.ts'

export class Checkout {
  readonly root: string

  constructor(root: string) {
    if (!existsSync(join(root, '.git'))) throw new Error(`${root} is not a git checkout; make the release in a clone`)
    this.root = root
  }

  read(path: string): string {
    return readFileSync(join(this.root, path), 'utf8')
  }

  git(...args: string[]): string {
    const { error, status, stderr, stdout } = spawnSync('git', args, { cwd: this.root, encoding: 'utf8' })
    if (status === 0) return stdout.trimEnd()
    throw new Error(`git ${args[0]} failed; fix the cause and run this again\n${error?.message ?? stderr.trimEnd()}`)
  }

  /** Runs a script of the project on this terminal. @returns whether it succeeded */
  run(script: string, ...args: string[]): boolean {
    const { error, status } = spawnSync(join(this.root, script), args, { cwd: this.root, stdio: 'inherit' })
    if (error) throw new Error(`cannot run ${script}: ${error.message}`)
    return status === 0
  }

  /** Untracked files count, because they would be packaged. */
  requireClean(): void {
    const changes = this.git('status', '--porcelain', '--untracked-files=normal')
    if (changes !== '') throw new Error(`the working tree has changes; commit or discard them\n${changes}`)
  }

  /** The commit of a tag, or "" if there is no such tag. */
  commitOfTag(tag: string): string {
    return this.git('tag', '--list', tag) === '' ? '' : this.git('rev-parse', `refs/tags/${tag}^{commit}`)
  }

  commit(edits: Edits, subject: string): void {
    const paths = Object.keys(edits)
    try {
      for (const [path, text] of Object.entries(edits)) writeFileSync(join(this.root, path), text)
      this.git('commit', '--quiet', '--message', subject, '--', ...paths)
    } catch (error) {
      this.git('checkout', '--quiet', 'HEAD', '--', ...paths)
      throw error
    }
  }
}
