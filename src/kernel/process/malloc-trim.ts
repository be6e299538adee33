// Returns freed memory to the kernel. V8 needs ten megabytes or more to optimise one large function, on any of its
// threads and at any time, and glibc would keep each thread's peak permanently.
import { M_TRIM_THRESHOLD } from '../constants.ts'
import { mallocTrim, mallopt } from '../syscalls.ts'

const TRIM_INTERVAL_MS = 10_000
/**
 * The free space at the top of a thread's arena, which malloc_trim(3) leaves alone. Unless set, the threshold rises:
 * mallopt(3).
 */
const FREE_TOP_OCTETS_MAX = 512 << 10

/** @returns a function that stops it */
export function startMallocTrim(intervalMs = TRIM_INTERVAL_MS): () => void {
  mallopt(M_TRIM_THRESHOLD, FREE_TOP_OCTETS_MAX)
  const timer = setInterval(() => mallocTrim(0), intervalMs).unref()
  return () => clearInterval(timer)
}
