// The --filter option of the commands that prune by age and label.
import type { Command } from 'commander'
import { UsageError } from '../../base/errors.ts'
import type { PruneSpec } from '../../daemon/network/networks/views.ts'
import { momentMs } from '../values/words.ts'
import { collect } from './words.ts'

export function addPruneFilter(command: Command, objects: string): void {
  command.option('--filter <key=value>',
    `remove only matching ${objects} (repeatable): until=TIMESTAMP or until=DURATION `
      + '(created before then), label=KEY[=VALUE], label!=KEY[=VALUE]', collect)
}

export function pruneOf(words: readonly string[], nowMs: number): PruneSpec {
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
