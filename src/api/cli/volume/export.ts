// tapmesh volume export: writes a volume as a tar archive to stdout or a file.
import { randomBytes } from 'node:crypto'
import { createWriteStream, openSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { isatty } from 'node:tty'
import type { Command } from 'commander'
import { syncDirectory } from '../../../base/atomic-files.ts'
import { TapmeshError, UsageError } from '../../../base/errors.ts'
import { unwritable } from '../../../base/storage-error.ts'
import { clientOf } from '../connect.ts'
import { complain, EXIT_FAILED } from '../failure.ts'
import { addExample } from '../words.ts'

type Options = { force?: boolean; output?: string }

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const

export function define(command: Command): void {
  command
    .description('Export a volume of this node as a tar archive, with its labels, numeric owners, modes, times, links, '
      + 'sparse files, extended attributes and ACLs. No task can start on the volume meanwhile. Volumes with driver '
      + 'options cannot be exported.')
    .argument('<name>', 'volume name')
    .option('-o, --output <file>', 'write to this file, with mode 0600 (default: stdout)')
    .option('--force', 'export even if a running task can write to the volume; the copy of a database may be corrupt')
    .action(async (name: string, { force = false, output = '-' }: Options) => {
      const archive = clientOf(command).exportVolume(name, { force })
      await (output === '-' ? writeStdout(archive) : writeFile(archive, output))
    })
  addExample(command, 'tapmesh volume export -o db.tar db',
    'tapmesh volume export db | ssh node2 tapmesh volume import db')
}

function terminalError(): UsageError {
  return new UsageError('cannot write an archive to a terminal; specify a file with --output, or use a pipe')
}

async function writeStdout(archive: AsyncIterable<Buffer>): Promise<void> {
  const { stdout } = process
  if (stdout.isTTY) throw terminalError()
  // Other commands succeed when their reader stops early.
  stdout.prependOnceListener('error', (error: NodeJS.ErrnoException) => {
    process.exitCode = EXIT_FAILED
    if (error.code === 'EPIPE') complain('the export is incomplete: its reader closed the pipe')
  })
  for await (const chunk of archive) await new Promise(resolve => stdout.write(chunk, resolve))
}

async function writeFile(archive: AsyncIterable<Buffer>, path: string): Promise<void> {
  try {
    const found = statSync(path, { throwIfNoEntry: false })
    if (found === undefined) return await replace(archive, path)
    if (found.isFile()) return await replace(archive, realpathSync(path))
    const fd = openSync(path, 'w')
    if (isatty(fd)) throw terminalError()
    await pipeline(archive, createWriteStream(path, { fd }))
  } catch (error) {
    throw error instanceof TapmeshError ? error : unwritable(path, error)
  }
}

/** A failed export leaves the previous archive in place. */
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
