// tapmesh volume import: creates a volume from a tar archive, and prints its name.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { openArchive } from '../archive-files.ts'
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
