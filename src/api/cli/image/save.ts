// tapmesh image save: writes images as an archive to stdout or a file.
import type { Command } from 'commander'
import { writeArchive } from '../archive-files.ts'
import { clientOf } from '../connect.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Save images in the format of `docker save`. A name without a tag selects all of its tags.')
    .argument('<name...>', 'image names or IDs')
    .option('-o, --output <file>', 'write to this file, with mode 0600 (default: stdout)')
    .action((names: string[], { output = '-' }: { output?: string }) =>
      writeArchive(clientOf(command).saveImages(names), output)
    )
  addExample(command, 'tapmesh image save -o app.tar app:1', 'tapmesh image save app:1 | ssh node2 tapmesh image load')
}
