// Extracts a tar archive into a directory that has other files. It blocks, and follows the symbolic links that it
// finds, as the container would: see copy-main.ts. A file replaces another only when all of it has arrived.
import { chmodSync, closeSync, lchownSync, linkSync, lstatSync, lutimesSync, mkdirSync, openSync, renameSync, rmdirSync,
  rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, normalize, resolve } from 'node:path'
import { Parser } from 'tar/parse'
import type { ReadEntry } from 'tar/read-entry'
import { UsageError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { makeFifo } from '../../../kernel/descriptor.ts'
import { isDirectory, makeDirectory } from '../../../kernel/directory.ts'

/** Above what gzip can reach, so that a file of zeros is accepted. */
const COMPRESSION_RATIO_MAX = 1100

export type ExtractOptions = Readonly<{
  /** Of all files; by default, as in the archive. */
  owner?: Readonly<{ uid: number; gid: number }>
  /** Refuse to replace a directory with a file, or a file with a directory. */
  keepKinds?: boolean
}>

/** @throws UsageError for a bad archive. The entries before the bad one stay. */
export function extract(archive: Iterable<Buffer>, directory: string, options: ExtractOptions): void {
  const extraction = new Extraction(resolve(directory), options)
  // zstd has no bound on what one chunk expands to.
  const parser = new Parser({ zstd: false, maxDecompressionRatio: COMPRESSION_RATIO_MAX })
  let hasEnded = false
  parser.on('entry', (entry: ReadEntry) => extraction.add(entry))
  parser.on('ignoredEntry', (entry: ReadEntry) => refuseType(entry))
  parser.on('meta', (text: string) => {
    if (text.includes(' GNU.sparse.')) throw new UsageError('the archive has a sparse file; create it without --sparse')
  })
  parser.on('eof', () => hasEnded = true)
  const invalid = (cause: string): void => {
    // The parser also objects to an archive without entries.
    if (!hasEnded) throw new UsageError(`invalid archive (${cause}); send a complete tar file, plain or with gzip`)
  }
  parser.on('warn', (_: string, message: string) => invalid(message))
  parser.on('error', (error: Error) => invalid(error.message))
  try {
    for (const chunk of archive) if (!hasEnded) parser.write(chunk)
    parser.end()
    extraction.finish()
  } finally {
    extraction.discardPartial()
  }
}

function refuseType({ path, type }: ReadEntry): never {
  throw new UsageError(`"${path}" has the unsupported type ${type}; remove it from the archive`)
}

class Extraction {
  readonly #top: string
  readonly #options: ExtractOptions
  /** Set last, because each new file changes the time of its directory. */
  readonly #directoryTimes = new Map<string, Date>()
  /** The entry that does not have its name yet. */
  #partial: string | null = null

  constructor(top: string, options: ExtractOptions) {
    this.#top = top
    this.#options = options
  }

  add(entry: ReadEntry): void {
    const path = this.#pathOf(entry.path)
    makeDirectory(dirname(path), 0o755)
    if (entry.type === 'Directory') this.#addDirectory(entry, path)
    else this.#addFile(entry, path)
    entry.resume()
  }

  finish(): void {
    if (this.#partial !== null) throw new UsageError('the archive is truncated; send it again')
    for (const [path, time] of this.#directoryTimes) unlessMissing(() => lutimesSync(path, time, time))
  }

  discardPartial(): void {
    if (this.#partial !== null) rmSync(this.#partial, { force: true })
    this.#partial = null
  }

  #pathOf(name: string): string {
    if (/[\0\uFFFD]/u.test(name)) throw new UsageError(`the name "${name}" is not valid UTF-8; rename the file`)
    const relative = normalize(`./${name}`)
    if (relative.split('/')[0] === '..') {
      throw new UsageError(`"${name}" is outside the destination; remove ".." from the names in the archive`)
    }
    return resolve(this.#top, relative)
  }

  #addDirectory(entry: ReadEntry, path: string): void {
    const found = lstatSync(path, { throwIfNoEntry: false })
    // Replacing a link such as /lib -> usr/lib would break the container.
    if (path === this.#top || found?.isSymbolicLink() && isDirectory(path)) return
    if (found?.isDirectory() === false) {
      if (this.#options.keepKinds) {
        throw new UsageError(`cannot overwrite non-directory "${path}" with a directory; remove it first`)
      }
      unlinkSync(path)
    }
    if (!found?.isDirectory()) mkdirSync(path)
    this.#setAttributes(entry, path)
    if (entry.mtime !== undefined) this.#directoryTimes.set(path, entry.mtime)
  }

  #addFile(entry: ReadEntry, path: string): void {
    if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) {
      if (this.#options.keepKinds || path === this.#top) {
        throw new UsageError(`cannot overwrite directory "${path}" with a non-directory; remove it first`)
      }
      rmdirSync(path)
    }
    const partial = this.#partial = join(dirname(path), `.tapmesh-copy-${process.pid}`)
    const commit = (): void => {
      if (entry.type !== 'Link') this.#setAttributes(entry, partial)
      renameSync(partial, path)
      // rename(2) does nothing if both names are links to one file.
      this.discardPartial()
    }
    if (['File', 'OldFile', 'ContiguousFile'].includes(entry.type)) {
      const fd = openSync(partial, 'wx', 0o600)
      entry.on('data', chunk => writeFileSync(fd, chunk)).on('end', () => {
        closeSync(fd)
        commit()
      })
      return
    }
    if (entry.type === 'SymbolicLink') symlinkSync(entry.linkpath!, partial)
    else if (entry.type === 'Link') linkSync(this.#pathOf(entry.linkpath!), partial)
    else if (entry.type === 'FIFO') makeFifo(partial, 0o600)
    else refuseType(entry)
    commit()
  }

  #setAttributes(entry: ReadEntry, path: string): void {
    const { gid = 0, uid = 0 } = this.#options.owner ?? entry
    // First, because it clears the set-user-ID bit.
    lchownSync(path, uid, gid)
    if (entry.type !== 'SymbolicLink') chmodSync(path, entry.mode ?? 0o644)
    if (entry.mtime !== undefined) lutimesSync(path, entry.mtime, entry.mtime)
  }
}
