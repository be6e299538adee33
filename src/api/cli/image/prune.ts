// tapmesh image prune: after confirmation, removes images that no task or service needs.
import type { Command } from 'commander'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addPruneFilter, pruneOf } from '../prune-filters.ts'
import { sizeText } from '../../values/text.ts'
import { addExample } from '../words.ts'
import { removedText } from './rm.ts'

export function define(command: Command): void {
  command
    .option('-a, --all', 'remove all unused images, not just dangling ones')
    .option('-f, --force', 'do not prompt for confirmation')
    .action(async ({ all = false, filter, force }: { all?: boolean; filter?: string[]; force?: boolean }) => {
      const filters = filter && pruneOf(filter, Date.now())
      const which = all ? 'images' : 'dangling images'
      if (force !== true) await confirm(`WARNING! This will remove all ${which} on this node that no task or service needs.`)
      const removed = await clientOf(command).pruneImages(all, filters)
      const text = removedText(removed)
      print(`${text === '' ? '' : `Deleted Images:\n${text}\n\n`}Total reclaimed space: ${sizeText(removed.octets)}`)
    })
  addPruneFilter(command, 'images')
  addExample(command, 'tapmesh image prune -af')
}
