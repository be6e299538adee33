// Remembers which jobs of the release tier have passed on exactly this tree, so that a run can be resumed.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { COSTS_FILE } from './costs.ts'

type Saved = Readonly<{ tree: string; passed: readonly string[] }>

/** Recorded costs change no test, so they do not count. */
export function digestOf(root: string, paths: readonly string[]): string {
  const digest = createHash('sha256')
  for (const path of paths.filter(one => one !== COSTS_FILE)) {
    const content = readFileSync(join(root, path))
    digest.update(`${path}\0${statSync(join(root, path)).mode & 0o100}\0${content.length}\0`).update(content)
  }
  return digest.digest('hex')
}

export class Progress {
  readonly #file: string
  readonly #currentTree: () => string
  readonly #tree: string

  constructor(file: string, currentTree: () => string) {
    this.#file = file
    this.#currentTree = currentTree
    this.#tree = currentTree()
  }

  passed(): readonly string[] {
    const saved = existsSync(this.#file) ? JSON.parse(readFileSync(this.#file, 'utf8')) as Saved : null
    return saved?.tree === this.#tree ? saved.passed : []
  }

  hasTreeChanged(): boolean {
    return this.#currentTree() !== this.#tree
  }

  /** A job during which the tree changed does not count as passed. */
  record(name: string, hasPassed: boolean): void {
    const others = this.passed().filter(one => one !== name)
    const saved: Saved = { tree: this.#tree, passed: hasPassed && !this.hasTreeChanged() ? [...others, name] : others }
    mkdirSync(dirname(this.#file), { recursive: true })
    writeFileSync(`${this.#file}.new`, JSON.stringify(saved))
    renameSync(`${this.#file}.new`, this.#file)
  }
}
