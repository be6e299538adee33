// Writes a file or a directory tree as a tar archive. It blocks, and trusts paths: see copy-main.ts.
import { type BigIntStats, closeSync, constants, fstatSync, lstatSync, openSync, readdirSync, readlinkSync,
  readSync } from 'node:fs'
import { Header, type HeaderData } from 'tar/core'
import { ConflictError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { type BytePath, bytesOf } from './byte-path.ts'

const BLOCK_BYTES = 512
const CHUNK_BYTES = 65_536
const SLASH = Buffer.from('/')
/** What fits into the name field of a header. */
const SHORT_NAME = /^[ -~]{0,99}$/
/** The container may replace a file with a link or a FIFO at any time. */
const OPEN_FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK | constants.O_NOCTTY

/**
 * Omits the end-of-archive marker, which only the caller can vouch for.
 * @param name of `path` in the archive; with '', the archive has only the contents of that directory
 */
export function pack(path: BytePath, name: BytePath): Generator<Buffer> {
  return packEntry(bytesOf(path), bytesOf(name), new Map())
}

/**
 * Names are bytes, because they need not be UTF-8. Sockets and devices are omitted, as are files that disappear.
 * @param linked the first name of each file with several hard links
 */
function* packEntry(path: Buffer, name: Buffer, linked: Map<string, Buffer>): Generator<Buffer> {
  const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false })
  if (stats?.isDirectory()) {
    const prefix = name.length === 0 || name.equals(SLASH) ? name : Buffer.concat([name, SLASH])
    if (name.length > 0) yield headersOf('Directory', prefix, stats)
    for (const child of (unlessMissing(() => readdirSync(path, 'buffer')) ?? []).toSorted(Buffer.compare)) {
      yield* packEntry(Buffer.concat([path, SLASH, child]), Buffer.concat([prefix, child]), linked)
    }
  } else if (stats?.isSymbolicLink()) yield headersOf('SymbolicLink', name, stats, readlinkSync(path, 'buffer'))
  else if (stats?.isFIFO()) yield headersOf('FIFO', name, stats)
  else if (stats?.isFile()) yield* packFile(path, name, linked)
}

function* packFile(path: Buffer, name: Buffer, linked: Map<string, Buffer>): Generator<Buffer> {
  const fd = unlessMissing(() => openSync(path, OPEN_FLAGS))
  if (fd == null) return
  try {
    const stats = fstatSync(fd, { bigint: true })
    if (!stats.isFile()) return
    const inode = `${stats.dev}:${stats.ino}`
    if (linked.has(inode)) return yield headersOf('Link', name, stats, linked.get(inode))
    if (stats.nlink > 1n) linked.set(inode, name)
    yield headersOf('File', name, stats)
    for (let leftBytes = Number(stats.size); leftBytes > 0;) {
      const chunk = Buffer.allocUnsafe(Math.min(leftBytes, CHUNK_BYTES))
      const readBytes = readSync(fd, chunk)
      if (readBytes === 0) throw new ConflictError(`${path} shrank while it was read; pause the container first`)
      leftBytes -= readBytes
      yield chunk.subarray(0, readBytes)
    }
    yield paddingFor(Number(stats.size))
  } finally {
    closeSync(fd)
  }
}

type EntryType = NonNullable<HeaderData['type']>

function headersOf(type: EntryType, name: Buffer, stats: BigIntStats, target?: Buffer): Buffer {
  const blocks: Buffer[] = []
  /** Other names go into a record before the header, as in GNU tar. */
  const field = (bytes: Buffer, recordType: EntryType): string => {
    if (SHORT_NAME.test(bytes.toString())) return bytes.toString()
    const size = bytes.length + 1
    blocks.push(encode({ type: recordType, path: '././@LongLink', size }), bytes, Buffer.alloc(1), paddingFor(size))
    return '@LongLink'
  }
  const header = encode({
    type,
    path: field(name, 'NextFileHasLongPath'),
    ...target !== undefined && { linkpath: field(target, 'NextFileHasLongLinkpath') },
    size: type === 'File' ? Number(stats.size) : 0,
    mode: Number(stats.mode) & 0o7777,
    uid: Number(stats.uid),
    gid: Number(stats.gid),
    mtime: new Date(Number(stats.mtimeMs / 1000n) * 1000),
  })
  return Buffer.concat([...blocks, header])
}

function encode(data: HeaderData): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES)
  new Header(data).encode(block)
  return block
}

function paddingFor(sizeBytes: number): Buffer {
  return Buffer.alloc((BLOCK_BYTES - sizeBytes % BLOCK_BYTES) % BLOCK_BYTES)
}
