// tapmesh image prune: removes images that no task of this node has, after a question.
import type { Command } from 'commander'
import { octetsText } from '../../../base/text.ts'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { removedText } from './rm.ts'

export function define(command: Command): void {
  command
    .option('-a, --all', 'remove all unused images, not just dangling ones')
    .option('-f, --force', 'do not prompt for confirmation')
    .action(async ({ all = false, force }: { all?: boolean; force?: boolean }) => {
      const which = all ? 'images' : 'dangling images'
      if (force !== true) await confirm(`WARNING! This will remove all ${which} not used by a task on this node.`)
      const removed = await clientOf(command).pruneImages(all)
      const text = removedText(removed)
      print(`${text === '' ? '' : `Deleted Images:\n${text}\n\n`}Total reclaimed space: ${
        octetsText(removed.octets).replace(' ', '')}`)
    })
  addExample(command, 'tapmesh image prune -af')
}
