// tapmesh image import: creates an image from an archive of a root file system, and prints its ID.
import type { Command } from 'commander'
import { openArchive } from '../archive-files.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample, collect } from '../words.ts'

type Options = { change?: string[]; message?: string }

export function define(command: Command): void {
  command
    .argument('<file>', 'tar archive, which may be compressed, or "-" for stdin')
    .argument('[tag]', 'name of the image, as NAME[:TAG]')
    .option('-c, --change <instruction>', 'apply a Dockerfile instruction, such as CMD, ENV or USER (repeatable)',
      collect)
    .option('-m, --message <text>', 'comment for the history of the image')
    .action(async (file: string, name: string | undefined, { change = [], message }: Options) => {
      const archive = await openArchive(file)
      try {
        print(`sha256:${(await clientOf(command).importImage(archive, { name, changes: change, message })).id}`)
      } finally {
        archive.destroy()
      }
    })
  addExample(command, "tapmesh image import -c 'CMD /bin/app' rootfs.tar app:1")
}
