// Entry of bench/apps: reads the options, measures, and prints and stores the report.
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../../src/base/errors.ts'
import { compile } from '../common/compile.ts'
import { takeLock } from '../common/lock.ts'
import { checkMachine, loadNow, machineNow, versionsOf } from '../common/machine.ts'
import { FOREIGN_CORES_MAX } from '../common/quiet.ts'
import { closeOnSignals, integerOf, roundsOf, runCommand, select, type Values } from '../common/runner.ts'
import { APPS_PARTIAL, BENCH, writePages } from '../pages/pages.ts'
import { ROOT, treeOf } from '../tunnel/tapmesh.ts'
import { LAYOUTS } from './conditions.ts'
import { kernelPlatform } from './kernel.ts'
import { PEER_PLATFORMS } from './peers.ts'
import { appsTextOf } from './report.ts'
import type { AppsReport } from './results.ts'
import { ROWS } from './rows.ts'
import { type Plan, Session } from './session.ts'
import { swarmPlatform } from './swarm.ts'
import { tapmeshPlatform } from './tapmesh.ts'

const TURNS_MAX = 1000
const TURN_SECONDS_MAX = 10

const OPTIONS = {
  rows: { short: 'r', value: 'LIST', help: 'only these rows' },
  subjects: { short: 'p', value: 'LIST',
    help: 'any of tapmesh, swarm, kernel, nebula, nebula-gso, wireguard-go (default all)' },
  layouts: { short: 'l', value: 'LIST',
    help: 'separate: one core for each host; shared: all cores for both (default both)' },
  rounds: { short: 'n', value: 'N', help: 'number of deployments on new hosts (default 2)' },
  turns: { short: 't', value: 'N', help: 'turns of each subject in a row and round (default 20)' },
  seconds: { short: 's', value: 'N', help: 'duration of a turn (default 0.08)' },
  tree: { value: 'TREE', help: 'measure this working tree or unpacked package as "tapmesh"' },
  before: { value: 'TREE', help: 'also measure another one' },
  smoke: { help: 'check that every row works: one turn without a warm-up' },
  json: { help: 'print every turn as JSON instead of tables' },
  write: {
    help:
      'store the run in bench/results, and update the generated pages;\na partial run is stored beside the last complete one',
  },
} as const

function planOf(values: Values<typeof OPTIONS>): Plan {
  const { before, smoke, tree = ROOT } = values
  const turnMs = Math.round(Number(values.seconds ?? 0.08) * 1000)
  if (!(turnMs >= 20 && turnMs <= TURN_SECONDS_MAX * 1000)) {
    throw new UsageError(`--seconds ${values.seconds}: must be from 0.02 to ${TURN_SECONDS_MAX}`)
  }
  if (values.write && smoke) throw new UsageError('--write cannot store a smoke run; omit --smoke')
  const layouts = select('layout', values.layouts, LAYOUTS, String)
  if (layouts.includes('separate') && availableParallelism() < 2) {
    throw new UsageError('the layout "separate" needs two CPUs; specify --layouts shared')
  }
  const known = [tapmeshPlatform('tapmesh', treeOf('--tree', tree)), swarmPlatform, kernelPlatform, ...PEER_PLATFORMS]
  const named = select('subject', values.subjects, known, ({ name }) => name)
  if (before !== undefined) named.push(tapmeshPlatform('before', treeOf('--before', before)))
  const rows = select('row', values.rows, ROWS, ({ key }) => key)
    .filter(({ service }) => named.some(({ accesses }) => accesses.includes(service.access)))
  if (rows.length === 0) throw new UsageError('none of the subjects has any of the rows; see bench/apps --help')
  return { rows, layouts, turnMs, smoke, rounds: roundsOf(values.rounds, smoke ? 1 : 2),
    turns: integerOf('--turns', values.turns, smoke ? 1 : 20, TURNS_MAX),
    platforms: named.filter(({ accesses }) => rows.some(({ service }) => accesses.includes(service.access))) }
}

async function measure(plan: Plan, tree: string): Promise<AppsReport> {
  const { platforms, rounds, rows, turnMs, turns } = plan
  const software = [...platforms, ...new Set(rows.map(row => row.service.server))]
  checkMachine(software)
  await compile('applications/client')
  const unlock = await takeLock()
  const loadBefore = loadNow()
  const { iperf3: _, ...versions } = await versionsOf(software)
  const when = new Date().toISOString()
  const session = new Session(plan, line => void process.stderr.write(`${line}\n`))
  closeOnSignals(() => session.close())
  await session.measure().finally(() => session.close().then(unlock))
  const results = session.results.summarize()
  return {
    when,
    form: existsSync(join(tree, 'src/api/cli/main.ts')) ? 'run from source' : 'packaged',
    rounds,
    turns,
    turnMs,
    seconds: Math.round(process.uptime()),
    subjects: platforms.map(({ name }) => name),
    machine: await machineNow(loadBefore),
    versions,
    disturbed: results.filter(result => result.foreignCores > FOREIGN_CORES_MAX).length,
    results,
    memory: session.memory,
    failures: session.failures,
  }
}

/** With one line for each list of numbers. */
function jsonOf(report: AppsReport): string {
  const json = JSON.stringify(report, (_, value) => typeof value === 'number' ? Number(value.toFixed(3)) : value, 1)
  return `${json.replaceAll(/\[[\d.,\s]+\]/g, list => list.replaceAll(/\s/g, ''))}\n`
}

await runCommand({
  name: 'bench/apps',
  summary: "run nginx, Redis and PostgreSQL over tapmesh, a model of Swarm's path, and other networks.",
  options: OPTIONS,
  notes: `Rows:\n${ROWS.map(({ key, title }) => `  ${key.padEnd(23)}${title}`).join('\n')}\n\n`
    + 'nebula, nebula-gso and wireguard-go have only the encrypted rows, and swarm and kernel only the others.\n\n'
    + 'Example: bench/apps -r http4,port-large -p tapmesh --before ../main',
}, async values => {
  const report = await measure(planOf(values), values.tree ?? ROOT)
  const json = jsonOf(report)
  process.stdout.write(values.json ? json : appsTextOf(report))
  if (!values.smoke) writeFileSync(join(BENCH, 'results', `${report.when.replaceAll(/[:.]/g, '-')}-apps.json`), json)
  if (report.failures.length > 0) return 1
  if (values.write) {
    const isComplete = (values.rows ?? values.subjects ?? values.layouts) === undefined
    writeFileSync(join(BENCH, 'results', isComplete ? 'apps-latest.json' : APPS_PARTIAL), json)
    if (isComplete) rmSync(join(BENCH, 'results', APPS_PARTIAL), { force: true })
    writePages()
  }
  return 0
})
