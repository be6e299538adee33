// Remembers which jobs of the release set have passed on the present files, so that a run can be resumed.
import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Benchmarks and captures leave files that git ignores. An exported tree has no ignored files. */
function withoutIgnored(root: string, paths: readonly string[]): string[] {
  if (!existsSync(join(root, '.git'))) return [...paths]
  const { status, stdout } = spawnSync('git', ['check-ignore', '--stdin', '-z'],
    { cwd: root, input: paths.join('\0'), encoding: 'utf8' })
  const ignored = new Set(status === 0 ? stdout.split('\0') : [])
  return paths.filter(path => !ignored.has(path))
}

export function digestOfTree(root: string, paths: readonly string[]): string {
  const isExecutable = (path: string): boolean => (statSync(join(root, path)).mode & 0o100) !== 0
  const files = withoutIgnored(root, paths)
    .map(path => [path, isExecutable(path), hash('sha256', readFileSync(join(root, path)))])
  return hash('sha256', JSON.stringify(files))
}

/** Each job that has passed has a file with the digest of its tree, so several shards can run in one checkout. */
export class Progress {
  readonly #directory: string
  readonly #readDigest: () => string
  readonly #digest: string

  constructor(directory: string, readDigest: () => string) {
    this.#directory = directory
    this.#readDigest = readDigest
    this.#digest = readDigest()
  }

  hasPassed(job: string): boolean {
    return existsSync(this.#fileOf(job)) && readFileSync(this.#fileOf(job), 'utf8') === this.#digest
  }

  hasTreeChanged(): boolean {
    return this.#readDigest() !== this.#digest
  }

  record(job: string, hasPassed: boolean): void {
    mkdirSync(this.#directory, { recursive: true })
    if (hasPassed && !this.hasTreeChanged()) writeFileSync(this.#fileOf(job), this.#digest)
    else rmSync(this.#fileOf(job), { force: true })
  }

  #fileOf(job: string): string {
    return join(this.#directory, encodeURIComponent(job))
  }
}
