// tapmesh volume export: writes a volume as a tar archive to stdout or a file.
import type { Command } from 'commander'
import { writeArchive } from '../archive-files.ts'
import { clientOf } from '../connect.ts'
import { addExample } from '../words.ts'

type Options = { force?: boolean; output?: string }

export function define(command: Command): void {
  command
    .description('Export a volume of this node as a tar archive, with its labels, numeric owners, modes, times, links, '
      + 'sparse files, extended attributes and ACLs. Sockets are omitted. No task can start on the volume meanwhile.'
      + ' Volumes with driver '
      + 'options, device files or a path of more than 4,095 bytes cannot be exported.')
    .argument('<name>', 'volume name')
    .option('-o, --output <file>', 'write to this file, with mode 0600 (default: stdout)')
    .option('--force', 'export even if a running task can write to the volume; the copy of a database may be corrupt')
    .action(async (name: string, { force = false, output = '-' }: Options) => {
      await writeArchive(clientOf(command).exportVolume(name, { force }), output)
    })
  addExample(command, 'tapmesh volume export -o db.tar db',
    'tapmesh volume export db | ssh node2 tapmesh volume import db')
}
