// Recent history for the doctor, which reports counter increases and lasting conditions, never totals. The daemon keeps
// samples of the last seconds, so that a request need not wait to collect them.
import type { Loop } from '../../../base/loop.ts'
import { listOrEmpty, readOrEmpty } from '../../../base/read-file.ts'
import type { Needs } from '../../network/parts.ts'
import type { Cluster } from '../../orchestrator/membership/cluster.ts'

type Parts = Needs<'clock' | 'loops' | 'state' | 'plane'>

const LOOK_MS = 5000
/** The minimum period over which increases are measured. */
export const GROWTH_MS = 10_000
const SAMPLES_MAX = GROWTH_MS / LOOK_MS + 1
/** The unit of utime and stime in proc(5); USER_HZ is 100 wherever Linux runs today. */
const TICK_MS = 10

export type Sample = Readonly<{
  atMs: number
  drops: Readonly<Record<string, number>>
  counters: Readonly<Record<string, number>>
  /** TcpExt IPReversePathFilter: packets that arrived on another device than their replies would use. */
  strayed: number
  /** The CPU time of each packet worker, by thread. */
  workersMs: ReadonlyMap<string, number>
  /** For how long the daemon has lagged: see cluster/mesh/lag.ts. */
  laggedMs: number
}>

/** What has happened since a sample. */
export type Growth = Readonly<{
  seconds: number
  drops: (name: string) => number
  counter: (name: string) => number
  strayed: number
  /** The share of a CPU that the busiest packet worker has used, from 0 to 1. */
  load: number
}>

export class History {
  readonly #parts: Parts
  readonly #cluster: Pick<Cluster, 'peers'>
  readonly #samples: Sample[] = []
  /** By peer name: since when its tables have continuously differed from this node's. */
  readonly #apart = new Map<string, number>()
  readonly #helpers = new Set<string>()
  #staleSinceMs: number | null = null
  readonly #loop: Loop

  constructor(parts: Parts, cluster: Pick<Cluster, 'peers'>) {
    this.#parts = parts
    this.#cluster = cluster
    this.#loop = parts.loops.add({ what: 'sample the counters for `doctor`', severity: 'warning', everyMs: LOOK_MS },
      () => this.look())
  }

  start(): void {
    this.#loop.start()
    this.#loop.run()
  }

  stop(): void {
    this.#loop.stop()
  }

  look(): void {
    this.#samples.push(this.#sample())
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift()
    this.#note()
  }

  /** Updates the start times of lasting conditions. */
  #note(): void {
    const nowMs = this.#parts.clock.nowMs()
    const differing = this.#parts.state.link === null ? []
      : this.#cluster.peers().filter(({ state, tables }) => state === 'alive' && tables === 'differ')
    const names = new Set(differing.map(({ name }) => name))
    for (const name of this.#apart.keys()) if (!names.has(name)) this.#apart.delete(name)
    for (const name of names) if (!this.#apart.has(name)) this.#apart.set(name, nowMs)
    const { isCurrent, isHeld } = this.#parts.plane.publisher // resumed tables are held on purpose
    this.#staleSinceMs = isCurrent || isHeld ? null : this.#staleSinceMs ?? nowMs
  }

  /** Returns null if the daemon has not run long enough. */
  growth(): Growth | null {
    const now = this.#sample()
    const before = this.#samples.findLast(({ atMs }) => now.atMs - atMs >= GROWTH_MS)
    return before === undefined ? null : growthOf(before, now)
  }

  /** See lagShareOf(). */
  lagShare(): number {
    return lagShareOf(this.#samples)
  }

  /** The peers whose tables have differed from this node's for at least `forMs`. */
  apartFor(forMs: number): string[] {
    this.#note()
    return [...this.#apart].filter(([, sinceMs]) => this.#parts.clock.nowMs() - sinceMs >= forMs).map(([name]) => name)
  }

  /** How long the packet workers have had outdated tables. */
  staleMs(): number {
    this.#note()
    return this.#staleSinceMs === null ? 0 : this.#parts.clock.nowMs() - this.#staleSinceMs
  }

  #sample(): Sample {
    const { datapath, queueDrops } = this.#parts.plane
    return {
      atMs: this.#parts.clock.nowMs(), counters: datapath.counts(),
      drops: { ...datapath.drops(), tap_queue_full: queueDrops.total },
      strayed: strayedOf(readOrEmpty('/proc/net/netstat')), workersMs: workersOf('/proc/self/task', this.#helpers),
      laggedMs: this.#parts.state.link?.lag.totalMs ?? 0,
    }
  }
}

export function growthOf(before: Sample, now: Sample): Growth {
  const passedMs = now.atMs - before.atMs
  const since = (of: (sample: Sample) => Readonly<Record<string, number>>) => (name: string): number =>
    Math.max(0, (of(now)[name] ?? 0) - (of(before)[name] ?? 0))
  const loads = [...now.workersMs].map(([thread, ms]) => (ms - (before.workersMs.get(thread) ?? ms)) / passedMs)
  return {
    seconds: Math.round(passedMs / 1000), drops: since(({ drops }) => drops),
    counter: since(({ counters }) => counters), strayed: now.strayed - before.strayed, load: Math.max(0, ...loads),
  }
}

/** The share of the time in which the daemon lagged, in the interval with the least lag. So a single pause does not count. */
export function lagShareOf(samples: readonly Pick<Sample, 'atMs' | 'laggedMs'>[]): number {
  if (samples.length < SAMPLES_MAX) return 0
  const shares = samples.slice(1).map(({ atMs, laggedMs }, n) =>
    (laggedMs - samples[n]!.laggedMs) / Math.max(LOOK_MS, atMs - samples[n]!.atMs))
  return Math.max(0, Math.min(1, ...shares))
}

/** @param netstat the content of /proc/net/netstat: a line of names, then a line of numbers */
export function strayedOf(netstat: string): number {
  const [names = [], numbers = []] = netstat.split('\n').filter(line => line.startsWith('TcpExt:'))
    .map(line => line.split(' '))
  return Number(numbers[names.indexOf('IPReversePathFilter')] ?? 0)
}

/**
 * Threads that Node made for workers; the packet workers are by far the busiest of them.
 * @param helpers collects Node's own threads, which last as long as the process and need not be read again
 */
export function workersOf(directory: string, helpers: Set<string>): Map<string, number> {
  return new Map(listOrEmpty(directory).filter(thread => !helpers.has(thread)).flatMap(thread => {
    const [, name = '', rest = ''] = /^\d+ \((.*)\) (.*)/.exec(readOrEmpty(`${directory}/${thread}/stat`)) ?? []
    if (/^(?:node-V8Worker|libuv-worker|DelayedTask|SignalInspector)/.test(name)) helpers.add(thread)
    if (name !== 'WorkerThread') return []
    const fields = rest.split(' ')
    return [[thread, (Number(fields[11]) + Number(fields[12])) * TICK_MS] as const]
  }))
}
