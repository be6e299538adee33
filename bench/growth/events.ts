// The events of bench/cluster, and what each of them costs.
import { setTimeout as sleep } from 'node:timers/promises'
import { takeSnapshot, treeSeconds } from '../common/cpu.ts'
import type { Cluster } from './cluster.ts'

export type Cost = Readonly<{
  event: string
  /** null if the event did not end. */
  seconds: number | null
  starts: number
  stops: number
  needed: Needed
  cpuSeconds: number
  bystanderCpuSeconds: number
  bystanderBytes: number
}>
type Needed = Readonly<{ starts: number; stops: number }>

export const EVENTS = 10
/** It runs no task. */
const BYSTANDER = 'node1'
const FIRST_WORKER = 'node4'
const AGENT = ['sleep', '700000']
const FIRST = ['sleep', '700001']
const SECOND = ['sleep', '700002']
const PLACEMENT = { networks: [{ network: 'bench' }], constraints: [`node.hostname!=${BYSTANDER}`] }
const NOTHING: Needed = { starts: 0, stops: 0 }
const POLL_MS = 1000
const SETTLE_MS = 5000
const STARVED_MS = 60_000
/** Of the CPU that the first update used. */
const STARVED_SHARE = 0.1
const TIMEOUT_MS = 300_000

export class Events {
  readonly #cluster: Cluster
  readonly #replicas: number
  #away: readonly string[] = []
  /** What should run on the nodes that are not away. */
  #wanted = { hasAgents: false, replicas: 0, command: FIRST }

  constructor(cluster: Cluster, replicas: number) {
    this.#cluster = cluster
    this.#replicas = replicas
  }

  async *run(): AsyncGenerator<Cost> {
    const [cluster, replicas] = [this.#cluster, this.#replicas]
    const { nodes } = cluster
    await cluster.call('createNetwork', { name: 'bench', subnet: '10.50.0.0/19' })
    await sleep(SETTLE_MS)
    yield this.#measure('Idle for 10 s', NOTHING, () => sleep(10_000 - SETTLE_MS))
    yield this.#measure('Global service', { starts: nodes.length - 1, stops: 0 }, async () => {
      await cluster.call('createService', { name: 'agent', mode: 'global', command: AGENT, ...PLACEMENT })
      this.#wanted.hasAgents = true
    })
    yield this.#measure('Start', { starts: replicas, stops: 0 }, async () => {
      await cluster.call('createService',
        { name: 'web', replicas, command: FIRST, update: { parallelism: 20, monitorMs: 0 }, ...PLACEMENT })
      this.#wanted.replicas = replicas
    })
    const replaced = { starts: replicas, stops: replicas }
    const update = await this.#measure('Update', replaced, () => this.#update(SECOND))
    yield update
    yield* this.#lose('a node', [FIRST_WORKER])
    yield* this.#lose('a third', nodes.slice(-Math.floor(nodes.length / 3)))
    yield this.#measure('Start of all daemons', NOTHING, () => cluster.killAndStartDaemons())
    const cores = STARVED_SHARE * update.cpuSeconds / (update.seconds! + SETTLE_MS / 1000)
    yield this.#measure(`Update with ${cores.toFixed(2)} cores for a minute`, replaced, async () => {
      await this.#update(FIRST)
      await cluster.starve(cores, STARVED_MS)
    })
  }

  async #update(command: string[]): Promise<void> {
    await this.#cluster.call('updateService', 'web', { command })
    this.#wanted.command = command
  }

  async *#lose(what: string, nodes: readonly string[]): AsyncGenerator<Cost> {
    const lost = this.#cluster.running([SECOND], nodes)
    this.#away = nodes
    yield this.#measure(`Loss of ${what}`, { starts: lost, stops: 0 }, () => this.#cluster.partition(nodes))
    this.#away = []
    yield this.#measure(`Return of ${what}`, { starts: 0, stops: lost }, () => this.#cluster.heal(nodes))
  }

  async #measure(event: string, needed: Needed, cause: () => Promise<void>): Promise<Cost> {
    const cluster = this.#cluster
    const read = () => ({ cpu: takeSnapshot(), starts: cluster.starts(), bytes: cluster.sentBytes(BYSTANDER),
      running: cluster.running([AGENT, FIRST, SECOND]) })
    const before = read()
    await cause()
    const endMs = await this.#end()
    await sleep(SETTLE_MS)
    const after = read()
    const starts = after.starts - before.starts
    return {
      event,
      seconds: endMs === null ? null : (endMs - before.cpu.atMs) / 1000,
      starts,
      stops: before.running + starts - after.running,
      needed,
      cpuSeconds: treeSeconds(before.cpu, after.cpu, cluster.rootsOf(cluster.nodes)),
      bystanderCpuSeconds: treeSeconds(before.cpu, after.cpu, cluster.rootsOf([BYSTANDER])),
      bystanderBytes: after.bytes - before.bytes,
    }
  }

  async #end(): Promise<number | null> {
    const deadlineMs = performance.now() + TIMEOUT_MS
    while (!await this.#isAsWanted()) {
      if (performance.now() > deadlineMs) return null
      await sleep(POLL_MS)
    }
    return performance.now()
  }

  async #isAsWanted(): Promise<boolean> {
    const cluster = this.#cluster
    const { command, hasAgents, replicas } = this.#wanted
    const present = cluster.nodes.filter(node => !this.#away.includes(node))
    const agents = hasAgents ? present.length - 1 : 0
    if (cluster.running([command], present) !== replicas) return false
    if (cluster.running([AGENT, FIRST, SECOND], present) !== agents + replicas) return false
    // An overloaded daemon may not respond in time.
    const responses = await Promise.all([cluster.call('nodes'), cluster.call('services')]).catch(() => null)
    if (responses === null) return false
    const [nodes, services] = responses
    return nodes.filter(({ status }) => status === 'Ready').length === present.length
      && services.reduce((sum, { running }) => sum + running, 0) === agents + replicas
  }
}
