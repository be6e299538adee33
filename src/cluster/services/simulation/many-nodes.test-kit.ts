// A simulated cluster of hundreds of nodes, the events that it must get through, and what each costs one node.
import { creation, update } from '../rollout/changes.ts'
import type { ServiceSpec } from '../rows.ts'
import { specOf } from '../services.test-kit.ts'
import { newTemplateId } from '../templates.ts'
import type { Traffic } from './mesh-world.test-kit.ts'
import { RecordedCluster } from './recorded-cluster.test-kit.ts'
import { NETWORK, type ServiceHost } from './service-host.test-kit.ts'

const EVENT_MS_MAX = 120_000
/** Long enough for a needless replacement to start. It counts toward the traffic of an event, but not toward its time. */
const AFTERMATH_MS = 6000
/** An update replaces a service in so many batches. */
const BATCHES = 10

export type Cost = Readonly<{
  /** Until the cluster had converged; Infinity if it did not. */
  seconds: number
  starts: number
  stops: number
  /** What the median node and the busiest one have sent, including their idle traffic. */
  median: Traffic
  most: Traffic
}>

/** It runs the global service `agent` and the replicated service `web`. */
export class ManyNodes extends RecordedCluster {
  readonly #replicas: number
  /** By service. */
  readonly #versions = new Map<string, number>()
  /** Unlike `runs`, these include global tasks. */
  #starts = 0
  #stops = 0

  constructor(seed: number, nodes: number, replicas: number) {
    super({ seed, nodes, isChecked: false, isIncremental: true, hasVolumeTable: false })
    this.#replicas = replicas
    for (const host of this.hosts) {
      const { onStart, onStop } = host
      host.onStart = (...task) => {
        this.#starts += 1
        onStart(...task)
      }
      host.onStop = (...task) => {
        this.#stops += 1
        onStop(...task)
      }
    }
  }

  /** Creates a service, or replaces all its tasks. */
  deployNext(name: 'agent' | 'web'): void {
    const version = (this.#versions.get(name) ?? 0) + 1
    this.#versions.set(name, version)
    const replicas = name === 'web' ? this.#replicas : null
    const plain = specOf(name, replicas, { command: [`v${version}`], networks: [{ id: NETWORK, aliases: [] }] })
    const spec: ServiceSpec = {
      ...plain,
      update: { ...plain.update, parallelism: Math.ceil((replicas ?? this.hosts.length) / BATCHES), monitorMs: 0 },
      task: { ...plain.task, identity: { id: newTemplateId(plain.task), level: 4 } },
    }
    const manager = this.hosts[0]!
    const change = version === 1 ? creation : update
    manager.write(...change(manager.facts, name, spec, this.world.wallMs(manager.node)).writes)
  }

  /** Runs until `side` has converged after the event. */
  measure(event: () => void, side: () => readonly ServiceHost[] = () => this.up): Cost {
    const { world } = this
    const before = { ms: world.nowMs, starts: this.#starts, stops: this.#stops, sent: structuredClone(world.sent) }
    event()
    const hasConverged = this.until(() => this.hasConverged(side()), EVENT_MS_MAX)
    const seconds = hasConverged ? Math.round(world.nowMs - before.ms) / 1000 : Infinity
    world.runFor(AFTERMATH_MS)
    const sent = side()
      .map(({ node: { index } }): Traffic => ({
        bytes: world.sent[index]!.bytes - before.sent[index]!.bytes,
        messages: world.sent[index]!.messages - before.sent[index]!.messages,
      }))
      .sort((a, b) => a.bytes - b.bytes)
    return {
      seconds: this.hasConverged(side()) ? seconds : Infinity,
      starts: this.#starts - before.starts,
      stops: this.#stops - before.stops,
      median: sent[sent.length >> 1]!,
      most: sent.at(-1)!,
    }
  }

  /** Whether these nodes run each slot once in its latest version, have the same tables, and see exactly each other. */
  hasConverged(side: readonly ServiceHost[]): boolean {
    return this.#runs(side, 'agent', side.length) && this.#runs(side, 'web', this.#replicas) && haveSameTables(side)
      && seeEachOther(side)
  }

  #runs(side: readonly ServiceHost[], service: string, count: number): boolean {
    const tasks = this.running(service, side)
    const version = this.#versions.get(service)
    if (version === undefined) return tasks.length === 0
    return tasks.length === count && new Set(tasks.map(({ slot }) => slot)).size === count
      && tasks.every(({ program }) => program === `v${version}`)
  }
}

function haveSameTables(side: readonly ServiceHost[]): boolean {
  const first = side[0]!.node.tables!
  return first.tableNames().every(name => side.every(({ node }) => node.tables!.digest(name) === first.digest(name)))
}

function seeEachOther(side: readonly ServiceHost[]): boolean {
  const epochs = new Map(side.map(({ node }) => [node.name, node.epoch]))
  return side.every(({ node }) => {
    const alive = [...node.peers.values()].filter(({ state }) => state === 'alive')
    return alive.length === side.length - 1 && alive.every(({ epoch, name }) => epochs.get(name) === epoch)
  })
}
