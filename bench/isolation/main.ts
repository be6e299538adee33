// Entry of bench/queueing: deploys the subjects, measures each row in alternating turns, and prints a table.
import { availableParallelism } from 'node:os'
import { UsageError } from '../../src/base/errors.ts'
import { ratioOf, threeDigits } from '../applications/report.ts'
import { compile } from '../common/compile.ts'
import { foreignCores, takeSnapshot } from '../common/cpu.ts'
import { BenchError, type Hosts, openHosts } from '../common/hosts.ts'
import { takeLock } from '../common/lock.ts'
import { checkMachine, loadNow, machineNow, versionsOf } from '../common/machine.ts'
import { conditionLines, tableOf } from '../common/markdown.ts'
import { FOREIGN_CORES_MAX } from '../common/quiet.ts'
import { closeOnSignals, integerOf, runCommand, select } from '../common/runner.ts'
import { median } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { ROOT, treeOf } from '../tunnel/tapmesh.ts'
import { setLink, UNLIMITED } from './links.ts'
import { drawMixes, missesBounds, mixLines } from './mixes.ts'
import { type Row, ROWS } from './rows.ts'
import { deploy, kernel, type Subject, tapmesh, type Tasks } from './subjects.ts'
import { beside, type Readings } from './traffic.ts'

type Side = Readonly<{ subject: Subject; tasks: Tasks }>
type Result = Readonly<{ row: Row; turns: ReadonlyMap<Subject, Readings[]>; isDisturbed: boolean }>

const TURNS_MAX = 100
const MIXES_MAX = 1000
/** V8 compiles the packet path meanwhile. */
const WARM_UP = { count: 4, leadSeconds: 0, seconds: 4 }

const opened: Hosts[] = []
const closeHosts = async (): Promise<void> => void await Promise.all(opened.splice(0).map(hosts => hosts.close()))
const takesPart = (subject: Subject, row: Row): boolean => subject !== kernel || row.hasKernel === true

/** @param rows all have the same round trip, which is fixed when the hosts are created */
async function measureRows(subjects: readonly Subject[], rows: readonly Row[]): Promise<Result[]> {
  const { replyDelayMs, roundTripMs } = rows[0]!
  const present = subjects.filter(subject => rows.some(row => takesPart(subject, row)))
  for (const _ of present)
    opened.push(await openHosts(roundTripMs === undefined ? 'A' : 'C', roundTripMs ?? replyDelayMs))
  const deployments = await Promise.all(present.map(async (subject, n) => {
    const tasks = await deploy(subject, opened[n]!.pair, new Set(rows.map(row => row.isEncrypted === true)))
    for (const { bulk } of subject === kernel ? [] : tasks.values()) await beside(bulk, WARM_UP)
    return { subject, tasks }
  }))
  const results: Result[] = []
  for (const row of rows) {
    const sides = deployments.filter(({ subject }) => takesPart(subject, row))
      .map(({ subject, tasks }) => ({ subject, tasks: tasks.get(row.isEncrypted === true)! }))
    results.push(await measureRow(sides, row))
  }
  return results
}

async function measureRow(sides: readonly Side[], row: Row): Promise<Result> {
  const measure = async ({ subject, tasks }: Side): Promise<Readings> => {
    const readings = await row.measure(tasks).catch((error: Error) => {
      process.stderr.write(`FAILED: ${error.message}\n`)
      return { failed: 1 }
    })
    const values = Object.entries(readings).map(([label, value]) => `${label} ${threeDigits(value)}`)
    process.stderr.write(`${row.key} ${subject.name}: ${values.join('; ')}\n`)
    return readings
  }
  const limited = row.link === undefined ? [] : sides.map(({ tasks }) => tasks.bulk[0].host)
  for (const host of limited) await setLink(host, row.link!)
  const start = takeSnapshot()
  const turns = row.turns === undefined ? await Promise.all(sides.map(async side => [await measure(side)]))
    : await takeTurns(sides, row.turns, measure)
  const isDisturbed = foreignCores(start, takeSnapshot()) > FOREIGN_CORES_MAX
  for (const host of limited) await setLink(host, UNLIMITED)
  return { row, isDisturbed, turns: new Map(sides.map(({ subject }, n) => [subject, turns[n]!])) }
}

/** One line for each reading: every subject's median, and the ratios of the first subject to the others. */
function linesOf({ row, turns }: Result, subjects: readonly Subject[]): string[][] {
  const labels = new Set([...turns.values()].flat().flatMap(readings => Object.keys(readings)))
  return [...labels].map((label, n) => {
    const values = subjects.map(subject => turns.get(subject)?.flatMap(readings => readings[label] ?? []) ?? [])
    const [first = [], ...references] = values
    const isComparable = (other: number[]): boolean =>
      other.length === first.length && median(other) > 0 && !label.endsWith('%')
    return [n === 0 ? row.title : '', label, ...values.map(one => one.length === 0 ? '' : threeDigits(median(one))),
      ...references.map(other => isComparable(other) ? ratioOf(first, other) : '')]
  })
}

await runCommand({
  name: 'bench/queueing',
  summary: 'measure how bulk traffic delays other traffic, and its own throughput.',
  options: {
    rows: { short: 'r', value: 'LIST', help: 'only these rows' },
    turns: { short: 't', value: 'N',
      help: 'turns of each subject (default 2 to 8, by row); rows whose subjects run at once have one' },
    mixes: { value: 'N', help: 'instead of the rows, compare N random mixes with kernel VXLAN' },
    seed: { value: 'N', help: 'of the mixes (default 1)' },
    tree: { value: 'TREE', help: 'measure this working tree or unpacked package as "tapmesh"' },
    before: { value: 'TREE', help: 'also measure another one' },
  },
  notes: `Rows:\n${ROWS.map(({ key, title }) => `  ${key.padEnd(23)}${title}`).join('\n')}\n\n`
    + 'Example: bench/queueing -r eight,fifo100 --before ../main',
}, async values => {
  if (values.mixes === undefined && values.seed !== undefined) throw new UsageError('--seed requires --mixes')
  if (values.mixes !== undefined && (values.before ?? values.turns) !== undefined) {
    throw new UsageError('--mixes cannot be combined with --before or --turns; use --tree to measure another version')
  }
  const mixes = values.mixes === undefined ? null
    : drawMixes(integerOf('--mixes', values.mixes, 1, MIXES_MAX), integerOf('--seed', values.seed, 1, 2 ** 31))
  const rows = select<Row>('row', values.rows, mixes ?? ROWS, ({ key }) => key)
    .map(row =>
      row.turns === undefined ? row : { ...row, turns: integerOf('--turns', values.turns, row.turns, TURNS_MAX) }
    )
  const subjects = [tapmesh('tapmesh', treeOf('--tree', values.tree ?? ROOT)), kernel]
  if (values.before !== undefined) subjects.push(tapmesh('before', treeOf('--before', values.before)))
  if (availableParallelism() < 2) throw new BenchError('each host needs its own CPU; use a machine with at least two')
  checkMachine([{ needs: { curl: 'curl', python3: 'python3', sysctl: 'procps' } }])
  await compile('tunnel/load')
  const [versions, loadBefore] = [await versionsOf(subjects), loadNow()]
  const unlock = await takeLock()
  closeOnSignals(closeHosts)
  const results: Result[] = []
  try {
    for (const group of Map.groupBy(rows, row => `${row.roundTripMs} ${row.replyDelayMs}`).values()) {
      results.push(...await measureRows(subjects, group).finally(closeHosts))
    }
  } finally {
    await unlock()
  }
  const names = subjects.map(({ name }) => name)
  const disturbed = results.filter(({ isDisturbed }) => isDisturbed).length
  const conditions = conditionLines({ machine: await machineNow(loadBefore), versions, disturbed })
  const print = (lines: readonly string[]): void =>
    void process.stdout.write([...lines, '', ...conditions, ''].join('\n'))
  if (mixes !== null) {
    const outcomes = mixes.flatMap(mix =>
      results.filter(({ row }) => row.key === mix.key)
        .map(({ turns }) => ({ mix, tapmesh: turns.get(subjects[0]!)![0]!, kernel: turns.get(kernel)![0]! }))
    )
    print(mixLines(outcomes))
    return outcomes.some(missesBounds) ? 1 : 0
  }
  const lines = results.flatMap(result => linesOf(result, subjects))
  print(tableOf([['', '', ...names, ...names.slice(1).map(name => `tapmesh ÷ ${name}`)], ...lines]))
  return lines.some(([, label]) => label === 'failed') ? 1 : 0
})
