// Files that the user names, read up to a limit. They may be pipes or devices, whose size is not known in advance.
import { closeSync, openSync, readSync } from 'node:fs'
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { errnoName, storageText } from '../../base/storage-error.ts'

const CHUNK_BYTES = 65_536

/**
 * @param descriptor read this open file, such as standard input, instead of opening `path`
 * @throws NotFoundError if the file cannot be read; UsageError if it is too large
 */
export function readInput(path: string, bytesMax: number, descriptor?: number): Buffer {
  if (path.includes('\0')) throw new UsageError('a file name cannot contain a NUL character')
  const chunks: Buffer[] = []
  let fd = descriptor
  try {
    fd ??= openSync(path, 'r')
    for (let total = 0; total <= bytesMax;) {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
      const length = readSync(fd, chunk)
      if (length === 0) return Buffer.concat(chunks)
      chunks.push(Buffer.from(chunk.subarray(0, length)))
      total += length
    }
  } catch (error) {
    const errno = errnoName(error)
    if (errno === null) throw error
    throw new NotFoundError(errno === 'ENOENT' ? `no such file: ${path}`
      : errno === 'EISDIR' ? `${path} is a directory, not a file` : storageText('cannot read', path, errno), { path })
  } finally {
    if (descriptor === undefined && fd !== undefined) closeSync(fd)
  }
  const limit = bytesMax % (1 << 20) === 0 ? `${bytesMax >> 20} MiB` : `${bytesMax} bytes`
  throw new UsageError(`${path} is larger than the limit of ${limit}`, { path })
}
