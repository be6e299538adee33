// Decides which path is probed next. Searches and repeats of lost probes go first. Routine probes, which only confirm
// what is known, share a budget that does not depend on the number of paths.
import { Agenda } from '../../base/agenda.ts'
import { TokenBucket } from '../../base/token-bucket.ts'

/** Up to this many paths, routine probes never wait. */
export const UNBUDGETED_PATHS_MAX = 10
/** What those paths take. In one turn, a path sends the probes that are due: a large one, a small one, or both. */
export const ROUTINE_TURNS_PER_SECOND = 2
const ROUTINE_BURST = 4
/** After this many turns of paths in use, an idle one gets a turn. */
const USED_TURNS_MAX = 3

export type Scheduled = Readonly<{ name: string; address: string; sendMs: number; isUrgent: boolean }>

export class ProbeSchedule<Path extends Scheduled> {
  readonly #paths: ReadonlyMap<string, Path>
  /** The paths that are not due yet. */
  readonly #later = new Agenda()
  /** Those that are due, each queue in the order of arrival. */
  readonly #due = { urgent: new Set<Path>(), used: new Set<Path>(), idle: new Set<Path>() }
  readonly #budget = new TokenBucket(ROUTINE_TURNS_PER_SECOND, ROUTINE_BURST)
  #inUse: ReadonlySet<string> = new Set()
  #usedTurns = 0

  /** @param paths by name; call update() after each change */
  constructor(paths: ReadonlyMap<string, Path>) {
    this.#paths = paths
  }

  /** When take() may return a path. */
  get nextMs(): number {
    const { idle, urgent, used } = this.#due
    if (urgent.size > 0) return -Infinity
    if (this.#paths.size === 0) return Infinity
    return Math.min(this.#later.nextMs, used.size + idle.size > 0 ? this.#budget.nextMs() : Infinity)
  }

  /** A path was added or removed, or has changed. It keeps its place if it stays in the same queue. */
  update(path: Path, nowMs: number): void {
    const exists = this.#paths.get(path.name) === path
    const wanted = exists && path.sendMs <= nowMs ? this.#queueOf(path) : null
    for (const queue of Object.values(this.#due)) if (queue !== wanted) queue.delete(path)
    if (wanted !== null) wanted.add(path)
    else if (exists) this.#later.markAt(path.name, path.sendMs)
  }

  /** @param addresses those that carry traffic now */
  setInUse(addresses: ReadonlySet<string>, nowMs: number): void {
    this.#inUse = addresses
    for (const path of [...this.#due.used, ...this.#due.idle]) this.update(path, nowMs)
  }

  /** The path whose turn it is. Send its probes, and then call update(). */
  take(nowMs: number): Path | undefined {
    for (const name of this.#later.take(nowMs)) {
      const path = this.#paths.get(name)
      if (path !== undefined) this.update(path, nowMs)
    }
    const { idle, urgent, used } = this.#due
    if (urgent.size > 0) return urgent.values().next().value
    if (used.size + idle.size === 0 || !this.#budget.take(nowMs)) return undefined
    const isIdleTurn = used.size === 0 || (idle.size > 0 && this.#usedTurns >= USED_TURNS_MAX)
    this.#usedTurns = isIdleTurn ? 0 : this.#usedTurns + 1
    return (isIdleTurn ? idle : used).values().next().value
  }

  #queueOf({ address, isUrgent }: Path): Set<Path> {
    if (isUrgent || this.#paths.size <= UNBUDGETED_PATHS_MAX) return this.#due.urgent
    return this.#inUse.has(address) ? this.#due.used : this.#due.idle
  }
}
