// hot: compacts the heap of a packet worker while it has no traffic. V8 never does so itself: the worker makes too little
// garbage to start a collection, and never returns to the event loop, where V8 would finish an incremental one.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** A collection blocks the worker, so it waits until no frame has arrived for at least this long. */
export const QUIET_MS = 60_000
/** Since the previous collection. Only the messages of the main thread make garbage, so collections are rare. */
const GROWTH_BYTES_MIN = 2 << 20

export class IdleCompaction {
  readonly #dueMs = new Float64Array(1)
  readonly #collect: () => boolean
  readonly #residentBytes: () => number
  #frames = -1
  #compactedBytes = 0

  /** @param collect returns false if it has to be tried again */
  constructor(collect: () => boolean, residentBytes = makeResidentBytes) {
    this.#collect = collect
    this.#residentBytes = residentBytes
  }

  /**
   * Call it after each batch of frames.
   * @param nowMs has one element
   * @param frames the lower 32 bits of a counter of received frames
   */
  update(nowMs: Float64Array, frames: number): void {
    if (nowMs[0]! < this.#dueMs[0]!) return
    this.#dueMs[0] = nowMs[0]! + QUIET_MS
    const wasQuiet = frames === this.#frames
    this.#frames = frames
    if (!wasQuiet || this.#residentBytes() - this.#compactedBytes < GROWTH_BYTES_MIN) return
    if (this.#collect()) this.#compactedBytes = this.#residentBytes()
  }
}

function makeResidentBytes(): number {
  return getHeapStatistics().total_physical_size
}

/**
 * A collection of this kind also shrinks the heap. It is forced, so it does not age the bytecode of the packet path.
 * @returns false if another thread has cleared the flag meanwhile
 */
export function makeHeapCompact(): boolean {
  const gc = globalThis.gc ?? makeCollector()
  gc?.({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  return gc !== undefined
}

/** The flag is cleared again, because V8 rejects cached bytecode that was compiled with other flags. */
function makeCollector(): NodeJS.GCFunction | undefined {
  setFlagsFromString('--expose-gc')
  const gc = runInNewContext('globalThis.gc') as NodeJS.GCFunction | undefined
  setFlagsFromString('--no-expose-gc')
  return gc
}
