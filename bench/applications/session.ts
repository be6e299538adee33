// The rounds of bench/apps. All subjects stay deployed, so that the samples of one ratio are only seconds apart.
import { machineSeconds, takeSnapshot, treeSeconds } from '../common/cpu.ts'
import { BenchError, type Hosts, openHosts } from '../common/hosts.ts'
import { takeLock } from '../common/lock.ts'
import { memoryBytes, processesOf, programName } from '../common/memory.ts'
import { leastDisturbed } from '../common/quiet.ts'
import { deploy, type Deployment, type Platform } from './deployment.ts'
import type { Failure, MemorySample, Reading, Sample } from './report.ts'
import type { Row } from './rows.ts'

export type Plan = Readonly<{
  rows: readonly Row[]
  platforms: readonly Platform[]
  rounds: number
  sampleSeconds: number
  /** Omits the warm-up, and does not repeat disturbed samples. */
  smoke: boolean
}>

/** For each daemon, divided among the rows: V8 needs this long to compile the packet path. */
const WARM_UP_SECONDS = 8
/** The part of the planned measuring time that may be added to repeat disturbed samples. */
const REPEAT_SHARE = 0.1
const FIRST_GUESS_PER_SECOND = 20_000

export class Session {
  readonly samples: Sample[] = []
  readonly memory: MemorySample[] = []
  readonly failures: Failure[] = []
  readonly #plan: Plan
  readonly #log: (line: string) => void
  readonly #hosts: Hosts[] = []
  readonly #deployments: Deployment[] = []
  readonly #lastRates = new Map<string, number>()
  #repeatsLeft: number

  constructor(plan: Plan, log: (line: string) => void) {
    this.#plan = plan
    this.#log = log
    this.#repeatsLeft = plan.smoke ? 0
      : Math.floor(plan.rounds * plan.rows.length * plan.platforms.length * REPEAT_SHARE)
  }

  async measure(): Promise<void> {
    const { platforms, rounds, rows } = this.#plan
    for (const platform of platforms) await locked(() => this.#deploy(platform))
    for (let round = 0; round < rounds; round++) {
      const first = round % platforms.length
      const order = [...this.#deployments.slice(first), ...this.#deployments.slice(0, first)]
      for (const row of rows) {
        await locked(async () => {
          for (const deployment of order) await this.#sample(deployment, row, round)
        })
      }
      for (const deployment of order) this.#sampleMemory(deployment, round)
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#hosts.map(hosts => hosts.close()))
  }

  async #deploy(platform: Platform): Promise<void> {
    const { rows, smoke } = this.#plan
    const hosts = await openHosts('A')
    this.#hosts.push(hosts)
    const deployment = await deploy(platform, hosts.pair, [...new Set(rows.map(row => row.service))])
    this.#deployments.push(deployment)
    const pids = deployment.daemons.map(daemon => daemon.pid())
    const seconds = pids.length === 0 ? 1 : Math.ceil(WARM_UP_SECONDS / rows.length)
    if (!smoke) { for (const row of rows) await this.#read(deployment, row, seconds) }
    this.#log(`${platform.name}: ready${pids.length === 0 ? '' : `, daemon PIDs ${pids.join(',')}`}`)
  }

  async #sample(deployment: Deployment, row: Row, round: number): Promise<void> {
    const at = { subject: deployment.subject, row: row.key, round }
    const label = `round ${round + 1} ${row.key} ${deployment.subject}`
    try {
      const { value, foreignCores } = await leastDisturbed(
        () => this.#read(deployment, row, this.#plan.sampleSeconds),
        repeats => repeats === 0 && this.#repeatsLeft-- > 0,
      )
      this.samples.push({ ...at, ...value, foreignCores })
      this.#log(`${label}: ${Math.round(value.perSecond)}/s`)
    } catch (error) {
      if (!(error instanceof BenchError)) throw error
      this.failures.push({ ...at, message: error.message })
      this.#log(`${label}: ${error.message}`)
    }
  }

  async #read(deployment: Deployment, { client, key, service }: Row, seconds: number): Promise<Reading> {
    const idle = this.#deployments.filter(other => other !== deployment)
      .flatMap(({ daemons, hosts }) => [...daemons.map(daemon => daemon.pid()), ...hosts.map(host => host.pid)])
    const rateKey = `${deployment.subject} ${key}`
    const expectedPerSecond = this.#lastRates.get(rateKey) ?? FIRST_GUESS_PER_SECOND
    const before = takeSnapshot()
    const parse = await client(deployment.targets.get(service)!, seconds, expectedPerSecond)
    const after = takeSnapshot()
    const load = parse()
    this.#lastRates.set(rateKey, load.perSecond)
    const cpuSeconds = machineSeconds(before, after) - treeSeconds(before, after, idle)
    return { ...load, cpuUs: cpuSeconds * 1e6 / load.requests }
  }

  #sampleMemory({ daemons, hosts, subject }: Deployment, round: number): void {
    if (daemons.length === 0) return
    const servers = this.#plan.rows.map(row => row.service.server.name)
    for (const host of hosts) {
      const pids = processesOf(host, daemons, servers)
      const programs = pids.map(programName).join(', ')
      this.memory.push({ subject, round, host: host.index, megabytes: memoryBytes(pids) / 1e6, programs })
    }
  }
}

async function locked(work: () => Promise<void>): Promise<void> {
  const unlock = await takeLock()
  await work().finally(unlock)
}
