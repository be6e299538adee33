// tapmesh image rm: prints what it removed, as Docker does.
import type { Command } from 'commander'
import type { ImagesRemoved } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'image names or IDs')
    .option('-f, --force', 'remove an image by ID even if it has several tags')
    .action(async (names: string[], { force }: { force?: boolean }) => {
      const client = clientOf(command)
      await forEachName(names, async name => removedText(await client.removeImage(name, force)))
    })
  addExample(command, 'tapmesh image rm nginx:1.27')
}

export function removedText({ deleted, untagged }: ImagesRemoved): string {
  return [...untagged.map(name => `Untagged: ${name}`), ...deleted.map(id => `Deleted: sha256:${id}`)].join('\n')
}
