// tapmesh system prune: removes stopped tasks and unused networks, images and volumes, after a confirmation.
import type { Command } from 'commander'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { removedText } from '../image/rm.ts'
import { print } from '../output.ts'
import { addPruneFilter, pruneOf } from '../prune-filters.ts'
import { sizeText } from '../../values/text.ts'
import { addExample } from '../words.ts'

type Options = { all?: boolean; filter?: string[]; force?: boolean; volumes?: boolean }

export function define(command: Command): void {
  command
    .option('-a, --all', 'remove all unused images, not just dangling ones')
    .option('-f, --force', 'do not prompt for confirmation')
    .option('--volumes', 'also remove unused anonymous volumes')
    .action(async ({ all = false, filter = [], force, volumes = false }: Options) => {
      const filters = pruneOf(filter, Date.now())
      const objects = [
        'stopped standalone tasks and containers on this node',
        "unused networks, on a manager including the cluster's",
        ...volumes ? ['anonymous volumes on this node that no task or service needs'] : [],
        `${all ? '' : 'dangling '}images on this node that no task or service needs`,
      ]
      if (force !== true) await confirm(['WARNING! This will remove:', ...objects].join('\n  - all '))
      const removed = await clientOf(command).pruneSystem({ all, volumes, ...filters })
      const sections = { Tasks: removed.tasks.join('\n'), Networks: removed.networks.join('\n'),
        Volumes: removed.volumes.join('\n'), Images: removedText(removed.images) }
      const lists = Object.entries(sections).flatMap(([kind, text]) => text === '' ? [] : `Deleted ${kind}:\n${text}`)
      print([...lists, `Total reclaimed space: ${sizeText(removed.bytes)}`].join('\n\n'))
    })
  addPruneFilter(command, 'objects')
  addExample(command, 'tapmesh system prune', 'tapmesh system prune -af --filter until=168h')
}
