// tapmesh volume rm: prints the name of each volume that it removed.
import type { Command } from 'commander'
import { NotFoundError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'volume names')
    .option('-f, --force', 'ignore volumes that do not exist')
    .action(async (names: string[], { force }: { force?: boolean }) => {
      const client = clientOf(command)
      await forEachName(names, async name => {
        try {
          await client.removeVolume(name)
        } catch (error) {
          if (force !== true || !(error instanceof NotFoundError)) throw error
        }
        return name
      })
    })
  addExample(command, 'tapmesh volume rm data')
}
