// Remembers which jobs of the release tier have passed on the present files, so that a run can be resumed. Any change
// of the tree counts for every job, except that the content of a test file or of the page of benchmark results counts
// only for the jobs that may read it.
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { COSTS_FILE } from './costs.ts'
import type { Job } from './jobs.ts'

/** Digests by path. */
type Tree = ReadonlyMap<string, string>
/** By the name of each job that has passed: the digest of its inputs. */
type Saved = Record<string, string>

export const PASSES_FILE = 'scripts/test.d/passes.json'
/** Recorded costs and passes change no test, so they do not count. */
export const isRecord = (path: string): boolean => path === COSTS_FILE || path === PASSES_FILE

function readTree(root: string, paths: readonly string[]): Tree {
  return new Map(
    paths.filter(path => !isRecord(path)).map(
      path => [path, `${statSync(join(root, path)).mode & 0o100} ${hash('sha256', readFileSync(join(root, path)))}`],
    ),
  )
}

export const hasFewReaders = (path: string): boolean => path.endsWith('.test.ts') || path === 'bench/README.md'

/** The checks, the conventions among the unit tests, the tests of the tools, and the job that runs scripts/test. */
function inspectsTree({ files, kind, subject }: Job): boolean {
  return (subject === null && kind !== 'native')
    || files.some(file => /^native-tests\/(tooling\/|package\/bare-debian\.)/.test(file))
}

/** Whether the content of a path counts for the job. */
export function inputsOf(root: string, job: Job): (path: string) => boolean {
  // A test of a guest names the test that it runs there.
  const text = job.files.map(file => join(root, file)).filter(file => existsSync(file))
    .map(file => readFileSync(file, 'utf8')).join()
  return path =>
    !hasFewReaders(path) || inspectsTree(job)
    || job.files.includes(path) || text.includes(`'${path.replace(/^native-tests\/|\.test\.ts$/g, '')}'`)
}

export class Progress {
  readonly #file: string
  readonly #root: string
  readonly #paths: () => readonly string[]
  readonly #tree: Tree

  constructor(file: string, root: string, paths: () => readonly string[]) {
    this.#file = file
    this.#root = root
    this.#paths = paths
    this.#tree = readTree(root, paths())
  }

  passed(jobs: readonly Job[]): Job[] {
    const saved = this.#saved()
    return jobs.filter(job => saved[job.name] === this.#digestOf(job, this.#tree))
  }

  hasTreeChanged(): boolean {
    return String([...readTree(this.#root, this.#paths())]) !== String([...this.#tree])
  }

  /** A job whose inputs changed during the run does not count as passed. */
  record(job: Job, hasPassed: boolean): void {
    const saved = this.#saved()
    const digest = this.#digestOf(job, this.#tree)
    if (hasPassed && digest === this.#digestOf(job, readTree(this.#root, this.#paths()))) saved[job.name] = digest
    else delete saved[job.name]
    mkdirSync(dirname(this.#file), { recursive: true })
    writeFileSync(`${this.#file}.new`, JSON.stringify(saved))
    renameSync(`${this.#file}.new`, this.#file)
  }

  #saved(): Saved {
    return existsSync(this.#file) ? JSON.parse(readFileSync(this.#file, 'utf8')) as Saved : {}
  }

  #digestOf(job: Job, tree: Tree): string {
    const isInput = inputsOf(this.#root, job)
    return hash('sha256', JSON.stringify([...tree].map(([path, digest]) => isInput(path) ? [path, digest] : path)))
  }
}
