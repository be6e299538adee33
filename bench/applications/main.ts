// Entry of bench/apps: reads the options, measures, and prints and stores the report.
import { existsSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { UsageError } from '../../src/base/errors.ts'
import { closeOnSignals, enter, pick, roundsOf } from '../common/runner.ts'
import { checkMachine, loadNow, machineNow, versionsOf } from '../common/machine.ts'
import { FOREIGN_CORES_MAX } from '../common/quiet.ts'
import { BENCH, writePages } from '../pages/pages.ts'
import { wireguardGo } from '../tunnel/peers/wireguard.ts'
import { commandOf, ROOT } from '../tunnel/tapmesh.ts'
import { kernelPlatform } from './kernel.ts'
import { type AppsReport, appsTextOf } from './report.ts'
import { ROWS } from './rows.ts'
import { type Plan, Session } from './session.ts'
import { tapmeshPlatform } from './tapmesh.ts'

const SAMPLE_SECONDS_MAX = 120

const HELP = `bench/apps: run nginx, Redis and PostgreSQL over tapmesh and over Docker's kind of kernel path.

Usage: bench/apps [options]

  -r, --rows LIST        only these rows
  -p, --subjects LIST    any of tapmesh, kernel (default both)
  -n, --rounds N         number of rounds (default 5)
  -s, --seconds N        duration of each sample (default 2)
      --tree TREE        measure this working tree or unpacked package as "tapmesh"
      --before TREE      also measure another one
      --smoke            check that every row works: one short round without a warm-up
      --json             print every sample as JSON instead of tables
      --write            update bench/results/apps-latest.json and the generated pages
  -h, --help

Rows:
${ROWS.map(({ key, title }) => `  ${key.padEnd(23)}${title}`).join('\n')}

Example: bench/apps -r http4,port-large -p tapmesh --before ../main
`

type Options = Plan & Readonly<{ tree: string; json: boolean; write: boolean }>

function readOptions(args: string[]): Options | null {
  const { values } = parseArgs({
    args,
    options: {
      rows: { type: 'string', short: 'r' },
      subjects: { type: 'string', short: 'p' },
      rounds: { type: 'string', short: 'n' },
      seconds: { type: 'string', short: 's' },
      tree: { type: 'string', default: ROOT },
      before: { type: 'string' },
      smoke: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
      write: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h' },
    },
  })
  if (values.help) return null
  const { json, smoke, tree, write } = values
  const rounds = roundsOf(values.rounds, smoke ? 1 : 5)
  const sampleSeconds = Number(values.seconds ?? (smoke ? 1 : 2))
  if (!Number.isInteger(sampleSeconds) || sampleSeconds < 1 || sampleSeconds > SAMPLE_SECONDS_MAX) {
    throw new UsageError(`--seconds ${values.seconds}: must be an integer from 1 to ${SAMPLE_SECONDS_MAX}`)
  }
  if (write && (smoke || rounds === 1 || values.rows !== undefined || values.subjects !== undefined)) {
    throw new UsageError(
      '--write needs a complete run of several rounds; omit --smoke, --rows, --subjects and --rounds 1',
    )
  }
  const known = [tapmeshPlatform('tapmesh', treeOf('--tree', tree)), kernelPlatform]
  const platforms = select('subject', values.subjects, known, ({ name }) => name)
  if (values.before !== undefined) platforms.push(tapmeshPlatform('before', treeOf('--before', values.before)))
  return { rows: select('row', values.rows, ROWS, ({ key }) => key), platforms, rounds, sampleSeconds, smoke, tree,
    json, write }
}

function select<T>(what: string, list: string | undefined, known: readonly T[], nameOf: (one: T) => string): T[] {
  return [...new Set(list?.split(',').map(name => pick(what, name, known, nameOf)) ?? known)]
}

function treeOf(option: string, path: string): string {
  if (existsSync(commandOf(path))) return resolve(path)
  throw new UsageError(`${option} ${path}: bin/tapmesh not found; specify a working tree or an unpacked package`)
}

async function measure(plan: Options): Promise<AppsReport> {
  const { platforms, rounds, rows, sampleSeconds } = plan
  const usesWireguard = platforms.includes(kernelPlatform) && rows.some(row => row.service.access === 'encrypted')
  const software = [...platforms, ...new Set(rows.map(row => row.service.server)),
    ...usesWireguard ? [wireguardGo] : []]
  checkMachine(software)
  const loadBefore = loadNow()
  const { iperf3: _, ...versions } = await versionsOf(software)
  const when = new Date().toISOString()
  const session = new Session(plan, line => void process.stderr.write(`${line}\n`))
  closeOnSignals(() => session.close())
  await session.measure().finally(() => session.close())
  const { failures, memory, samples } = session
  return {
    when,
    form: existsSync(join(plan.tree, 'src/api/cli/main.ts')) ? 'run from source' : 'packaged',
    rounds,
    sampleSeconds,
    seconds: Math.round(process.uptime()),
    subjects: platforms.map(({ name }) => name),
    machine: await machineNow(loadBefore),
    versions,
    disturbed: samples.filter(sample => sample.foreignCores > FOREIGN_CORES_MAX).length,
    samples,
    memory,
    failures,
  }
}

function rounded(_: string, value: unknown): unknown {
  return typeof value === 'number' ? Number(value.toFixed(3)) : value
}

async function main(): Promise<number> {
  const options = readOptions(process.argv.slice(2))
  if (options === null) {
    process.stdout.write(HELP)
    return 0
  }
  const report = await measure(options)
  const json = `${JSON.stringify(report, rounded, 1)}\n`
  process.stdout.write(options.json ? json : appsTextOf(report))
  if (!options.smoke) writeFileSync(join(BENCH, 'results', `${report.when.replaceAll(/[:.]/g, '-')}-apps.json`), json)
  if (options.write) {
    writeFileSync(join(BENCH, 'results', 'apps-latest.json'), json)
    writePages()
  }
  return report.failures.length === 0 ? 0 : 1
}

await enter('bench/apps', main)
