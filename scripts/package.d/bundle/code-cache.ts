// V8's bytecode of each chunk, on disk. Node's own compile cache does not check who can write its directory, and omits
// functions that were compiled on their first call. Any failure here only makes the next start slower.
import {
  closeSync, constants, fstatSync, lstatSync, mkdirSync, openSync, rmSync, type Stats, writeFileSync,
} from 'node:fs'
import { crc32 } from 'node:zlib'
import { readAt } from './read.ts'

/** A file is the checksum of the rest (4 bytes), `isFinal` (4 bytes), and the bytecode. */
const HEADER_BYTES = 8
const FILE_BYTES_MAX = 64 << 20
const WRITABLE_BY_OTHERS = 0o022

/** `isFinal`: saved after a complete start, so it has all the functions that a start needs. */
export type Cached = Readonly<{ bytecode: Buffer; isFinal: boolean }>

function isTrusted({ mode, uid }: Stats): boolean {
  return (uid === 0 || uid === process.geteuid!()) && (mode & WRITABLE_BY_OTHERS) === 0
}

/** V8 checks neither the bytecode nor, except for its length, the source. */
function checksumOf(content: Buffer, codeChecksum: number): number {
  return crc32(content.subarray(4), crc32(process.version + process.arch, codeChecksum))
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work()
  } catch {
    return undefined
  }
}

export class CodeCache {
  readonly #directory: string
  readonly #isReadable: boolean

  constructor(directory: string) {
    this.#directory = directory
    this.#isReadable = this.#hasTrustedDirectory()
  }

  /** The bytecode is valid until the next `readAt`. */
  read(name: string, codeChecksum: number): Cached | undefined {
    if (!this.#isReadable) return undefined
    return attempt(() => {
      const fd = openSync(`${this.#directory}/${name}`, constants.O_NOFOLLOW | constants.O_NONBLOCK)
      try {
        const stats = fstatSync(fd)
        if (!isTrusted(stats) || stats.size > FILE_BYTES_MAX) return undefined
        const content = readAt(fd, 0, stats.size)
        if (content.readUInt32LE(0) !== checksumOf(content, codeChecksum)) return undefined
        return { bytecode: content.subarray(HEADER_BYTES), isFinal: content.readUInt32LE(4) === 1 }
      } finally {
        closeSync(fd)
      }
    })
  }

  /** Not atomic: a reader rejects a partial file by its checksum. */
  write(name: string, codeChecksum: number, isFinal: boolean, bytecode: () => Buffer): void {
    attempt(() => mkdirSync(this.#directory, 0o755))
    if (!this.#hasTrustedDirectory()) return
    attempt(() => {
      const path = `${this.#directory}/${name}`
      rmSync(path, { force: true })
      const fd = openSync(path, 'wx', 0o644)
      try {
        const content = Buffer.concat([Buffer.alloc(HEADER_BYTES), bytecode()])
        content.writeUInt32LE(Number(isFinal), 4)
        content.writeUInt32LE(checksumOf(content, codeChecksum), 0)
        writeFileSync(fd, content)
      } finally {
        closeSync(fd)
      }
    })
  }

  #hasTrustedDirectory(): boolean {
    const stats = attempt(() => lstatSync(this.#directory, { throwIfNoEntry: false }))
    return stats !== undefined && stats.isDirectory() && isTrusted(stats)
  }
}
