// The commit on which each job of the release tier has passed. Unlike the record in progress.ts, this one is committed,
// so that other checkouts and machines can continue a run.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findChanges } from './changes.ts'
import type { Job } from './jobs.ts'
import { hasFewReaders, inputsOf, isRecord, PASSES_FILE } from './progress.ts'
import { selects } from './selection.ts'

export class Passes {
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  /** The commit that the tree is. @throws if it has changes */
  head(): string {
    const [changed] = this.#changedSince('HEAD')
    if (changed !== undefined) throw new Error(`--save-passes records a commit, but ${changed} has changed; commit it`)
    return this.#git('rev-parse', 'HEAD')
  }

  /** @param commit null: the job has failed */
  save({ name }: Job, commit: string | null): void {
    const entries = Object.entries({ ...this.#read(), [name]: commit }).filter(([, one]) => one !== null).sort()
    writeFileSync(join(this.#root, PASSES_FILE), `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`)
  }

  /**
   * The jobs whose inputs have not changed since they passed.
   * @param candidate a pass on this or a later commit also counts if no change since then selects the job
   */
  passed(jobs: readonly Job[], candidate: string | null): Job[] {
    const saved = this.#read()
    if (candidate !== null) this.#changedSince(candidate) // it refuses an unknown commit
    if (Object.keys(saved).length === 0) return []
    const history = new Set(this.#git('rev-list', 'HEAD').split('\n'))
    const recent = new Set(candidate === null ? [] : [this.#git('rev-parse', `${candidate}^{commit}`),
      ...this.#git('rev-list', '--ancestry-path', `${candidate}..HEAD`).split('\n')])
    const changes = new Map(
      [...new Set(Object.values(saved))].filter(one => history.has(one)).map(one => [one, this.#changedSince(one)]),
    )
    return jobs.filter(job => {
      const commit = saved[job.name] ?? ''
      const isInput = inputsOf(this.#root, job)
      const isCarried = recent.has(commit) && job.subject !== null
      return changes.get(commit)?.every(path =>
        !(isCarried && !hasFewReaders(path) ? selects(path, job) : isInput(path))
      )
    })
  }

  #changedSince(commit: string): string[] {
    return findChanges(this.#root, commit).paths.filter(path => !isRecord(path))
  }

  #read(): Record<string, string> {
    return JSON.parse(readFileSync(join(this.#root, PASSES_FILE), 'utf8')) as Record<string, string>
  }

  #git(...args: string[]): string {
    return execFileSync('git', args, { cwd: this.#root, encoding: 'utf8', maxBuffer: Infinity }).trim()
  }
}
