// Extracts a tar archive into a directory that has other files. It blocks, and follows the symbolic links that it
// finds, as the container would: see copy-main.ts. A file replaces another only when all of it has arrived.
import { chmodSync, closeSync, lchownSync, linkSync, lstatSync, lutimesSync, mkdirSync, openSync, renameSync, rmdirSync,
  statSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, normalize, resolve } from 'node:path'
import { UsageError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { makeFifo } from '../../../kernel/descriptor.ts'
import { type BytePath, bytesOf, shown } from './byte-path.ts'
import { type Entry, readTar } from './tar-reader.ts'

export type ExtractOptions = Readonly<{
  /** Of all files; by default, as in the archive. */
  owner?: Readonly<{ uid: number; gid: number }>
  /** Refuse to replace a directory with a file, or a file with a directory. */
  keepKinds?: boolean
}>

/** @throws UsageError for a bad archive. The entries before the bad one stay. */
export async function extract(archive: Iterable<Buffer>, directory: BytePath, options: ExtractOptions): Promise<void> {
  const extraction = new Extraction(resolve(directory), options)
  for await (const entry of readTar(archive)) await extraction.add(entry)
  extraction.finish()
}

class Extraction {
  readonly #top: BytePath
  readonly #options: ExtractOptions
  /** Set last, because each new file changes the time of its directory. */
  readonly #directoryTimes = new Map<BytePath, Date>()

  constructor(top: BytePath, options: ExtractOptions) {
    this.#top = top
    this.#options = options
  }

  async add(entry: Entry): Promise<void> {
    const path = this.#pathOf(entry.path)
    makeParents(path)
    if (entry.type === 'Directory') this.#addDirectory(entry, path)
    else await this.#addFile(entry, path)
  }

  finish(): void {
    for (const [path, time] of this.#directoryTimes) unlessMissing(() => lutimesSync(bytesOf(path), time, time))
  }

  #pathOf(name: BytePath): BytePath {
    const relative = normalize(`./${name}`)
    if (relative.split('/')[0] === '..') {
      throw new UsageError(`"${shown(name)}" is outside the destination; remove ".." from the names in the archive`)
    }
    return resolve(this.#top, relative)
  }

  #addDirectory(entry: Entry, path: BytePath): void {
    const bytes = bytesOf(path)
    const found = lstatSync(bytes, { throwIfNoEntry: false })
    // Replacing a link such as /lib -> usr/lib would break the container.
    if (path === this.#top || found?.isSymbolicLink() && isDirectory(path)) return
    if (found?.isDirectory() === false) {
      if (this.#options.keepKinds) {
        throw new UsageError(`cannot overwrite non-directory "${shown(path)}" with a directory; remove it first`)
      }
      unlinkSync(bytes)
    }
    if (!found?.isDirectory()) mkdirSync(bytes)
    this.#setAttributes(entry, bytes)
    this.#directoryTimes.set(path, entry.mtime)
  }

  async #addFile(entry: Entry, path: BytePath): Promise<void> {
    const bytes = bytesOf(path)
    const isDirectoryNow = lstatSync(bytes, { throwIfNoEntry: false })?.isDirectory()
    if (isDirectoryNow && (this.#options.keepKinds || path === this.#top)) {
      throw new UsageError(`cannot overwrite directory "${shown(path)}" with a non-directory; remove it first`)
    }
    if (isDirectoryNow) rmdirSync(bytes)
    const partial = bytesOf(join(dirname(path), `.tapmesh-copy-${process.pid}`))
    try {
      await this.#create(entry, partial)
      if (entry.type !== 'Link') this.#setAttributes(entry, partial)
      renameSync(partial, bytes)
    } finally {
      // Also after rename(2), which does nothing if both names are links to one file.
      if (lstatSync(partial, { throwIfNoEntry: false }) !== undefined) unlinkSync(partial)
    }
  }

  async #create({ content, linkpath, path, type }: Entry, at: Buffer): Promise<void> {
    if (type === 'SymbolicLink') return symlinkSync(bytesOf(linkpath), at)
    if (type === 'Link') return linkSync(bytesOf(this.#pathOf(linkpath)), at)
    if (type === 'FIFO') return makeFifo(at, 0o600)
    if (type !== 'File') {
      throw new UsageError(`"${shown(path)}" has the unsupported type ${type}; remove it from the archive`)
    }
    const fd = openSync(at, 'wx', 0o600)
    try {
      for await (const chunk of content) writeFileSync(fd, chunk)
    } finally {
      closeSync(fd)
    }
  }

  #setAttributes(entry: Entry, path: Buffer): void {
    const { gid, uid } = this.#options.owner ?? entry
    // First, because it clears the set-user-ID bit.
    lchownSync(path, uid, gid)
    if (entry.type !== 'SymbolicLink') chmodSync(path, entry.mode)
    lutimesSync(path, entry.mtime, entry.mtime)
  }
}

function makeParents(path: BytePath): void {
  const parent = dirname(path)
  if (statSync(bytesOf(parent), { throwIfNoEntry: false }) !== undefined) return
  makeParents(parent)
  mkdirSync(bytesOf(parent), 0o755)
}

function isDirectory(path: BytePath): boolean {
  try {
    return statSync(bytesOf(path)).isDirectory()
  } catch {
    return false
  }
}
