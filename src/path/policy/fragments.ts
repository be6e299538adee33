// hot: the verdicts of first fragments, which the later ones follow
//
// All fragments of a datagram come to one worker (steering.ts). A datagram is known by a keyed hash.
import { FRAGMENT_SECONDS } from '../conntrack/fragments.ts'

const SETS = 1024
const WAYS = 4
/** A hash, then the second in which it expires times four, plus the verdict. */
const WAY_WORDS = 2

export function makeFragmentVerdicts(): Int32Array {
  return new Int32Array(SETS * WAYS * WAY_WORDS)
}

/** The oldest datagram of its set is forgotten. */
export function noteFragmentVerdict(table: Int32Array, hash: number, verdict: number, nowSeconds: number): void {
  const first = (hash & SETS - 1) * WAYS * WAY_WORDS
  for (let at = first + WAYS * WAY_WORDS - 1; at >= first + WAY_WORDS; at--) table[at] = table[at - WAY_WORDS]!
  table[first] = hash
  table[first + 1] = nowSeconds + FRAGMENT_SECONDS << 2 | verdict
}

/** The verdict of the latest first fragment with this hash, or 0. */
export function findFragmentVerdict(table: Int32Array, hash: number, nowSeconds: number): number {
  const first = (hash & SETS - 1) * WAYS * WAY_WORDS
  for (let at = first; at < first + WAYS * WAY_WORDS; at += WAY_WORDS) {
    if (table[at] === hash) return table[at + 1]! >> 2 > nowSeconds ? table[at + 1]! & 3 : 0
  }
  return 0
}
