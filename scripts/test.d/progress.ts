// Remembers which jobs of the release set have passed on the present files, so that a run can be resumed.
import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isManual } from './manual.ts'

/** Benchmarks and captures leave files that git ignores. An exported tree has no ignored files. */
function withoutIgnored(root: string, paths: readonly string[]): string[] {
  if (!existsSync(join(root, '.git'))) return [...paths]
  const { status, stdout } = spawnSync('git', ['check-ignore', '--stdin', '-z'],
    { cwd: root, input: paths.join('\0'), encoding: 'utf8' })
  const ignored = new Set(status === 0 ? stdout.split('\0') : [])
  return paths.filter(path => !ignored.has(path))
}

/** Of the whole tree, and of what a job can read while the manual is hidden. */
export type Digests = Readonly<{ whole: string; withoutManual: string }>

export function digestsOfTree(root: string, paths: readonly string[]): Digests {
  const isExecutable = (path: string): boolean => (statSync(join(root, path)).mode & 0o100) !== 0
  const files = withoutIgnored(root, paths)
    .map(path => [path, isExecutable(path), hash('sha256', readFileSync(join(root, path)))] as const)
  const digestOf = (some: typeof files): string => hash('sha256', JSON.stringify(some))
  return { whole: digestOf(files), withoutManual: digestOf(files.filter(([path]) => !isManual(path))) }
}

/** Each job that has passed has a file with the digest of what it could read, so several shards can run in one checkout. */
export class Progress {
  readonly #directory: string
  readonly #readDigests: () => Digests
  readonly #digests: Digests

  constructor(directory: string, readDigests: () => Digests) {
    this.#directory = directory
    this.#readDigests = readDigests
    this.#digests = readDigests()
  }

  hasPassed(job: string): boolean {
    return existsSync(this.#fileOf(job))
      && Object.values(this.#digests).includes(readFileSync(this.#fileOf(job), 'utf8'))
  }

  /** The manual always counts here: replacing a page removes the mount that hides it from a running job. */
  hasTreeChanged(): boolean {
    return this.#readDigests().whole !== this.#digests.whole
  }

  record(job: string, hasPassed: boolean, readable: keyof Digests = 'whole'): void {
    mkdirSync(this.#directory, { recursive: true })
    if (hasPassed && !this.hasTreeChanged()) writeFileSync(this.#fileOf(job), this.#digests[readable])
    else rmSync(this.#fileOf(job), { force: true })
  }

  #fileOf(job: string): string {
    return join(this.#directory, encodeURIComponent(job))
  }
}
