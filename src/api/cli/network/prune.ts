// tapmesh network prune: removes networks that nobody uses, after a question.
import type { Command } from 'commander'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addPruneFilter, pruneOf } from '../prune-filters.ts'
import { addExample } from '../words.ts'

const WARNING = 'WARNING! This will remove all networks not used by at least one task or service.'

type Options = { force?: boolean; filter?: string[] }

export function define(command: Command): void {
  command
    .option('-f, --force', 'do not prompt for confirmation')
    .action(async ({ force, filter }: Options) => {
      const body = pruneOf(filter ?? [], Date.now())
      if (force !== true) await confirm(WARNING)
      const names = await clientOf(command).pruneNetworks(body)
      if (names.length > 0) print(`Deleted Networks:\n${names.join('\n')}`)
    })
  addPruneFilter(command, 'networks')
  addExample(command, 'tapmesh network prune', 'tapmesh network prune -f --filter until=24h')
}
