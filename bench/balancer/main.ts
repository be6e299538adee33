// New connections through balancers: tapmesh beside nftables and HAProxy, which lead them over the
// kernel's own VXLAN device. Words of the command line -> rounds -> report.
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tapmeshBalancer } from './tapmesh.ts'
import { type Balancer, direct, haproxy, nftables, type Way, WAYS } from './balancers.ts'
import {
  balanceReportOf, type BalanceFailure, type BalanceReport, type BalanceRow,
  type BalanceSample, balanceTextOf, faultsOf,
} from './report.ts'
import { compile } from '../common/compile.ts'
import { type Call, openMany, sendBulk } from './connect.ts'
import { closeOnSignals, roundsOf, runCommand, select } from '../common/runner.ts'
import { BenchError, fileIn, type Hosts, openHosts, waitUntil } from '../common/hosts.ts'
import { takeLock } from '../common/lock.ts'
import { checkMachine, loadNow, machineNow, versionsOf } from '../common/machine.ts'
import { leastDisturbed } from '../common/quiet.ts'
import { takeTurns } from '../common/turns.ts'
import { writePages } from '../pages/pages.ts'
import { leaveUnpaced } from '../tunnel/subjects.ts'

const BALANCERS: readonly Balancer[] = [direct, nftables, haproxy, tapmeshBalancer]
const RESULTS = join(import.meta.dirname, '..', 'results')
const AT_ONCE = 16
const READY_TIMEOUT_MS = 30_000
const READY_SECONDS = 0.05

type Effort = Readonly<{
  rounds: number
  manySeconds: number
  bulkSeconds: number
  warmSeconds: number
  /** A disturbed measurement is done again so often. */
  repeatsMax: number
}>

const EFFORTS: Readonly<Record<'full' | 'quick' | 'smoke', Effort>> = {
  full: { rounds: 5, manySeconds: 3, bulkSeconds: 2, warmSeconds: 3, repeatsMax: 1 },
  quick: { rounds: 1, manySeconds: 2, bulkSeconds: 1, warmSeconds: 0.5, repeatsMax: 1 },
  smoke: { rounds: 1, manySeconds: 0.5, bulkSeconds: 0.3, warmSeconds: 0.2, repeatsMax: 0 },
}

const COMMAND = {
  name: 'bench/balance',
  summary: "compare tapmesh's load balancing with nftables and HAProxy.",
  options: {
    quick: { short: 'q', help: 'one round, about a minute and a half' },
    smoke: { help: 'check that each balancer gives plausible values (under a minute)' },
    rounds: { short: 'n', value: 'N', help: 'number of rounds (default 5)' },
    ways: { short: 'w', value: 'LIST', help: `paths to measure: any of ${WAYS.join(', ')}` },
    subjects: { short: 'p', value: 'LIST', help: `any of ${BALANCERS.map(({ name }) => name).join(', ')}` },
    json: { help: 'print JSON instead of tables' },
    write: { help: 'update bench/BALANCE.md and bench/results/balance-latest.json' },
  },
  notes: 'Example: bench/balance --quick -w vip -p nftables,tapmesh',
} as const

class Rounds {
  readonly samples: BalanceSample[] = []
  readonly failures: BalanceFailure[] = []
  repeated = 0
  readonly #effort: Effort
  #hosts: Hosts | null = null
  #closed = false

  constructor(effort: Effort) {
    this.#effort = effort
  }

  async measure(ways: readonly Way[], balancers: readonly Balancer[]): Promise<void> {
    for (const way of ways) {
      const here = balancers.filter(balancer => balancer.ways.includes(way))
      await takeTurns(here, this.#effort.rounds, (balancer, round) => this.#visit(way, balancer, round))
    }
  }

  /** Take the standing hosts down; what is under way fails. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#hosts?.close()
  }

  async #visit(way: Way, balancer: Balancer, round: number): Promise<void> {
    if (this.#closed) return
    const subject = balancer.name
    const unlock = await takeLock()
    const startMs = performance.now()
    try {
      const { pair } = this.#hosts = await openHosts('A')
      const call = await balancer.raise(pair, way)
      await prepare(pair, call, balancer, this.#effort.warmSeconds)
      await this.#probe(call, { way, subject, round })
    } catch (error) {
      if (this.#closed) return
      const message = error instanceof Error ? error.message : String(error)
      this.failures.push({ way, subject, round, message })
      process.stderr.write(`${way} ${subject}: ${message}\n`)
    } finally {
      await this.#hosts?.close()
      this.#hosts = null
      await unlock()
    }
    const tookS = (performance.now() - startMs) / 1000
    process.stderr.write(`round ${round + 1} ${way} ${subject}: ${tookS.toFixed(1)} s\n`)
  }

  async #probe(
    call: Call, at: Pick<BalanceSample, 'way' | 'subject' | 'round'>,
  ): Promise<void> {
    const { manySeconds, bulkSeconds, repeatsMax } = this.#effort
    const mayRepeat = (repeats: number) => repeats < repeatsMax
    const many = await leastDisturbed(() => openMany(call, AT_ONCE, manySeconds), mayRepeat)
    const bulk = await leastDisturbed(() => sendBulk(call, bulkSeconds), mayRepeat)
    this.repeated += many.repeats + bulk.repeats
    const { perSecond, p99Us, failed, why, backends } = many.value
    const add = (row: BalanceRow, value: number, { foreignCores }: { foreignCores: number }) =>
      void this.samples.push({ ...at, row, value, foreignCores })
    add('connections', perSecond, many)
    add('p99', p99Us, many)
    add('failed', failed, many)
    add('share', 100 * Math.max(...backends) / backends.reduce((sum, one) => sum + one, 0), many)
    add('bulk', bulk.value, bulk)
    if (failed > 0) process.stderr.write(`${at.way} ${at.subject}: ${failed} failed: ${why}\n`)
  }
}

/**
 * Until all backends answer, with no socket paced, and with warm caches and compilers: a daemon of
 * seconds still compiles, on another processor, what it does for the first time.
 */
async function prepare(
  hosts: Hosts['pair'], call: Call, { backends }: Balancer, warmSeconds: number,
): Promise<void> {
  let seen = 'nothing'
  const answers = async () => {
    try {
      const found = await openMany(call, backends, READY_SECONDS)
      seen = `${found.backends.length} backends, ${found.failed} failed ${found.why}`
      return found.failed === 0 && found.backends.length === backends
    } catch (error) {
      seen = error instanceof Error ? error.message : String(error)
      return false
    }
  }
  await waitUntil(answers, READY_TIMEOUT_MS, `connections to ${call.address}`)
    .catch((error: Error) => { throw new BenchError(`${error.message}: ${seen}`) })
  // Now the namespaces of tasks are there, too.
  for (const host of hosts) {
    for (const netns of [null, ...readdirSync(fileIn(host, '/run/netns'))]) {
      await leaveUnpaced(host, netns)
    }
  }
  await openMany(call, AT_ONCE, warmSeconds)
  await sendBulk(call, warmSeconds)
}

function store(report: BalanceReport, write: boolean): void {
  mkdirSync(RESULTS, { recursive: true })
  const json = `${JSON.stringify(report, null, 1)}\n`
  const name = `${report.when.replaceAll(/[:.]/g, '-')}-balance-${report.mode}.json`
  writeFileSync(join(RESULTS, name), json)
  if (!write) return
  writeFileSync(join(RESULTS, 'balance-latest.json'), json)
  writePages()
}

await runCommand(COMMAND, async ({ json, write, ...values }) => {
  const mode = values.smoke ? 'smoke' : values.quick ? 'quick' : 'full'
  const effort = { ...EFFORTS[mode], rounds: roundsOf(values.rounds, EFFORTS[mode].rounds) }
  const ways = select('path', values.ways, WAYS, String)
  const balancers = select('subject', values.subjects, BALANCERS, ({ name }) => name)
  checkMachine(balancers)
  await compile('balancer/connect')
  const loadBefore = loadNow()
  const versions = await versionsOf(balancers)
  const rounds = new Rounds(effort)
  closeOnSignals(() => rounds.close())
  const when = new Date().toISOString()
  const startMs = performance.now()
  await rounds.measure(ways, balancers)
  const { failures, repeated } = rounds
  const report = balanceReportOf({
    when, mode, rounds: effort.rounds, seconds: (performance.now() - startMs) / 1000,
    atOnce: AT_ONCE, subjects: balancers.map(({ name }) => name), versions, repeated, failures,
    machine: await machineNow(loadBefore),
  }, ways, rounds.samples)
  const text = balanceTextOf(report, balancers)
  store(report, write)
  process.stdout.write(json ? `${JSON.stringify(report, null, 1)}\n` : text)
  const faults = faultsOf(report, balancers)
  for (const fault of faults) process.stderr.write(`bench/balance: ${fault}\n`)
  if (mode === 'smoke' && faults.length === 0) process.stderr.write('smoke: all values are plausible\n')
  return faults.length === 0 ? 0 : 1
})
