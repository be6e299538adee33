// Which images came from a registry, and so can be pulled again. Each has a file with the names under which it was
// pulled, whose modification time is its last use. An image without a file is never removed automatically.
import { existsSync, readdirSync, rmSync, statSync, utimesSync } from 'node:fs'
import { replaceUnsynced } from '../../../base/atomic-files.ts'
import { syncPath } from '../../../base/durable-files.ts'
import { readOrEmpty, unlessMissing } from '../../../base/read-file.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import type { ImageView } from './views.ts'

export class PulledImages {
  readonly #directory: string

  constructor(stateDirectory: string) {
    this.#directory = `${stateDirectory}/images/pulled`
  }

  ids(): string[] {
    return unlessMissing(() => readdirSync(this.#directory))?.filter(name => /^[0-9a-f]{64}$/.test(name)) ?? []
  }

  /** Not synced: without the file, the image is only kept longer. */
  add(id: string, name: string, wallMs: number): void {
    const names = this.#namesOf(id)
    if (!names.includes(name)) {
      makeDirectory(this.#directory, 0o700)
      replaceUnsynced(this.#directory, { name: id, text: [...names, name].join('\n'), mode: 0o600 })
    }
    this.touch(id, wallMs)
  }

  touch(id: string, wallMs: number): void {
    try {
      utimesSync(`${this.#directory}/${id}`, wallMs / 1000, wallMs / 1000)
    } catch {
      // It was not pulled, or the disk is read-only. Neither may fail a change of a task.
    }
  }

  /** Infinity for an image that was not pulled. */
  usedAtMs(id: string): number {
    return statSync(`${this.#directory}/${id}`, { throwIfNoEntry: false })?.mtimeMs ?? Infinity
  }

  /** Whether the image and all of its tags came from registries. */
  covers({ id, names }: Pick<ImageView, 'id' | 'names'>): boolean {
    const pulled = this.#namesOf(id)
    return pulled.length > 0 && names.every(name => pulled.includes(name))
  }

  hasName(name: string): boolean {
    return this.ids().some(id => this.#namesOf(id).includes(name))
  }

  async forget(id: string): Promise<void> {
    if (!existsSync(`${this.#directory}/${id}`)) return
    rmSync(`${this.#directory}/${id}`)
    await syncPath(this.#directory)
  }

  #namesOf(id: string): string[] {
    return readOrEmpty(`${this.#directory}/${id}`).split('\n').filter(name => name !== '')
  }
}
