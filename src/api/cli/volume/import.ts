// tapmesh volume import: creates a volume from a tar archive, and prints its name.
import { open } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import type { Command } from 'commander'
import { NotFoundError, UsageError } from '../../../base/errors.ts'
import { errnoName, storageText } from '../../../base/storage-error.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Create a volume on this node from an uncompressed tar archive, or fill an empty volume. The data '
      + 'appears only when all of it is on disk. An archive is refused if it is truncated or empty, or has device '
      + 'files, absolute names or "..".')
    .argument('<name>', 'volume name')
    .argument('[file]', 'archive to read, or "-" for stdin (default: stdin)')
    .option('-i, --input <file>', 'same as the file argument')
    .action(async (name: string, file: string | undefined, { input }: { input?: string }) => {
      if (file !== undefined && input !== undefined) throw new UsageError('specify either a file or --input, not both')
      const archive = await openArchive(file ?? input ?? '-')
      try {
        print((await clientOf(command).importVolume(name, archive)).name)
      } finally {
        archive.destroy()
      }
    })
  addExample(command, 'tapmesh volume import db db.tar', 'zcat db.tar.gz | tapmesh volume import db')
}

async function openArchive(path: string): Promise<Readable> {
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
