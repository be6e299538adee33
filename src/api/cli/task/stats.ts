// tapmesh stats: the CPU, memory, network and disk usage of the tasks on this node.
import { setTimeout as delay } from 'node:timers/promises'
import type { Command } from 'commander'
import { ConflictError } from '../../../base/errors.ts'
import { compareText, octetsText, printableLine } from '../../../base/text.ts'
import type { Client, TaskStatsView } from '../../client.ts'
import { clientOf } from '../connect.ts'
import { ExitError } from '../failure.ts'
import { addListOptions, type Listing, type ListOptions, listText, printList } from '../listing.ts'
import { shortId } from '../../values/text.ts'
import { Screen } from '../top/screen.ts'
import { addExample } from '../words.ts'

const INTERVAL_MS = 1000

/** `cpuPercent` is null for a task that started after the previous reading. */
type Row = TaskStatsView & Readonly<{ cpuPercent: number | null }>
type Options = ListOptions & Readonly<{ stream?: boolean }>
type NextRows = (signal?: AbortSignal) => Promise<Row[]>

const COLUMNS = ['ID', 'Name', 'CPUPerc', 'MemUsage', 'MemPerc', 'NetIO', 'BlockIO', 'PIDs']

export const LISTING: Listing<Row> = {
  columns: {
    ID: { heading: 'ID', of: ({ id }, { isWhole }) => isWhole ? id : shortId(id) },
    Name: { heading: 'NAME', of: ({ name }) => name },
    CPUPerc: { heading: 'CPU %', of: ({ cpuPercent }) => cpuPercent === null ? '--' : `${cpuPercent.toFixed(2)}%` },
    MemUsage: { heading: 'MEM USAGE / LIMIT',
      of: ({ limits, memory }) => sizesText([memory.workingSetBytes, limits.memoryBytes]) },
    MemPerc: { heading: 'MEM %',
      of: ({ limits, memory }) => `${(100 * memory.workingSetBytes / limits.memoryBytes).toFixed(2)}%` },
    NetIO: { heading: 'NET I/O', of: ({ interfaces }) => sumsText(Object.values(interfaces), 'rxBytes', 'txBytes') },
    BlockIO: { heading: 'BLOCK I/O', of: ({ blockDevices }) => sumsText(blockDevices, 'readBytes', 'writtenBytes') },
    PIDs: { heading: 'PIDS', of: ({ pids }) => String(pids) },
  },
  aliases: { Container: 'ID' },
  table: COLUMNS,
  terminal: { columns: COLUMNS, spare: ['ID', 'MemPerc', 'BlockIO'], elastic: 'Name' },
}

export function define(command: Command): void {
  command
    .description('Show the resource usage of the running tasks on this node, every second. A CPU usage of 100% is one '
      + 'CPU. Prints once with --no-stream or --json, or when the output is not a terminal.')
    .argument('[name...]', 'task names or IDs (default: all)')
    .option('--no-stream', 'print once and exit')
  addListOptions(command, LISTING)
  command.action(async (names: string[], options: Options) => {
    const next = await startReading(clientOf(command), names)
    const rows = await next()
    const isLive = options.stream !== false && options.json !== true && process.stdout.isTTY
      && process.env['TERM'] !== 'dumb'
    if (isLive) await showLive(rows, next, options)
    else printList(LISTING, rows, options)
  })
  addExample(command, 'tapmesh stats', "tapmesh stats --no-stream --format '{{.Name}} {{.MemUsage}}' web.1")
}

async function startReading(client: Client, names: readonly string[]): Promise<NextRows> {
  const ids = new Set<string>()
  for (const name of names) {
    const { id, pid } = await client.task(name)
    if (pid === null)
      throw new ConflictError(`task "${name}" has no running process; \`tapmesh ps -a\` shows its state`)
    ids.add(id)
  }
  let samples = await client.stats()
  return async signal => {
    const earlier = new Map(samples.map(sample => [sample.id, sample]))
    await delay(INTERVAL_MS, undefined, { signal })
    samples = await client.stats(signal)
    return samples.filter(({ id }) => ids.size === 0 || ids.has(id)).sort((a, b) => compareText(a.name, b.name))
      .map(sample => ({ ...sample, cpuPercent: cpuPercentOf(earlier.get(sample.id), sample) }))
  }
}

function cpuPercentOf(before: TaskStatsView | undefined, { cpu, monotonicMs }: TaskStatsView): number | null {
  if (before === undefined || before.cpu.totalNs > cpu.totalNs || before.monotonicMs >= monotonicMs) return null
  return 100 * (cpu.totalNs - before.cpu.totalNs) / 1e6 / (monotonicMs - before.monotonicMs)
}

async function showLive(first: Row[], next: NextRows, options: Options): Promise<void> {
  const screen = await Screen.take(() => {})
  try {
    for (let rows = first;; rows = await next(screen.left)) {
      const { columns, rows: height } = screen.size
      const isWhole = options.trunc === false
      const shown = { isWhole, isCell: false, nowMs: Date.now(), room: isWhole ? Infinity : columns }
      const lines = listText(LISTING, rows, options, shown).split('\n').map(printableLine)
      if (lines.length > height) lines[height - 1] = `… and ${lines.length - height + 1} more; --no-stream prints all`
      screen.show(lines)
    }
  } catch (error) {
    throw screen.left.aborted ? new ExitError(screen.left.reason as number) : error
  } finally {
    screen.giveBack()
  }
}

function sumsText<Field extends string>(rows: readonly Record<NoInfer<Field>, number>[], ...fields: Field[]): string {
  return sizesText(fields.map(field => rows.reduce((sum, row) => sum + row[field], 0)))
}

function sizesText(sizesBytes: readonly number[]): string {
  return sizesBytes.map(bytes => octetsText(bytes).replace(' ', '')).join(' / ')
}
