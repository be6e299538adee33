// Remembers which jobs of the release set have passed on the present files, so that a run can be resumed.
import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'

/** Benchmarks and captures leave files that git ignores. An exported tree has no ignored files. */
function withoutIgnored(root: string, paths: readonly string[]): string[] {
  if (!existsSync(join(root, '.git'))) return [...paths]
  const { status, stdout } = spawnSync('git', ['check-ignore', '--stdin', '-z'],
    { cwd: root, input: paths.join('\0'), encoding: 'utf8' })
  const ignored = new Set(status === 0 ? stdout.split('\0') : [])
  return paths.filter(path => !ignored.has(path))
}

/** By path: a digest of the name, mode and content of each file. */
export type Digests = ReadonlyMap<string, string>

export function digestsOfTree(root: string, paths: readonly string[]): Digests {
  const digestOf = (path: string): string => {
    const isExecutable = (statSync(join(root, path)).mode & 0o100) !== 0
    return JSON.stringify([path, isExecutable, hash('sha256', readFileSync(join(root, path)))])
  }
  return new Map(withoutIgnored(root, paths).map(path => [path, digestOf(path)]))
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

  /** A pass with the whole tree also counts, because not every machine can hide files. */
  hasPassed(job: string, inputs: readonly string[]): boolean {
    if (!existsSync(this.#fileOf(job))) return false
    const recorded = readFileSync(this.#fileOf(job), 'utf8')
    return recorded === this.#digestOf(inputs) || recorded === this.#digestOf([...this.#digests.keys()])
  }

  /** Hidden files also count here: replacing one can remove the mount that hides it from a running job. */
  hasTreeChanged(): boolean {
    return !isDeepStrictEqual(this.#readDigests(), this.#digests)
  }

  recordPass(job: string, readable: readonly string[]): void {
    if (this.hasTreeChanged()) return
    mkdirSync(this.#directory, { recursive: true })
    writeFileSync(this.#fileOf(job), this.#digestOf(readable))
  }

  forget(job: string): void {
    rmSync(this.#fileOf(job), { force: true })
  }

  #digestOf(paths: readonly string[]): string {
    return hash('sha256', paths.map(path => this.#digests.get(path) ?? '').join(''))
  }

  #fileOf(job: string): string {
    return join(this.#directory, encodeURIComponent(job))
  }
}
