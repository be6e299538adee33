// Archives that commands read and write: a file, or "-" for a standard stream.
import { randomBytes } from 'node:crypto'
import { createReadStream, createWriteStream, fstatSync, fsyncSync, openSync, realpathSync, renameSync, rmSync,
  statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { isatty } from 'node:tty'
import { syncDirectory } from '../../base/atomic-files.ts'
import { NotFoundError, TapmeshError, UsageError } from '../../base/errors.ts'
import { errnoName, StorageError, storageText, unwritable } from '../../base/storage-error.ts'
import { complain, EXIT_FAILED } from './failure.ts'
import { pathBytes } from './path-bytes.ts'

type Archive = AsyncIterable<Buffer> | Iterable<Buffer>

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const

export async function openArchive(path: string): Promise<Readable> {
  if (path === '-' || path === '/dev/stdin') {
    if (process.stdin.isTTY) throw new UsageError('stdin is a terminal; specify an archive or pipe one in')
    // Node's stdin is empty for a block device.
    return fstatSync(0).isBlockDevice() ? createReadStream('', { fd: 0 }) : process.stdin
  }
  const file = await open(pathBytes(path)).catch(error => {
    const errno = errnoName(error)
    throw new NotFoundError(errno === 'ENOENT' ? `no such file: ${path}` : storageText('cannot read', path, errno))
  })
  if (!(await file.stat()).isDirectory()) return file.createReadStream()
  await file.close()
  throw new UsageError(`${path} is a directory, not an archive`)
}

/** A file gets mode 0600, and appears only when it is complete. */
export function writeArchive(archive: Archive, path: string, { followsLink = true } = {}): Promise<void> {
  return isStdout(path) ? writeStdout(archive) : writeFile(archive, path, followsLink)
}

export function isStdout(path: string): boolean {
  return path === '-' || path === '/dev/stdout'
}

function terminalError(): UsageError {
  return new UsageError('cannot write an archive to a terminal; specify an output file, or use a pipe')
}

async function writeStdout(archive: Archive): Promise<void> {
  const { stdout } = process
  if (stdout.isTTY) throw terminalError()
  // Other commands succeed when their reader stops early.
  stdout.prependOnceListener('error', (error: NodeJS.ErrnoException) => {
    process.exitCode = EXIT_FAILED
    if (error.code === 'EPIPE') complain('the archive is incomplete: its reader closed the pipe')
  })
  for await (const chunk of archive) await new Promise(resolve => stdout.write(chunk, resolve))
  // NFS reports a full disk only now.
  const found = stdout.fd === undefined ? null : fstatSync(stdout.fd)
  if (found?.isFile() || found?.isBlockDevice()) fsyncSync(stdout.fd)
}

async function writeFile(archive: Archive, path: string, followsLink: boolean): Promise<void> {
  const bytes = pathBytes(path)
  try {
    const found = followsLink ? statSync(bytes, { throwIfNoEntry: false }) : undefined
    if (found === undefined) return await replace(archive, bytes)
    if (found.isFile()) return await replace(archive, realpathSync.native(bytes, 'buffer'))
    if (found.isDirectory())
      throw new StorageError(`cannot write ${path}: it is a directory; specify a file`, path, 'EISDIR')
    const fd = openSync(bytes, 'w')
    if (isatty(fd)) throw terminalError()
    await pipeline(archive, createWriteStream(path, { fd, flush: found.isBlockDevice() }))
  } catch (error) {
    if (error instanceof TapmeshError) throw error
    if (errnoName(error) !== 'ENOENT') throw unwritable(path, error)
    throw new StorageError(`cannot write ${path}: directory ${dirname(path)} does not exist`, path, 'ENOENT', error)
  }
}

/** A failure leaves the previous archive in place. */
async function replace(archive: Archive, path: Buffer): Promise<void> {
  const directory = Buffer.from(dirname(path.toString('latin1')), 'latin1')
  const partial = Buffer.concat([directory, Buffer.from(`/.tapmesh-export.${randomBytes(6).toString('hex')}`)])
  const fd = openSync(partial, 'wx', 0o600)
  const interrupt = (signal: NodeJS.Signals): void => {
    rmSync(partial, { force: true })
    process.kill(process.pid, signal)
  }
  for (const signal of SIGNALS) process.once(signal, interrupt)
  try {
    await pipeline(archive, createWriteStream(partial, { fd, flush: true }))
    renameSync(partial, path)
    syncDirectory(directory)
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupt)
    rmSync(partial, { force: true })
  }
}
