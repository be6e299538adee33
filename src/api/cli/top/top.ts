// tapmesh top: current traffic by link, service or task. It updates in place on a terminal, and prints a plain table
// otherwise.
import { setTimeout as delay } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { printableLine } from '../../../base/text.ts'
import type { Client, TrafficView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { complain, ExitError } from '../failure.ts'
import { print } from '../output.ts'
import { duration, wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { Screen } from './screen.ts'
import { dropsText, type Order, ORDERS, type Shown, type Subject, SUBJECTS, tableOf } from './table.ts'

const DELAY_MS = 1000
const DELAY_MS_MAX = 3_600_000
const TABLES_MAX = 1_000_000
/** Short, so that the first rates appear soon. */
const FIRST_DELAY_MS = 300
/** How many notes about missing nodes a terminal shows. */
const NOTES_MAX = 2
const KEYS = 'q quit   l links  s services  t tasks   r rate  i in  o out  n name'

type Options = { node: string; delay?: number; iterations?: number; sort: Order }

export function define(command: Command): void {
  command
    .description('Show live traffic rates by link, service or task. A manager shows all nodes, a worker only itself. '
      + 'Prints plain tables with -n or when the output is not a terminal.')
    .argument('[subject]', `${SUBJECTS.join(', ')} (default: links)`)
    .option('--node <node>', '"all", "self", or a node name or ID; other nodes require a manager', 'all')
    .option('-d, --delay <duration>', 'refresh interval (default: 1s)', duration('--delay', DELAY_MS_MAX))
    .option('-n, --iterations <n>', 'print this many plain tables and exit', wholeNumber('--iterations', 1, TABLES_MAX))
    .addOption(new Option('--sort <order>', 'sort order').choices(ORDERS).default('rate'))
    .action(async (word: string | undefined, options: Options) => {
      const subject = subjectOf(word, command)
      const delayMs = Math.max(options.delay ?? DELAY_MS, 100)
      const client = clientOf(command)
      const isLive = process.stdout.isTTY && process.env['TERM'] !== 'dumb' && options.iterations === undefined
      if (isLive) await live(client, options.node, { subject, order: options.sort }, delayMs)
      else await plain(client, options, { subject, order: options.sort }, delayMs)
    })
  addExample(command, 'tapmesh top', 'tapmesh top services', 'tapmesh top tasks -n 1 --node self | head')
}

function subjectOf(word: string | undefined, command: Command): Subject {
  const subject = SUBJECTS.find(one => one === (word ?? 'links'))
  return subject ?? command.error(`error: unknown subject '${word}'; must be one of: ${SUBJECTS.join(', ')}`)
}

async function plain(client: Client, { iterations = 1, node }: Options, shown: Shown, delayMs: number): Promise<void> {
  const told = new Set<string>()
  let before = await client.traffic(node)
  for (let n = 0; n < iterations; n++) {
    await delay(delayMs)
    const after = await client.traffic(node)
    if (n > 0) process.stdout.write('\n')
    print(tableOf(before, after, shown, { columns: Infinity, lines: Infinity }).join('\n'))
    for (const note of after.notes) {
      if (!told.has(note)) complain(note)
      told.add(note)
    }
    before = after
  }
}

async function live(client: Client, node: string, first: Shown, delayMs: number): Promise<void> {
  let shown = first
  let before: TrafficView = await client.traffic(node) // so that an error is printed on the normal screen
  let after: TrafficView | null = null
  const draw = (): void => {
    if (after !== null) screen.show(linesOf(before, after, shown, screen))
  }
  const screen = await Screen.take(keys => {
    for (const key of keys) shown = changed(shown, key)
    draw()
  })
  try {
    for (;;) {
      await delay(after === null ? Math.min(delayMs, FIRST_DELAY_MS) : delayMs, undefined, { signal: screen.left })
      const next = await client.traffic(node, screen.left)
      before = after ?? before
      after = next
      draw()
    }
  } catch (error) {
    if (!screen.left.aborted) throw error
    screen.giveBack()
    throw new ExitError(screen.left.reason as number)
  } finally {
    screen.giveBack()
  }
}

function changed(shown: Shown, key: string): Shown {
  const subject = SUBJECTS.find(([letter]) => letter === key)
  const order = ORDERS.find(([letter]) => letter === key)
  return { subject: subject ?? shown.subject, order: order ?? shown.order }
}

function linesOf(before: TrafficView, after: TrafficView, shown: Shown, { size }: Screen): string[] {
  const notes = after.notes.slice(0, NOTES_MAX)
  const more = after.notes.length - notes.length
  if (more > 0) notes.push(`… and ${more} more`)
  const nodes = after.nodes.length === 1 ? after.nodes[0]!.node : `${after.nodes.length} nodes`
  const above = [`tapmesh top: ${shown.subject} of ${nodes}, by ${shown.order}`, dropsText(before, after), ...notes, '']
    .filter((line, n, all) => line !== '' || n === all.length - 1).map(printableLine)
  const lines = size.rows - above.length - 1
  const table = tableOf(before, after, shown, { columns: size.columns, lines })
  return [...above, ...table, ...Array<string>(Math.max(0, lines - table.length)).fill(''), KEYS]
}
