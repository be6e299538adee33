// tapmesh service logs: what the tasks of a service have written, on whichever node.
import type { Command } from 'commander'
import { printableLine } from '../../../base/text.ts'
import type { ServiceLogLine } from '../../client.ts'
import { TAIL_LINES_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { addTimeOptions, type TimeOptions, writeOutput } from '../task/log-options.ts'
import { SHORT_ID_LENGTH } from '../../values/text.ts'
import { wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'

type Options = TimeOptions & { follow?: boolean; tail?: number; raw?: boolean; trunc?: boolean; taskIds?: boolean }
type Line = Exclude<ServiceLogLine, { note: string }>

export function define(command: Command): void {
  command
    .description('Fetch the logs of a service from all nodes, or of one task, in time order. Each line starts with its '
      + 'task and node. Run this on a manager.')
    .argument('<service|task>', 'service name or ID, task name or ID, or SERVICE.SLOT for all tasks of a slot')
    .option('-f, --follow', 'follow log output, including tasks that start later')
    .option('-n, --tail <n>', "number of lines to show from the end of each task's log (default: all)",
      wholeNumber('--tail', 0, TAIL_LINES_MAX))
    .option('--raw', 'omit the task and node prefix')
    .option('--no-trunc', 'do not truncate task IDs')
    .option('--no-task-ids', 'omit task IDs')
    .action(async (name: string, options: Options) => {
      const untimed = new Set<string>()
      for await (const one of clientOf(command).serviceLogs(name, options)) {
        if ('note' in one) {
          complain(one.note)
          continue
        }
        // The daemon reports this for a time range.
        if (options.timestamps === true && (options.since ?? options.until ?? one.time) === undefined) {
          if (!untimed.has(one.task)) complain(`the log of ${one.name} has no timestamps`)
          untimed.add(one.task)
        }
        await writeOutput(one.stream ?? 'stdout', bytesOf(one, options))
      }
    })
  addTimeOptions(command)
  addExample(command, 'tapmesh service logs --tail 20 web', 'tapmesh service logs -f -t --since 10m web')
}

/** With --raw alone, the pieces of a very long line are joined again. */
function bytesOf(one: Line, options: Options): Uint8Array | string {
  const time = options.timestamps === true && one.time !== undefined ? `${one.time} ` : ''
  const prefix = time + prefixOf(one, options)
  const end = one.isPartial === true && prefix === '' ? '' : '\n'
  return one.base64 === undefined ? prefix + one.line + end
    : Buffer.concat([Buffer.from(prefix), Buffer.from(one.base64, 'base64'), Buffer.from(end)])
}

/** "web.1.yf5uqm1kzx6d@node1    | ", as Docker has it. */
function prefixOf({ task, name, node }: Line, { raw, trunc, taskIds }: Options): string {
  if (raw === true) return ''
  const shown = trunc === false ? task : task.slice(0, SHORT_ID_LENGTH)
  return printableLine(`${name}${taskIds === false ? '' : `.${shown}`}@${node}    | `)
}
