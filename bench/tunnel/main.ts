// Entry of bench/run: words of the command line -> session -> report.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { UsageError } from '../../src/base/errors.ts'
import { compile } from '../common/compile.ts'
import { closeOnSignals, roundsOf, runCommand, select, type Values } from '../common/runner.ts'
import type { Setting } from '../common/hosts.ts'
import { limit } from './limit.ts'
import { checkMachine, loadNow, machineNow, versionsOf } from '../common/machine.ts'
import type { Mode, Plan } from './plan.ts'
import { PLANS, PROBES } from './plan.ts'
import { nebula } from './peers/nebula.ts'
import { wireguardGo } from './peers/wireguard.ts'
import type { Report } from './report.ts'
import { insaneValues, reportOf } from './report.ts'
import { Session } from './session.ts'
import type { Subject } from './subjects.ts'
import { kvxlan, kvxlanBridge, veth } from './subjects.ts'
import { encryptedSubject, plainSubject } from './tapmesh.ts'
import { targetsOf, textOf } from './text.ts'
import { writePages } from '../pages/pages.ts'

const REFERENCES: readonly Subject[] = [veth, kvxlan, kvxlanBridge]
const ENCRYPTING_PEERS: readonly Subject[] = [nebula, wireguardGo]
const SETTINGS: readonly Setting[] = ['A', 'B', 'C']
const RESULTS = join(import.meta.dirname, '..', 'results')

const COMMAND = {
  name: 'bench/run',
  summary: 'compare tapmesh with kernel VXLAN and other tunnels.',
  options: {
    quick: { short: 'q', help: 'repeat only the main metrics (about five minutes)' },
    smoke: { help: 'check that the reference subjects give plausible values (seconds)' },
    settings: { short: 's', value: 'LIST',
      help: 'A: veth with offloads; B: veth without; C: a link that carries single frames\n'
        + '(default A, or A,B,C with --quick or --write)' },
    rounds: { short: 'n', value: 'N', help: 'number of rounds (default 5)' },
    subjects: { short: 'p', value: 'LIST', help: `any of ${knownSubjects().map(({ name }) => name).join(', ')}` },
    metrics: { short: 'm', value: 'LIST',
      help: `measure "all" or only these in every round: ${Object.keys(PROBES).join(', ')}` },
    peers: { help: 'also measure Nebula and wireguard-go, which must be installed' },
    tree: { value: 'TREE', help: 'measure the daemon of this working tree or unpacked package' },
    before: { value: 'TREE', help: 'also measure the daemon of another working tree' },
    json: { help: 'print JSON instead of tables' },
    write: { help: 'replace bench/results/latest.json, bench/RESULTS.md and its chart with this run' },
  },
  notes: `Subjects: "veth" is the underlay alone, "kvxlan" the kernel VXLAN device, "kvxlan-br" the same behind
a bridge and a veth pair as in Docker, "tapmesh-wN" tapmesh with N packet workers, "sealed" tapmesh on
an encrypted network, and "limit" a C program that only copies packets.

bench/run --check [FEATURE…] checks how much a feature slows TCP traffic.

Example: bench/run --quick --json | jq .ratios`,
} as const

type Options = Readonly<{
  plan: Plan
  settings: readonly Setting[]
  subjects: readonly Subject[]
}>

function knownSubjects(tree?: string): Subject[] {
  return [...REFERENCES, limit, plainSubject('tapmesh', tree), encryptedSubject('sealed', tree),
    ...[2, 4].map(workers => plainSubject(`tapmesh-w${workers}`, tree, workers)), ...ENCRYPTING_PEERS]
}

function readOptions(values: Values<typeof COMMAND.options>): Options {
  if (values.smoke && values.metrics !== undefined) throw new UsageError('--smoke checks all metrics; omit --metrics')
  const mode: Mode = values.smoke ? 'smoke' : values.quick ? 'quick' : 'full'
  const plan = PLANS[mode]
  const rounds = roundsOf(values.rounds, plan.rounds)
  const usualSettings = mode === 'quick' || values.write ? 'A,B,C' : 'A'
  const settings = select('setting', values.settings ?? usualSettings, SETTINGS, String)
  const known = knownSubjects(values.tree === undefined ? undefined : resolve(values.tree))
  const usual = [...REFERENCES.map(({ name }) => name), ...mode === 'smoke' ? [] : ['limit', 'tapmesh', 'sealed']]
  const named = select('subject', values.subjects ?? usual.join(), known, ({ name }) => name)
  const before = values.before === undefined ? [] : [plainSubject('before', resolve(values.before)),
    ...named.some(({ name }) => name === 'sealed') ? [encryptedSubject('sealed-before', resolve(values.before))] : []]
  const metrics = values.metrics === 'all' ? undefined : values.metrics
  const only = select('metric', metrics, Object.keys(PROBES), String).map(name => PROBES[name]!)
  const subjects = [...new Set([...named, ...before, ...values.peers ? ENCRYPTING_PEERS : []])]
  const roundsMin = values.rounds === undefined ? plan.roundsMin : rounds
  return { plan: { ...plan, rounds, roundsMin, ...values.metrics !== undefined && { only } }, settings, subjects }
}

async function measure(options: Options): Promise<Report> {
  const { plan, settings, subjects } = options
  checkMachine(subjects)
  await compile('tunnel/load')
  const loadBefore = loadNow()
  const versions = await versionsOf(subjects)
  const session = new Session(plan, line => void process.stderr.write(`${line}\n`))
  closeOnSignals(() => session.close())
  const when = new Date().toISOString()
  const outcome = await session.measure(settings, subjects)
  const names = (all: readonly Subject[]) => all.map(subject => subject.name)
  const run = {
    when, mode: plan.mode, settings, subjects: names(subjects), versions,
    encryptingPeers: names(ENCRYPTING_PEERS), machine: await machineNow(loadBefore),
  }
  return reportOf(run, outcome)
}

function store(report: Report, write: boolean): void {
  mkdirSync(RESULTS, { recursive: true })
  const json = `${JSON.stringify(report, null, 1)}\n`
  writeFileSync(join(RESULTS, `${report.when.replaceAll(/[:.]/g, '-')}-${report.mode}.json`), json)
  if (!write) return
  writeFileSync(join(RESULTS, 'latest.json'), json)
  writePages()
}

await runCommand(COMMAND, async values => {
  const options = readOptions(values)
  const report = await measure(options)
  store(report, values.write)
  process.stdout.write(values.json ? `${JSON.stringify(report, null, 1)}\n` : textOf(report) + targetsOf(report))
  if (options.plan.mode !== 'smoke') return report.failures.length === 0 ? 0 : 1
  const failures = report.failures.map(failure => failure.message)
  const faults = failures.length > 0 ? failures : insaneValues(report)
  for (const fault of faults) process.stderr.write(`smoke: ${fault}\n`)
  process.stderr.write(faults.length === 0 ? 'smoke: all values are plausible\n' : 'smoke: failed\n')
  return faults.length === 0 ? 0 : 1
})
