// tapmesh logs: what a task has written to stdout and stderr.
import type { Command } from 'commander'
import { TAIL_LINES_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { addTimeOptions, type TimeOptions, writeOutput } from './log-options.ts'
import { rethrowForService } from './service-hint.ts'

type Options = TimeOptions & { follow?: boolean; tail?: number }

export function define(command: Command): void {
  command
    .argument('<name>', 'task name or ID')
    .option('-f, --follow', 'follow log output until the task exits')
    .option('-n, --tail <n>', 'number of lines to show from the end of the log (default: all)',
      wholeNumber('--tail', 0, TAIL_LINES_MAX))
    .action(async (name: string, options: Options) => {
      try {
        for await (const { from, octets } of clientOf(command).taskOutput(name, options)) await writeOutput(from, octets)
      } catch (error) {
        rethrowForService('logs', error)
      }
    })
  addTimeOptions(command)
  addExample(command, 'tapmesh logs -f --tail 20 web', 'tapmesh logs -t --since 10m web')
}
