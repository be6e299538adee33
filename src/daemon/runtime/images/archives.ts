// Temporary files for the archives of load, import and save, because podman needs to seek in them. They are beside the
// image store: /tmp may be in memory.
import { createReadStream, createWriteStream, readdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { LimitError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { errnoName, unwritable } from '../../../base/storage-error.ts'
import { makeDirectory } from '../../../kernel/directory.ts'

export const IMAGE_TRANSFERS_MAX = 8

export class Archives {
  readonly #directory: string
  #count = 0

  constructor(stateDirectory: string) {
    this.#directory = `${stateDirectory}/images/archives`
  }

  /** Deletes what a killed daemon has left. Call it before the first transfer. */
  async sweep(): Promise<void> {
    for (const name of unlessMissing(() => readdirSync(this.#directory)) ?? []) {
      await rm(`${this.#directory}/${name}`, { force: true })
    }
  }

  async receive<T>(archive: AsyncIterable<Buffer>, use: (path: string) => Promise<T>): Promise<T> {
    const path = this.#reserve()
    try {
      await pipeline(archive, createWriteStream(path, { mode: 0o600 })).catch((error: unknown) => {
        throw errnoName(error) === null ? error : unwritable(path, error)
      })
      return await use(path)
    } finally {
      await this.#release(path)
    }
  }

  async *send(write: (path: string) => Promise<void>): AsyncGenerator<Buffer> {
    const path = this.#reserve()
    try {
      await write(path)
      yield* createReadStream(path)
    } finally {
      await this.#release(path)
    }
  }

  #reserve(): string {
    if (this.#count >= IMAGE_TRANSFERS_MAX) {
      throw new LimitError(`${IMAGE_TRANSFERS_MAX} image archives are already being transferred; try again later`)
    }
    makeDirectory(this.#directory, 0o700)
    this.#count += 1
    return `${this.#directory}/${makeTaskId()}.tar`
  }

  #release(path: string): Promise<void> {
    this.#count -= 1
    return rm(path, { force: true })
  }
}
