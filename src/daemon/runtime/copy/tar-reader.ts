// Reads a tar archive: ustar, pax or GNU, plain or with gzip. The parser of node-tar decodes names as UTF-8,
// splits pax records at newlines and accepts a truncated archive, so only its decoder of a header block is used.
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { Header } from 'tar/core'
import { UsageError } from '../../../base/errors.ts'
import { type BytePath, shown } from './byte-path.ts'

const BLOCK_BYTES = 512
/** Of the pax records or the long name of one entry, as in Go's archive/tar. */
const METADATA_BYTES_MAX = 1 << 20
/** chown(2) takes the next number for "unchanged". */
const ID_MAX = 2 ** 32 - 2
const MAGIC = { gzip: '\x1f\x8b', bzip2: 'BZh', xz: '\xfd7zXZ\0', zstd: '\x28\xb5\x2f\xfd' }
const NUMBER_OFFSETS = { mode: 100, uid: 108, gid: 116, size: 124, mtime: 136 }
/** In the first byte of a number that is binary instead of octal, an extension of GNU tar. */
const BASE_256 = 0x80
const PAX_KEYS = new Set(['path', 'linkpath', 'size', 'uid', 'gid', 'mtime'])
const FILE_TYPES = new Set(['File', 'OldFile', 'ContiguousFile'])

export type Entry = Readonly<{
  /** "File" for every regular file. */
  type: Header['type']
  path: BytePath
  linkpath: BytePath
  mode: number
  uid: number
  gid: number
  mtime: Date
  /** Read all of it before the next entry. */
  content: AsyncIterable<Buffer>
}>

/**
 * Like Go's archive/tar, it needs neither the end-of-archive marker nor the padding of the last entry: a writer that is
 * not closed omits both. So the caller must know by other means that all of the input has arrived.
 * @throws UsageError if the input is empty, or ends inside an entry, a block of the marker or a gzip stream
 */
export async function* readTar(archive: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<Entry> {
  const input = new Input(decompressed(new Input(archive)))
  let records = new Map<string, string>()
  let isAfterEntry = false
  for (;;) {
    if (isAfterEntry && await input.isAtEnd()) return
    const block = await input.read(BLOCK_BYTES)
    if (isZero(block)) break
    isAfterEntry = false
    const header = decode(block)
    if (header === null) throw invalid('corrupt header')
    if (header.type === 'NextFileHasLongPath') records.set('path', untilNul(await metadata(input, header)))
    else if (header.type === 'NextFileHasLongLinkpath') records.set('linkpath', untilNul(await metadata(input, header)))
    else if (header.type === 'ExtendedHeader') addRecords(records, await metadata(input, header))
    else if (header.type === 'GlobalExtendedHeader') await metadata(input, header) // Docker ignores it, too
    else {
      const { sizeBytes, ...entry } = entryOf(block, header, records)
      records = new Map()
      yield { ...entry, content: input.chunks(sizeBytes) }
      const padding = await input.peek(paddingBytes(sizeBytes))
      await input.read(padding.length)
      isAfterEntry = true
    }
  }
  if (isAfterEntry && await input.isAtEnd()) return
  if (records.size > 0 || !isZero(await input.read(BLOCK_BYTES))) throw invalid('a header is missing')
  for await (const _ of input.rest());
}

function entryOf(block: Buffer, header: Header, records: ReadonlyMap<string, string>) {
  const field = (at: number, length: number): string => untilNul(block.toString('latin1', at, at + length))
  const number = (key: string, fallback: number | undefined, min: number, max: number): number => {
    const value = Number(records.get(key) ?? fallback ?? 0)
    if (value >= min && value <= max && (key === 'mtime' || Number.isInteger(value))) return value
    throw invalid(`invalid ${key} in a header`)
  }
  // GNU tar stores times where ustar has the prefix.
  const prefix = field(257, 6) === 'ustar' ? field(345, 155) : ''
  const path = records.get('path') ?? (prefix === '' ? '' : `${prefix}/`) + field(0, 100)
  const linkpath = records.get('linkpath') ?? field(157, 100)
  if (`${path}${linkpath}`.includes('\0')) throw invalid(`NUL in the name "${shown(path)}"`)
  // Old programs mark a directory only with a slash. node-tar checks for it in the field, which may be cut short.
  const isPlain = FILE_TYPES.has(header.type) || field(156, 1) === '' || field(156, 1) === '0'
  const type = !isPlain ? header.type : path.endsWith('/') ? 'Directory' : 'File'
  return {
    type,
    path,
    linkpath,
    mode: (header.mode ?? 0) & 0o7777,
    uid: number('uid', header.uid, 0, ID_MAX),
    gid: number('gid', header.gid, 0, ID_MAX),
    mtime: new Date(number('mtime', (header.mtime?.getTime() ?? 0) / 1000, -8e12, 8e12) * 1000),
    sizeBytes: type === 'File' ? number('size', header.size, 0, Number.MAX_SAFE_INTEGER) : 0,
  } as const
}

/** Each is "LENGTH KEY=VALUE\n", where the value may contain any byte (POSIX pax). */
function addRecords(records: Map<string, string>, text: string): void {
  for (let at = 0; at < text.length;) {
    const lengthBytes = Number(/^\d+(?= )/.exec(text.slice(at, at + 20))?.[0] ?? 0)
    const record = text.slice(at, at + lengthBytes)
    const [, key, value] = /^\d+ ([^=]+)=(.*)\n$/s.exec(record) ?? []
    if (key === undefined || record.length < lengthBytes) throw invalid('corrupt pax record')
    if (key.startsWith('GNU.sparse.'))
      throw new UsageError(
        'the archive has a sparse file; create it without --sparse, or in bsdtar with --no-read-sparse',
      )
    if (PAX_KEYS.has(key) && value !== '') records.set(key, value!)
    at += lengthBytes
  }
}

async function metadata(input: Input, { size = 0 }: Header): Promise<string> {
  if (size > METADATA_BYTES_MAX) throw invalid(`an extended header has more than ${METADATA_BYTES_MAX} bytes`)
  return (await input.read(size + paddingBytes(size))).toString('latin1', 0, size)
}

/** null: the block is no header. */
function decode(block: Buffer): Header | null {
  if (block.length < BLOCK_BYTES) return null
  const header = new Header(block)
  if (!header.cksumValid) return null
  // node-tar omits a number that it cannot read. Unlike GNU tar and Go, it cannot read a size with padding after a NUL.
  const size = block.toString('latin1', NUMBER_OFFSETS.size, NUMBER_OFFSETS.mtime)
  if (/^ *[0-7]+ *\0/.test(size)) header.size ??= Number.parseInt(size, 8)
  const isUnreadable = (key: keyof typeof NUMBER_OFFSETS): boolean =>
    header[key] === undefined && (key === 'size' || block[NUMBER_OFFSETS[key]]! >= BASE_256)
  return (['mode', 'uid', 'gid', 'size', 'mtime'] as const).some(isUnreadable) ? null : header
}

async function* decompressed(input: Input): AsyncGenerator<Buffer> {
  const start = await input.peek(BLOCK_BYTES)
  // The name of the first file may look like a magic number.
  const [format] = decode(start) !== null ? []
    : Object.entries(MAGIC).find(([, magic]) => start.toString('latin1').startsWith(magic)) ?? []
  if (format === undefined) return yield* input.rest()
  if (format !== 'gzip') throw new UsageError(`the archive is compressed with ${format}; decompress it, or use gzip`)
  try {
    yield* pipeline(input.rest(), createGunzip(), () => {})
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    throw code === 'Z_BUF_ERROR' ? truncated() : code.startsWith('Z_') ? invalid(`gzip: ${message}`) : error
  }
}

/** Chunks of any size, taken by length. */
class Input {
  readonly #source: AsyncIterator<Buffer> | Iterator<Buffer>
  #pending: Buffer = Buffer.alloc(0)

  constructor(source: AsyncIterable<Buffer> | Iterable<Buffer>) {
    this.#source = Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]()
  }

  /** Returns fewer bytes only at the end. */
  async peek(lengthBytes: number): Promise<Buffer> {
    while (this.#pending.length < lengthBytes && await this.#fill());
    return this.#pending.subarray(0, lengthBytes)
  }

  async isAtEnd(): Promise<boolean> {
    return (await this.peek(1)).length === 0
  }

  async read(lengthBytes: number): Promise<Buffer> {
    const chunks: Buffer[] = []
    for await (const chunk of this.chunks(lengthBytes)) chunks.push(chunk)
    return Buffer.concat(chunks)
  }

  async *chunks(lengthBytes: number): AsyncGenerator<Buffer> {
    for (let leftBytes = lengthBytes; leftBytes > 0;) {
      if (this.#pending.length === 0 && !await this.#fill()) throw truncated()
      const chunk = this.#take(leftBytes)
      leftBytes -= chunk.length
      yield chunk
    }
  }

  async *rest(): AsyncGenerator<Buffer> {
    while (this.#pending.length > 0 || await this.#fill()) yield this.#take(Infinity)
  }

  #take(bytesMax: number): Buffer {
    const chunk = this.#pending.subarray(0, bytesMax)
    this.#pending = this.#pending.subarray(chunk.length)
    return chunk
  }

  async #fill(): Promise<boolean> {
    const { done, value } = await this.#source.next()
    if (done === true) return false
    this.#pending = this.#pending.length === 0 ? value : Buffer.concat([this.#pending, value])
    return true
  }
}

const paddingBytes = (sizeBytes: number): number => (BLOCK_BYTES - sizeBytes % BLOCK_BYTES) % BLOCK_BYTES
const isZero = (block: Buffer): boolean => block.every(byte => byte === 0)
const untilNul = (text: string): string => text.split('\0', 1)[0]!

function invalid(cause: string): UsageError {
  return new UsageError(`invalid archive (${cause}); send a complete tar file, plain or with gzip`)
}

function truncated(): UsageError {
  return new UsageError('the archive is truncated; send all of it')
}
