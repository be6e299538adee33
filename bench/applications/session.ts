// The rounds of bench/apps. A round deploys all subjects on new hosts, and measures each row in short alternating turns.
import { busyMicros, foreignCores, takeSnapshot } from '../common/cpu.ts'
import { BenchError, type Hosts, openHosts } from '../common/hosts.ts'
import { memoryOf, processesOf, programName } from '../common/memory.ts'
import { median } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import { type Client, type Load, startClient } from './client.ts'
import { keepBusy, type Layout, limitLink, pinned, placeHost, useCubic } from './conditions.ts'
import { deploy, type Deployment, type Platform } from './deployment.ts'
import { downloadFor } from './programs.ts'
import { type Failure, type MemorySample, Results } from './results.ts'
import type { Row, Unit } from './rows.ts'

export type Plan = Readonly<{
  rows: readonly Row[]
  layouts: readonly Layout[]
  platforms: readonly Platform[]
  rounds: number
  turns: number
  turnMs: number
  /** Omits the warm-up. */
  smoke: boolean
}>

/** Load before the measured part of a turn, in which caches and the scheduler adapt to the subject. */
const LEAD_MS = 30
/** The same beside a download, whose queue needs time to build up. */
const DOWNLOAD_LEAD_MS = 500
/** Pings are 10 ms apart, and a busy CPU runs each process for milliseconds, so these rows need longer turns. */
const SLOW_ROW_FACTOR = 3
/** For each subject with daemons, divided among the rows: V8 needs this long to compile the packet path. */
const WARM_UP_MS = 8000

export class Session {
  readonly results = new Results()
  readonly memory: MemorySample[] = []
  readonly failures: Failure[] = []
  readonly #plan: Plan
  readonly #log: (line: string) => void
  readonly #hosts: Hosts[] = []

  constructor(plan: Plan, log: (line: string) => void) {
    this.#plan = plan
    this.#log = log
  }

  async measure(): Promise<void> {
    const { layouts, platforms, rounds, rows } = this.#plan
    for (let round = 0; round < rounds; round++) {
      const deployments: Deployment[] = []
      // Two deployments of one tree can differ by a few percent, depending on which came first.
      for (const platform of round % 2 === 0 ? platforms : platforms.toReversed()) {
        deployments.push(await this.#deploy(platform))
      }
      for (const layout of layouts) {
        for (const row of rows) await this.#measureRow(deployments, row, layout, round)
      }
      for (const deployment of deployments) this.#sampleMemory(deployment)
      await this.close()
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#hosts.splice(0).map(hosts => hosts.close()))
  }

  async #deploy(platform: Platform): Promise<Deployment> {
    const rows = this.#plan.rows.filter(row => platform.accesses.includes(row.service.access))
    const hosts = await openHosts('A')
    this.#hosts.push(hosts)
    const deployment = await deploy(platform, hosts.pair, [...new Set(rows.map(row => row.service))])
    const pids = deployment.daemons.map(daemon => daemon.pid())
    for (const row of this.#plan.smoke || pids.length === 0 ? [] : rows) {
      const client = clientOf(deployment, row)
      await client.turn(Math.round(WARM_UP_MS / rows.length), 0).finally(client.close)
    }
    this.#log(`${platform.name}: ready${pids.length === 0 ? '' : `, daemon PIDs ${pids.join(',')}`}`)
    return deployment
  }

  async #measureRow(all: readonly Deployment[], row: Row, layout: Layout, round: number): Promise<void> {
    const deployments = all.filter(({ targets }) => targets.has(row.service))
    const measuredMs = this.#plan.turnMs * (row.isBusy === true || row.unit === 'µs' ? SLOW_ROW_FACTOR : 1)
    const leadMs = row.hasDownload === true ? DOWNLOAD_LEAD_MS : LEAD_MS
    const sides = deployments.map(one => ({ subject: one.subject, client: clientOf(one, row),
      target: one.targets.get(row.service)! })
    )
    const label = `round ${round + 1} ${layout} ${row.key}`
    const takeTurn = async ({ client, subject, target }: (typeof sides)[number]): Promise<Load & { cpuUs: number }> => {
      const startUs = busyMicros()
      const [load] = await Promise.all([
        client.turn(leadMs, measuredMs),
        row.hasDownload === true && downloadFor({ ...target, host: pinned(target.host, layout) }, leadMs + measuredMs),
      ]).catch((error: Error) => {
        throw new BenchError(`${subject}: ${error.message}`)
      })
      return { ...load, cpuUs: busyMicros() - startUs }
    }
    const stopBusy = row.isBusy === true ? await keepBusy(deployments[0]!.hosts, layout) : null
    if (row.linkGbits !== undefined) { for (const { hosts } of deployments) await limitLink(hosts, row.linkGbits) }
    if (row.hasDownload === true) { for (const { hosts } of deployments) await useCubic(hosts[1], true) }
    try {
      // After its first turn a client has connected, so the server has started all its processes.
      await takeTurns(sides, 1, takeTurn)
      for (const host of deployments.flatMap(({ hosts }) => hosts)) await placeHost(host, layout)
      const before = takeSnapshot()
      const loads = await takeTurns(sides, this.#plan.turns, takeTurn)
      const foreign = foreignCores(before, takeSnapshot())
      const medians = sides.map(({ subject }, n) => {
        const turns = loads[n]!.map(load => ({ ...load, value: valueOf(load, row.unit, measuredMs) }))
        this.results.add({ layout, row: row.key, subject }, turns, foreign)
        return `${subject} ${Number(median(turns.map(({ value }) => value)).toPrecision(3))}`
      })
      this.#log(`${label}: ${medians.join(', ')} ${row.unit}`)
    } catch (error) {
      if (!(error instanceof BenchError)) throw error
      this.failures.push({ layout, row: row.key, round, message: error.message })
      this.#log(`${label}: ${error.message}`)
    }
    await stopBusy?.()
    if (row.linkGbits !== undefined) { for (const { hosts } of deployments) await limitLink(hosts, undefined) }
    if (row.hasDownload === true) { for (const { hosts } of deployments) await useCubic(hosts[1], false) }
    await Promise.all(sides.map(({ client }) => client.close()))
  }

  #sampleMemory({ daemons, hosts, subject }: Deployment): void {
    if (daemons.length === 0) return
    const servers = this.#plan.rows.map(row => row.service.server.name)
    for (const host of hosts) {
      const pids = processesOf(host, daemons, servers)
      this.memory.push({ subject, host: host.index, ...memoryOf(pids), programs: pids.map(programName).join(', ') })
    }
  }
}

function clientOf({ targets }: Deployment, row: Row): Client {
  const target = targets.get(row.service)!
  return startClient(target, row.client(target))
}

function valueOf({ bytes, latenciesUs }: Load, unit: Unit, measuredMs: number): number {
  if (unit === 'µs') return median(latenciesUs)
  return (unit === 'Gbit/s' ? bytes * 8 / 1e9 : latenciesUs.length) * 1000 / measuredMs
}
