// A simulated cluster whose nodes share too little CPU, and a count of the work that it does.
import type { Processor } from '../../simulation/processor.test-kit.ts'
import { TABLE_TASK } from '../rows.ts'
import { RecordedCluster } from './recorded-cluster.test-kit.ts'
import { NETWORK } from './service-host.test-kit.ts'

/** Long enough for a duplicate whose claim is still in transit to be stopped. */
const AFTERMATH_MS = 5000

export type Work = Readonly<{
  /** Infinity: the service never had all its tasks. */
  seconds: number
  claims: number
  starts: number
  stops: number
  cpuSeconds: number
  megabytes: number
  overflows: number
}>

export class BusyCluster extends RecordedCluster {
  readonly processor: Processor
  readonly #claims = new Set<string>()
  #bytes = 0

  constructor(seed: number, nodes: number, cores: number) {
    super({ seed, nodes, isChecked: false, hasVolumeTable: false })
    this.world.runFor(AFTERMATH_MS)
    this.processor = this.world.shareCores(cores)
    this.world.onMessage = bytes => this.#bytes += bytes
    for (const host of this.hosts) {
      host.onWrite = writes => {
        for (const { key, table } of writes) if (table === TABLE_TASK) this.#claims.add(key)
      }
    }
  }

  /** Creates a service, and returns the work of the cluster since it started to share its cores. */
  create(replicas: number, withinMs = 120_000): Work {
    this.deploy(this.hosts[0]!, 'web', replicas, { networks: [{ id: NETWORK, aliases: [] }] })
    return this.settle(replicas, withinMs)
  }

  settle(replicas: number, withinMs = 120_000): Work {
    const { world } = this
    const beganMs = world.nowMs
    const isDone = this.until(() => {
      const tasks = this.running('web')
      return tasks.length === replicas && new Set(tasks.map(({ slot }) => slot)).size === replicas
    }, withinMs)
    const seconds = isDone ? (world.nowMs - beganMs) / 1000 : Infinity
    world.runFor(AFTERMATH_MS)
    const threads = world.nodes.map(({ thread }) => thread!)
    return {
      seconds,
      claims: this.#claims.size,
      starts: this.runs.length,
      stops: this.runs.filter(({ givenUpMs }) => givenUpMs < Infinity).length,
      cpuSeconds: threads.reduce((sum, { usedMs }) => sum + usedMs, 0) / 1000,
      megabytes: this.#bytes / 1e6,
      overflows: threads.reduce((sum, { overflows }) => sum + overflows, 0),
    }
  }
}
