// tapmesh network prune: removes networks that nobody uses, after a question.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { confirm } from '../confirm.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample, collect, momentMs } from '../words.ts'

const WARNING = 'WARNING! This will remove all networks not used by at least one task or service.'

type Options = { force?: boolean; filter?: string[] }

export function define(command: Command): void {
  command
    .option('-f, --force', 'do not prompt for confirmation')
    .option('--filter <key=value>', 'remove only matching networks (repeatable): until=TIMESTAMP or until=DURATION '
      + '(created before then), label=KEY[=VALUE], label!=KEY[=VALUE]', collect)
    .action(async ({ force, filter }: Options) => {
      const body = pruneOf(filter ?? [], Date.now())
      if (force !== true) await confirm(WARNING)
      const names = await clientOf(command).pruneNetworks(body)
      if (names.length > 0) print(`Deleted Networks:\n${names.join('\n')}`)
    })
  addExample(command, 'tapmesh network prune', 'tapmesh network prune -f --filter until=24h')
}

function pruneOf(words: readonly string[], nowMs: number) {
  const labels: string[] = []
  const labelsNot: string[] = []
  let untilMs: number | undefined
  for (const word of words) {
    const [, key, value = ''] = /^([a-z]+!?)=(.+)$/.exec(word) ?? []
    if (key === 'label') labels.push(value)
    else if (key === 'label!') labelsNot.push(value)
    else if (key === 'until') untilMs = Math.min(untilMs ?? Infinity, momentMs(value, nowMs))
    else throw new UsageError(`--filter "${word}": expected until=TIME, label=KEY or label!=KEY`)
  }
  return { untilMs, labels, labelsNot }
}
