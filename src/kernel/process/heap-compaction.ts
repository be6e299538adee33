// Compacts the main thread's heap after it has grown, while the daemon is idle. V8 does so itself only 30 seconds after
// the start, and after a growth of 10 MB. Its flags for this are no alternative: they apply to the packet workers too,
// and they make V8 reject the compiled code of Node's own modules, which slows every start.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { setEnvironmentData } from 'node:worker_threads'
import koffi from 'koffi'
import { HAS_CHANGED_V8_FLAGS } from '../../base/changed-flags.ts'
import { type Cancel, systemClock } from '../../base/clock.ts'

/** A new node is about to join and to start tasks. It would have to compile the discarded bytecode again for that. */
export const START_DELAY_MS = 5 * 60_000
const CHECK_INTERVAL_MS = 10_000
/** V8 discards the bytecode that has not run for six collections, such as that of the start. */
const FIRST_COLLECTIONS = 7
const FIRST_INTERVAL_MS = 2000
const GROWTH_BYTES_MIN = 3 << 20
/** The last step of a collection is a pause that grows with the heap, so larger heaps are left to V8. */
const USED_BYTES_MAX = 64 << 20
/** Of one CPU since the previous check, which includes the previous collection and the packet workers. */
const IDLE_SHARE_MAX = 0.2
/** v8::MemoryPressureLevel::kModerate starts an incremental collection; kCritical would block the thread. */
const PRESSURE_MODERATE = 1

/** `activeMs`: the CPU time of the process until `nowMs`. */
export type HeapState = Readonly<{ residentBytes: number; usedBytes: number; activeMs: number; nowMs: number }>

function readOwnHeap(): HeapState {
  const { total_physical_size: residentBytes, used_heap_size: usedBytes } = getHeapStatistics()
  const { system, user } = process.cpuUsage()
  return { residentBytes, usedBytes, activeMs: (system + user) / 1000, nowMs: performance.now() }
}

/** @returns null if this Node does not export the functions of v8::Isolate */
export function bindCollector(): (() => void) | null {
  try {
    const node = koffi.load(null)
    const isolate: unknown = node.func('void *_ZN2v87Isolate10GetCurrentEv()')()
    const notify = node.func('void _ZN2v87Isolate26MemoryPressureNotificationENS_19MemoryPressureLevelE(void *, int)')
    return () => {
      // Otherwise a function that has run a few times keeps its machine code, and with it its bytecode. The flag is set
      // this late because V8 then rejects cached bytecode. It stays set: clearing it during a collection is not safe.
      setEnvironmentData(HAS_CHANGED_V8_FLAGS, true)
      setFlagsFromString('--flush-baseline-code')
      // From another thread, V8 schedules the collection. A direct call would start it on koffi's own stack.
      notify.async(isolate, PRESSURE_MODERATE, () => {})
    }
  } catch {
    return null
  }
}

/** @returns stops it */
export function startHeapCompaction(
  { clock = systemClock, collect = bindCollector(), readHeap = readOwnHeap } = {},
): Cancel {
  let owed = FIRST_COLLECTIONS
  let smallestBytes = Infinity
  let previous = readHeap()
  let cancel = clock.every(START_DELAY_MS, check)
  function check(): void {
    const heap = readHeap()
    const isIdle = heap.activeMs - previous.activeMs <= IDLE_SHARE_MAX * (heap.nowMs - previous.nowMs)
    previous = heap
    smallestBytes = Math.min(smallestBytes, heap.residentBytes)
    if (heap.usedBytes > USED_BYTES_MAX) owed = 0
    else if (isIdle && (owed > 0 || heap.residentBytes - smallestBytes >= GROWTH_BYTES_MIN)) {
      owed = Math.max(owed - 1, 0)
      smallestBytes = heap.residentBytes
      collect?.()
    }
    cancel()
    cancel = clock.every(owed > 0 ? FIRST_INTERVAL_MS : CHECK_INTERVAL_MS, check)
  }
  return () => cancel()
}
