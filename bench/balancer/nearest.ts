// Entry of bench/nearest: the latency and CPU time of a request to a global service, with and without --lb-nearest.
import { readdirSync } from 'node:fs'
import { compile } from '../common/compile.ts'
import { busyMicros } from '../common/cpu.ts'
import { BenchError, fileIn, type Hosts, openHosts, waitUntil } from '../common/hosts.ts'
import { takeLock } from '../common/lock.ts'
import { checkMachine, loadNow, machineNow } from '../common/machine.ts'
import { conditionLines, tableOf } from '../common/markdown.ts'
import { FOREIGN_CORES_MAX, leastDisturbed } from '../common/quiet.ts'
import { closeOnSignals, integerOf, runCommand } from '../common/runner.ts'
import { estimate, median, ratios } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { leaveUnpaced } from '../tunnel/subjects.ts'
import { startCluster, TAPMESH, version, virtualAddress } from '../tunnel/tapmesh.ts'
import { BACKEND, type Call, openMany, PORT } from './connect.ts'

const SAMPLE_SECONDS = 1
const WARM_SECONDS = 2
const READY_SECONDS = 0.05
const READY_TIMEOUT_MS = 30_000
const AT_ONCE = [1, 16] as const
const PATHS = ['VIP', 'Published port'] as const
const METRICS = { p50Us: 'latency, p50', p99Us: 'latency, p99', cpuUs: 'CPU time' } as const
/** `backends`: how many of the two tasks serve one client. */
const SERVICES = [
  { name: 'spread', nearest: 'none', port: '8081', backends: 2 },
  { name: 'near', nearest: 'node', port: '8082', backends: 1 },
] as const

type Subject = Readonly<{ backends: number; calls: Readonly<Record<typeof PATHS[number], Call>> }>
type Sample = Readonly<Record<keyof typeof METRICS, number> & { isDisturbed: boolean }>

const COMMAND = {
  name: 'bench/nearest',
  summary: 'measure requests to a global service with and without --lb-nearest (about two minutes).',
  options: { turns: { value: 'N', help: 'samples of each service in each row (default 10)' } },
} as const

async function deploy(hosts: Hosts['pair']): Promise<Subject[]> {
  const [one, two] = hosts
  await startCluster(hosts)
  await one.run([TAPMESH, 'network', 'create', 'bench'])
  await one.run([TAPMESH, 'run', '-d', '--name', 'client', '--network', 'bench'])
  const subjects: Subject[] = []
  for (const { backends, name, nearest, port } of SERVICES) {
    await one.run([TAPMESH, 'service', 'create', '-q', '--name', name, '--mode', 'global', '--network', 'bench',
      '--publish', `${port}:${PORT}`, '--lb-nearest', nearest, '--', ...BACKEND], null, READY_TIMEOUT_MS)
    subjects.push({ backends, calls: {
      'VIP': { from: { host: one, netns: 'tm-client' }, address: await virtualAddress(one, name) },
      'Published port': { from: { host: one, netns: null }, address: two.address, port },
    } })
  }
  for (const host of hosts) {
    for (const netns of [null, ...readdirSync(fileIn(host, '/run/netns'))]) await leaveUnpaced(host, netns)
  }
  return subjects
}

async function warmUp(call: Call, backends: number): Promise<void> {
  const answers = (): Promise<boolean> =>
    openMany(call, backends, READY_SECONDS).then(seen => seen.failed === 0 && seen.backends.length === backends,
      () => false)
  await waitUntil(answers, READY_TIMEOUT_MS, `${backends} backends at ${call.address}`)
  await openMany(call, Math.max(...AT_ONCE), WARM_SECONDS)
}

/** @throws BenchError if a request fails or reaches the wrong tasks */
async function sample(call: Call, backends: number, atOnce: number): Promise<Sample> {
  const { foreignCores, value } = await leastDisturbed(async () => {
    const beforeMicros = busyMicros()
    const seen = await openMany(call, atOnce, SAMPLE_SECONDS)
    return { ...seen, cpuUs: (busyMicros() - beforeMicros) / (seen.perSecond * SAMPLE_SECONDS) }
  }, () => false)
  if (value.failed > 0) throw new BenchError(`${value.failed} requests to ${call.address} failed: ${value.why}`)
  if (value.backends.length !== backends) {
    throw new BenchError(`${value.backends.length} tasks responded at ${call.address} instead of ${backends}`)
  }
  return { ...value, isDisturbed: foreignCores > FOREIGN_CORES_MAX }
}

function metricCells(spread: readonly Sample[], near: readonly Sample[]): string[][] {
  return Object.entries(METRICS).map(([metric, title]) => {
    const valuesOf = (samples: readonly Sample[]): number[] => samples.map(one => one[metric as keyof typeof METRICS])
    const { high, low, median: ratio } = estimate(ratios(valuesOf(near), valuesOf(spread)))
    return [title, ...[spread, near].map(samples => `${median(valuesOf(samples)).toFixed(0)} µs`),
      `${ratio.toFixed(2)} (${low.toFixed(2)}–${high.toFixed(2)})`]
  })
}

async function report(hosts: Hosts['pair'], turns: number): Promise<string[]> {
  const loadBefore = loadNow()
  const subjects = await deploy(hosts)
  const lines = [['Path', 'Connections', 'Per request', 'Default', '`--lb-nearest node`', 'Ratio (95% interval)']]
  let disturbed = 0
  for (const path of PATHS) {
    for (const { backends, calls } of subjects) await warmUp(calls[path], backends)
    for (const atOnce of AT_ONCE) {
      const samples = await takeTurns(subjects, turns, ({ backends, calls }) => sample(calls[path], backends, atOnce))
      disturbed += samples.flat().filter(({ isDisturbed }) => isDisturbed).length
      lines.push(...metricCells(samples[0]!, samples[1]!).map(cells => [path, String(atOnce), ...cells]))
    }
  }
  const versions = { Node: process.versions.node, tapmesh: await version() }
  return [...tableOf(lines), '', ...conditionLines({ machine: await machineNow(loadBefore), versions, disturbed })]
}

await runCommand(COMMAND, async values => {
  const turns = integerOf('--turns', values.turns, 10, 1000)
  checkMachine([])
  await compile('balancer/connect')
  const unlock = await takeLock()
  const { close, pair } = await openHosts('A')
  closeOnSignals(close)
  try {
    process.stdout.write(`${(await report(pair, turns)).join('\n')}\n`)
  } finally {
    await close()
    await unlock()
  }
  return 0
})
