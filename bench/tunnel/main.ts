// Entry of bench/run: words of the command line -> session -> report.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { UsageError } from '../../src/base/errors.ts'
import { compile } from '../common/compile.ts'
import { closeOnSignals, enter, pick, roundsOf } from '../common/runner.ts'
import type { Setting } from '../common/hosts.ts'
import { limit } from './limit.ts'
import { checkMachine, loadNow, machineNow, versionsOf } from '../common/machine.ts'
import type { Mode, Plan } from './plan.ts'
import { PLANS, PROBES } from './plan.ts'
import { nebula } from './peers/nebula.ts'
import { ovsAfxdp, ovsTap } from './peers/ovs.ts'
import { quicktun } from './peers/quicktun.ts'
import { tinc, tincCipher } from './peers/tinc.ts'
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
const PEERS: readonly Subject[] = [tinc, quicktun, ovsTap, ovsAfxdp]
const ENCRYPTING_PEERS: readonly Subject[] = [tincCipher, nebula, wireguardGo]
const SETTINGS: readonly Setting[] = ['A', 'B', 'C']
const RESULTS = join(import.meta.dirname, '..', 'results')

const HELP = `bench/run: compare tapmesh with kernel VXLAN and other tunnels.

Usage: bench/run [options]
       bench/run --check [FILE…]   check the latency and throughput bounds in bench/bounds

  -q, --quick            repeat only the main metrics (about five minutes)
      --smoke            check that the reference subjects give plausible values (seconds)
  -s, --settings LIST    A: veth with offloads; B: veth without; C: a link that carries single frames
                         (default A, or A,B,C with --quick or --write)
  -n, --rounds N         number of rounds (default 5)
  -p, --subjects LIST    any of ${knownSubjects().map(({ name }) => name).join(', ')}
  -m, --metrics LIST     measure "all" or only these in every round: ${Object.keys(PROBES).join(', ')}
      --peers            also measure other userspace tunnels; needs tinc, quicktun, nebula,
                         wireguard-go and openvswitch-switch
      --tree TREE        measure the daemon of this working tree or unpacked package
      --before TREE      also measure the daemon of another working tree
      --json             print JSON instead of tables
      --write            update bench/results/latest.json, bench/RESULTS.md, its chart and the README
  -h, --help

Subjects: "veth" is the underlay alone, "kvxlan" the kernel VXLAN device, "kvxlan-br" the same behind
a bridge and a veth pair as in Docker, "tapmesh-wN" tapmesh with N packet workers, "sealed" tapmesh on
an encrypted network, and "limit" a C program that only copies packets.

Example: bench/run --quick --json | jq .ratios
`

type Options = Readonly<{
  plan: Plan
  settings: readonly Setting[]
  subjects: readonly Subject[]
  json: boolean
  write: boolean
}>

function knownSubjects(tree?: string): Subject[] {
  return [...REFERENCES, limit, plainSubject('tapmesh', tree), encryptedSubject('sealed', tree),
    ...[2, 4].map(workers => plainSubject(`tapmesh-w${workers}`, tree, workers)), ...PEERS, ...ENCRYPTING_PEERS]
}

function readOptions(words: readonly string[]): Options | null {
  const { values } = parseArgs({
    args: [...words],
    options: {
      quick: { type: 'boolean', short: 'q' }, smoke: { type: 'boolean' },
      settings: { type: 'string', short: 's' }, rounds: { type: 'string', short: 'n' },
      subjects: { type: 'string', short: 'p' }, peers: { type: 'boolean' }, before: { type: 'string' },
      metrics: { type: 'string', short: 'm' }, tree: { type: 'string' },
      json: { type: 'boolean' }, write: { type: 'boolean' }, help: { type: 'boolean', short: 'h' },
    },
  })
  if (values.help) return null
  if (values.smoke && values.metrics !== undefined) throw new UsageError('--smoke checks all metrics; omit --metrics')
  const mode: Mode = values.smoke ? 'smoke' : values.quick ? 'quick' : 'full'
  const plan = PLANS[mode]
  const rounds = roundsOf(values.rounds, plan.rounds)
  const settings = (values.settings ?? (mode === 'quick' || values.write ? 'A,B,C' : 'A')).split(',').map(word => {
    return pick('setting', word, SETTINGS, setting => setting)
  })
  const known = knownSubjects(values.tree === undefined ? undefined : resolve(values.tree))
  const names = values.subjects?.split(',')
    ?? [...REFERENCES.map(({ name }) => name), ...mode === 'smoke' ? [] : ['limit', 'tapmesh', 'sealed']]
  const named = names.map(word => pick('subject', word, known, subject => subject.name))
  const before = values.before === undefined ? [] : [plainSubject('before', resolve(values.before)),
    ...names.includes('sealed') ? [encryptedSubject('sealed-before', resolve(values.before))] : []]
  const metrics = values.metrics === 'all' ? Object.keys(PROBES) : values.metrics?.split(',')
  const only = metrics?.map(word => pick('metric', word, Object.entries(PROBES), ([name]) => name)[1])
  const subjects = [...new Set([...named, ...before, ...values.peers ? [...PEERS, ...ENCRYPTING_PEERS] : []])]
  const roundsMin = values.rounds === undefined ? plan.roundsMin : rounds
  return {
    plan: { ...plan, rounds, roundsMin, ...only && { only } }, settings: [...new Set(settings)], subjects,
    json: values.json ?? false, write: values.write ?? false,
  }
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
    when, mode: plan.mode, settings, subjects: names(subjects), peers: names(PEERS), versions,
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

async function main(): Promise<number> {
  const options = readOptions(process.argv.slice(2))
  if (options === null) {
    process.stdout.write(HELP)
    return 0
  }
  const report = await measure(options)
  store(report, options.write)
  process.stdout.write(options.json ? `${JSON.stringify(report, null, 1)}\n` : textOf(report) + targetsOf(report))
  if (options.plan.mode !== 'smoke') return report.failures.length === 0 ? 0 : 1
  const failures = report.failures.map(failure => failure.message)
  const faults = failures.length > 0 ? failures : insaneValues(report)
  for (const fault of faults) process.stderr.write(`smoke: ${fault}\n`)
  process.stderr.write(faults.length === 0 ? 'smoke: all values are plausible\n' : 'smoke: failed\n')
  return faults.length === 0 ? 0 : 1
}

await enter('bench/run', main)
