// tapmesh fault add: injects a fault between this node and others, and prints its ID.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { DURATION_MS_MAX } from '../../limits.ts'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { duration, wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { delayOf, percentOf, rateOf } from './words.ts'

type Options = {
  to?: string[]
  network?: string
  partition?: boolean
  mesh?: boolean
  loss?: number
  delay?: string[]
  duplicate?: number
  reorder?: number
  rate?: number
  seed?: number
  for?: number
}

export function define(command: Command): void {
  command
    .description('Inject a fault into the traffic that this node sends, and print its ID. The options follow '
      + 'tc-netem(8). To affect both directions, add the fault on both nodes. Faults on the same path accumulate, and '
      + 'last until removed or until the daemon stops.')
    .option('--to <node,...>', 'affect only traffic to these nodes or VTEP addresses (default: all)',
      namesOf)
    .option('--loss <percent>', 'drop this percentage of packets, such as 5%', percentOf('--loss'))
    .option('--delay <time...>', 'delay packets, with optional jitter: 20ms, 20ms±5ms or 20ms 5ms (units: us, ms, s)')
    .option('--duplicate <percent>', 'duplicate this percentage of packets', percentOf('--duplicate'))
    .option('--reorder <percent>', 'send this percentage of packets without the --delay; if there is no delay, hold '
      + 'them for 1ms', percentOf('--reorder'))
    .option('--rate <rate>', 'limit bandwidth, including headers, such as 10mbit (units: bit, kbit, mbit, gbit); '
      + 'queues up to 200ms of traffic and drops the rest', rateOf)
    .option('--partition', 'block tunnel and gossip traffic in both directions; other host traffic is not affected')
    .option('--network <network>', 'affect only this network')
    .option('--mesh', 'also affect gossip traffic')
    .option('--for <duration>', 'remove the fault after this duration, such as 30s', lastingOf)
    .option('--seed <n>', "reuse another fault's random seed, as shown by `tapmesh fault ls`",
      wholeNumber('--seed', 0, 2 ** 31 - 1))
    .action(async (options: Options) => {
      const { delay, duplicate, for: forMs, loss, mesh, network, partition, rate, reorder, seed, to } = options
      const fault = await clientOf(command).addFault({
        to, network, partition, mesh, seed, forMs, lossPercent: loss, duplicatePercent: duplicate,
        reorderPercent: reorder, rateBits: rate, ...delay === undefined ? {} : delayOf(delay),
      })
      print(fault.id)
    })
  addExample(command, 'tapmesh fault add --to node2 --loss 5% --delay 20ms±5ms',
    'tapmesh fault add --rate 10mbit --for 1m', 'tapmesh fault add --partition --to node2,node3')
}

/** Parses "node2,node3". The option may be repeated. */
function namesOf(text: string, before?: string[]): string[] {
  const names = text.split(',')
  if (names.includes('')) throw new UsageError(`--to "${text}" contains an empty name; expected NODE or NODE,NODE`)
  return [...before ?? [], ...names]
}

function lastingOf(text: string): number {
  const ms = duration('--for', DURATION_MS_MAX)(text)
  if (ms > 0) return ms
  throw new UsageError(`--for "${text}" must be greater than zero; omit it to keep the fault until it is removed`)
}
