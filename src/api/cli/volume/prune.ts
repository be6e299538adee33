// tapmesh volume prune: after confirmation, removes volumes that no task or service needs.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample, collect } from '../words.ts'

type Options = { all?: boolean; force?: boolean; filter?: string[] }

export function define(command: Command): void {
  command
    .option('-a, --all', 'remove all unused volumes, not just anonymous ones')
    .option('-f, --force', 'do not prompt for confirmation')
    .option('--filter <key=value>', 'remove only matching volumes (repeatable): label=KEY[=VALUE], '
      + 'label!=KEY[=VALUE]', collect)
    .action(async ({ all = false, force, filter = [] }: Options) => {
      const body = { all, ...labelsIn(filter) }
      const which = all ? 'volumes' : 'anonymous volumes'
      if (force !== true) await confirm(`WARNING! This will remove all ${which} on this node that no task or service needs.`)
      const names = await clientOf(command).pruneVolumes(body)
      if (names.length > 0) print(`Deleted Volumes:\n${names.join('\n')}`)
    })
  addExample(command, 'tapmesh volume prune', 'tapmesh volume prune -af --filter label!=keep')
}

function labelsIn(words: readonly string[]): { labels: string[]; labelsNot: string[] } {
  const found = { labels: [] as string[], labelsNot: [] as string[] }
  for (const word of words) {
    const [, not, value] = /^label(!)?=(.+)$/.exec(word) ?? []
    if (value === undefined) throw new UsageError(`--filter "${word}": expected label=KEY or label!=KEY`)
    found[not === undefined ? 'labels' : 'labelsNot'].push(value)
  }
  return found
}
