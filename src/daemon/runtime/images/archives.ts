// Temporary files for the archives of load, import and save, because podman needs to seek in them. They are beside the
// image store: /tmp may be in memory.
import { createReadStream, createWriteStream, readdirSync } from 'node:fs'
import { rm, stat } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { LimitError, UsageError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { errnoName, unwritable } from '../../../base/storage-error.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import { runProgram } from '../../../kernel/process/spawn.ts'
import { readTar } from '../copy/tar-reader.ts'
import { ArchiveError } from '../volumes/archive.ts'
import { PULL_MS_MAX } from './podman.ts'

export const IMAGE_TRANSFERS_MAX = 8
/** RFC 1952, section 2.3.1. */
const GZIP_MAGIC = Buffer.of(0x1f, 0x8b)

const EXIT_TRUNCATED = 3
/** Names are quoted, so none looks like a report. Whatever tar cannot open or decompress is left to podman. */
const FIND_END = `[ -f "$1" ] || exit 0
report=$(tar --list --block-number --quoting-style=c --force-local --file="$1" 2>&1 | grep -v '^block [0-9]*: "' | tail)
case $report in
  *'Cannot exec'*) ;;
  *'** End of File **'* | *'Unexpected EOF'* | *'A lone zero block'* | *'not stopped at a record boundary'*)
    exit ${EXIT_TRUNCATED} ;;
esac`

/** podman accepts an archive that stops between two files, and ignores a failure to write the end of its own. */
export async function isTruncated(path: string): Promise<boolean> {
  const { exitCode } = await runProgram(
    { argv: ['/bin/sh', '-c', FIND_END, 'sh', path], cwd: '/', env: { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' } },
    PULL_MS_MAX, 0, pid => signalProcess(-pid, 'SIGKILL'),
  )
  if (exitCode === 0 || exitCode === EXIT_TRUNCATED) return exitCode !== 0
  throw new ArchiveError('tar did not finish checking the archive; try again')
}

/** Whether a truncated archive lacks only its end marker and padding, which Docker does not need. */
export async function endsAfterEntry(path: string): Promise<boolean> {
  const file = createReadStream(path)
  try {
    for await (const { content } of readTar(file)) for await (const _ of content);
    return true
  } catch (error) {
    if (error instanceof UsageError) return false
    throw error
  } finally {
    file.destroy()
  }
}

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

  /** The podman of Debian 12 fails to load an archive that is compressed with gzip. */
  async decompressed<T>(source: string, use: (path: string) => Promise<T>): Promise<T> {
    const isFile = await stat(source).then(found => found.isFile(), () => false)
    if (!isFile || !GZIP_MAGIC.equals(await buffer(createReadStream(source, { end: 1 })))) return use(source)
    const path = this.#newPath()
    try {
      await pipeline(createReadStream(source), createGunzip(), createWriteStream(path, { mode: 0o600 })).catch(
        (error: Error) => {
          if (errnoName(error) !== null) throw unwritable(path, error)
          throw new UsageError(`cannot decompress the archive: ${error.message}; copy or save it again`)
        },
      )
      return await use(path)
    } finally {
      await rm(path, { force: true })
    }
  }

  async *send(write: (path: string) => Promise<void>): AsyncGenerator<Buffer> {
    const path = this.#reserve()
    try {
      await write(path)
      if (await isTruncated(path)) {
        throw new ArchiveError(`podman wrote an incomplete archive to ${this.#directory}; the disk may be full`)
      }
      yield* createReadStream(path)
    } finally {
      await this.#release(path)
    }
  }

  #reserve(): string {
    if (this.#count >= IMAGE_TRANSFERS_MAX) {
      throw new LimitError(`${IMAGE_TRANSFERS_MAX} image archives are already being transferred; try again later`)
    }
    const path = this.#newPath()
    this.#count += 1
    return path
  }

  #newPath(): string {
    makeDirectory(this.#directory, 0o700)
    return `${this.#directory}/${makeTaskId()}.tar`
  }

  #release(path: string): Promise<void> {
    this.#count -= 1
    return rm(path, { force: true })
  }
}
