// Archives that commands read and write: a file, or "-" for a standard stream.
import { randomBytes } from 'node:crypto'
import { createWriteStream, openSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { isatty } from 'node:tty'
import { syncDirectory } from '../../base/atomic-files.ts'
import { NotFoundError, TapmeshError, UsageError } from '../../base/errors.ts'
import { errnoName, StorageError, storageText, unwritable } from '../../base/storage-error.ts'
import { complain, EXIT_FAILED } from './failure.ts'

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const

export async function openArchive(path: string): Promise<Readable> {
  if (path === '-') {
    if (process.stdin.isTTY) throw new UsageError('stdin is a terminal; specify an archive or pipe one in')
    return process.stdin
  }
  const file = await open(path).catch(error => {
    const errno = errnoName(error)
    throw new NotFoundError(errno === 'ENOENT' ? `no such file: ${path}` : storageText('cannot read', path, errno))
  })
  if (!(await file.stat()).isDirectory()) return file.createReadStream()
  await file.close()
  throw new UsageError(`${path} is a directory, not an archive`)
}

/** A file gets mode 0600, and appears only when it is complete. */
export function writeArchive(archive: AsyncIterable<Buffer>, path: string): Promise<void> {
  return path === '-' ? writeStdout(archive) : writeFile(archive, path)
}

function terminalError(): UsageError {
  return new UsageError('cannot write an archive to a terminal; specify an output file, or use a pipe')
}

async function writeStdout(archive: AsyncIterable<Buffer>): Promise<void> {
  const { stdout } = process
  if (stdout.isTTY) throw terminalError()
  // Other commands succeed when their reader stops early.
  stdout.prependOnceListener('error', (error: NodeJS.ErrnoException) => {
    process.exitCode = EXIT_FAILED
    if (error.code === 'EPIPE') complain('the archive is incomplete: its reader closed the pipe')
  })
  for await (const chunk of archive) await new Promise(resolve => stdout.write(chunk, resolve))
}

async function writeFile(archive: AsyncIterable<Buffer>, path: string): Promise<void> {
  try {
    const found = statSync(path, { throwIfNoEntry: false })
    if (found === undefined) return await replace(archive, path)
    if (found.isFile()) return await replace(archive, realpathSync(path))
    if (found.isDirectory())
      throw new StorageError(`cannot write ${path}: it is a directory; specify a file`, path, 'EISDIR')
    const fd = openSync(path, 'w')
    if (isatty(fd)) throw terminalError()
    await pipeline(archive, createWriteStream(path, { fd }))
  } catch (error) {
    if (error instanceof TapmeshError) throw error
    if (errnoName(error) !== 'ENOENT') throw unwritable(path, error)
    throw new StorageError(`cannot write ${path}: directory ${dirname(path)} does not exist`, path, 'ENOENT', error)
  }
}

/** A failure leaves the previous archive in place. */
async function replace(archive: AsyncIterable<Buffer>, path: string): Promise<void> {
  const partial = `${dirname(path)}/.tapmesh-export.${randomBytes(6).toString('hex')}`
  const fd = openSync(partial, 'wx', 0o600)
  const interrupt = (signal: NodeJS.Signals): void => {
    rmSync(partial, { force: true })
    process.kill(process.pid, signal)
  }
  for (const signal of SIGNALS) process.once(signal, interrupt)
  try {
    await pipeline(archive, createWriteStream(partial, { fd, flush: true }))
    renameSync(partial, path)
    syncDirectory(dirname(path))
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupt)
    rmSync(partial, { force: true })
  }
}
