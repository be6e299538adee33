// Memory that outlives the process: a versioned file, mapped with MAP_SHARED. Touching a page for which
// the file system has no space raises SIGBUS, so every page is reserved before it is read or written.
import { closeSync, fstatSync, ftruncateSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { getSystemErrorName } from 'node:util'
import { unlessMissing } from '../../base/read-file.ts'
import { addressOf, allocateFile, allocateFileAsync, mapPrivateAt, mapShared, viewAddress } from '../syscalls.ts'

/** A multiple of every page size. The content starts at this offset in the file, after the header. */
export const SHARED_CHUNK_BYTES = 65_536
const HEADER_BYTES = 1024

/** Can be sent to a worker thread. A SharedArrayBuffer is private to the process. */
export type SharedMemory = SharedArrayBuffer | Readonly<{ fd: number; address: number; byteLength: number }>

export type SharedFormat = Readonly<{
  /** Change it whenever the layout or the meaning of the content changes. */
  version: number
  /** What the content is valid for, such as a cluster and settings. At most 900 bytes; stored in clear text. */
  identity?: string
}>

export type SharedFileOptions = SharedFormat & Readonly<{
  bytes: number
  /** Bytes at the start that are usable at once; all by default. Call `reserveShared` for the others. */
  reservedBytes?: number
  /** Replace an existing file, even a valid one. */
  fresh?: boolean
}>

export type SharedFile = Readonly<{
  memory: SharedMemory
  /** Unless the file was kept, the memory is zeroed. Only the header of a kept file has been checked. */
  origin: 'kept' | 'created' | 'private'
  /** For the log: why an existing file was discarded, or why the memory is private. */
  reason?: string
  /**
   * Detach the memory from the file, which stays. Views remain safe to use: they read zeros, and writes no
   * longer reach the file. No thread may call `reserveShared` afterwards.
   */
  close: () => void
}>

/**
 * Map the file at `path`, or replace it if it does not match. Never throws for a file system error: it then
 * returns private memory and removes the file if it can, because the content would become stale.
 * The directory must exist, and the caller ensures that one process at a time writes the file.
 * @param path undefined for private memory
 */
export function openSharedFile(path: string | undefined, options: SharedFileOptions): SharedFile {
  const inPrivate = (reason?: string): SharedFile =>
    ({ memory: new SharedArrayBuffer(options.bytes), origin: 'private', reason, close() {} })
  if (path === undefined) return inPrivate()
  const header = headerOf(options)
  let fd: number | undefined
  try {
    fd = options.fresh ? undefined : openExisting(path, 'r+')
    let reason: string | undefined
    if (fd !== undefined) {
      reason = checkSharedHeader(fd, options)
        ?? (fstatSync(fd).size === SHARED_CHUNK_BYTES + options.bytes ? undefined : 'it has a different size')
      if (reason === undefined) return { ...map(fd, options), origin: 'kept' }
      closeSync(fd)
      fd = undefined
    }
    // Truncating the old file would raise SIGBUS in a process that still maps it.
    rmSync(path, { force: true })
    fd = openSync(path, 'wx+', 0o600)
    ftruncateSync(fd, SHARED_CHUNK_BYTES + options.bytes)
    writeSync(fd, header, 0, header.length, 0)
    return { ...map(fd, options), origin: 'created', reason }
  } catch (error) {
    if (fd !== undefined) closeSync(fd)
    try {
      rmSync(path, { force: true })
    } catch {
      // The first error is the one to report.
    }
    return inPrivate((error as Error).message)
  }
}

/** The memory as a buffer for typed arrays, in any thread. `Atomics` work on it, except `wait` and `notify`. */
export function viewShared(memory: SharedMemory): ArrayBufferLike {
  return 'fd' in memory ? viewAddress(memory.address, memory.byteLength) : memory
}

/**
 * Make a range usable that no thread has touched yet. If the file system is full, the range becomes zeroed
 * private memory for all threads, and the result is false.
 * @param offset a multiple of SHARED_CHUNK_BYTES, as is `bytes` unless the range reaches the end
 */
export function reserveShared(memory: SharedMemory, offset: number, bytes: number): boolean {
  if (!('fd' in memory)) return true
  const length = Math.min(bytes, memory.byteLength - offset)
  if (length <= 0 || allocateFile(memory.fd, SHARED_CHUNK_BYTES + offset, length) === 0) return true
  mapPrivateAt(memory.address + offset, length)
  return false
}

/** Reserves all of the memory without blocking. If the result is false, nothing has changed: call reserveShared(). */
export async function tryReserveShared(memory: SharedMemory): Promise<boolean> {
  if (!('fd' in memory)) return true
  let fd: number | undefined
  try {
    fd = openSync(`/proc/self/fd/${memory.fd}`, 'r+') // the owner may close its descriptor meanwhile
    return await allocateFileAsync(fd, SHARED_CHUNK_BYTES, memory.byteLength)
  } catch {
    return false
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}

/** A descriptor of the file, or undefined if there is none. */
export function openExisting(path: string, flags: 'r' | 'r+'): number | undefined {
  return unlessMissing(() => openSync(path, flags))
}

/** Why the open file does not have this format, or undefined if it does. */
export function checkSharedHeader(fd: number, format: SharedFormat): string | undefined {
  const found = Buffer.alloc(HEADER_BYTES)
  readSync(fd, found, 0, HEADER_BYTES, 0)
  if (found.equals(headerOf(format))) return undefined
  const version = /^tapmesh (\d{1,9})\n/.exec(found.toString('latin1'))?.[1]
  if (version === undefined) return 'its header is damaged'
  return Number(version) === format.version ? 'it was written for other settings or another node'
    : `it has version ${version}, not ${format.version}`
}

function headerOf({ version, identity = '' }: SharedFormat): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  Buffer.from(`tapmesh ${version}\n${identity}\n`).forEach((byte, at) => header.writeUInt8(byte, at))
  return header
}

function map(fd: number, { bytes, reservedBytes = bytes }: SharedFileOptions): Pick<SharedFile, 'memory' | 'close'> {
  const reserved = Math.min(bytes, Math.ceil(reservedBytes / SHARED_CHUNK_BYTES) * SHARED_CHUNK_BYTES)
  const allocated = reserved === 0 ? 0 : allocateFile(fd, SHARED_CHUNK_BYTES, reserved)
  if (allocated < 0) throw new Error(`${getSystemErrorName(allocated)}: cannot reserve ${reserved} bytes`)
  const mapped = mapShared(fd, bytes, SHARED_CHUNK_BYTES)
  if (typeof mapped === 'number') throw new Error(`${getSystemErrorName(mapped)}: cannot map ${bytes} bytes`)
  const address = addressOf(mapped)
  let isOpen = true
  return {
    memory: { fd, address, byteLength: bytes },
    close() {
      if (!isOpen) return
      isOpen = false
      mapPrivateAt(address, bytes)
      closeSync(fd)
    },
  }
}
