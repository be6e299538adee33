// How far the clocks of machines are apart, told by what goes from one to the other: followed packets,
// questions and their answers. As NTP does it, but with many ways between many clocks.

/** Something left one machine and came to another; each says when by its own clock. */
export type Crossing = Readonly<{ from: string; to: string; sentMs: number; receivedMs: number }>

/**
 * What the clock of a machine is ahead of the reference: surely between the two. With ways in one
 * direction only one of them is infinite, and there is a bound, but no number.
 */
export type Ahead = Readonly<{ leastMs: number; mostMs: number }>

/**
 * Two clocks may drift apart by so much: 50 parts per million each. So an old crossing says less than a new one,
 * and the order of any two in that stays what it is.
 */
const DRIFT = 1e-4
/** Of the quickest crossings of a way so many are kept, because some may prove wrong. */
const KEPT_MAX = 8
/** What is known is worked out anew after this, because it grows old. */
const SOLVED_MS = 1000

/** Sums in another order differ in their last digits. */
const ROUNDING_MS = 1e-5

const UNKNOWN: Ahead = { leastMs: -Infinity, mostMs: Infinity }

/** What the quickest crossings took, each less the drift until it was made; the least first. */
type Way = number[]

export class Clocks {
  readonly #reference: string
  /** By sender, then by receiver. */
  readonly #ways = new Map<string, Map<string, Way>>()
  #ahead: ReadonlyMap<string, Ahead> | null = null
  #solvedMs = 0
  #nowMs = 0

  /** @param reference the machine against whose clock all others are told */
  constructor(reference: string) {
    this.#reference = reference
  }

  /** @param nowMs monotonic, of one clock for all calls: what is old says less */
  note({ from, to, sentMs, receivedMs }: Crossing, nowMs: number): void {
    if (from === to) return
    this.#nowMs = nowMs
    if (nowMs - this.#solvedMs > SOLVED_MS) this.#ahead = null
    const ways = this.#ways.get(from) ?? new Map<string, Way>()
    this.#ways.set(from, ways)
    const way = ways.get(to) ?? []
    ways.set(to, way)
    const ms = receivedMs - sentMs - DRIFT * nowMs
    const at = way.findIndex(other => ms < other)
    if (at < 0 && way.length >= KEPT_MAX) return
    way.splice(at < 0 ? way.length : at, 0, ms)
    if (way.length > KEPT_MAX) way.pop()
    this.#ahead = null
  }

  /** A machine that was started anew has another clock. */
  forget(node: string): void {
    this.#ways.delete(node)
    for (const ways of this.#ways.values()) ways.delete(node)
    this.#ahead = null
  }

  /** Subtract the middle from times of `node`, and no crossing arrives before it was sent. */
  of(node: string): Ahead {
    if (node === this.#reference) return { leastMs: 0, mostMs: 0 }
    if (this.#ahead === null) {
      this.#ahead = this.#solve()
      this.#solvedMs = this.#nowMs
    }
    return this.#ahead.get(node) ?? UNKNOWN
  }

  /**
   * A crossing from a to b says: b is ahead of a by no more than it took. So the shortest paths from
   * the reference give what a clock is ahead at most, those to it what it is behind at most; and the
   * middles of both contradict no crossing between any two others.
   */
  #solve(): ReadonlyMap<string, Ahead> {
    const edges = this.#edges()
    const all = aheadBy(this.#reference, edges)
    if (all !== null) return all
    // Over three and more machines the crossings contradict each other: only direct ones count.
    return aheadBy(this.#reference, edges.filter(({ from, to }) =>
      from === this.#reference || to === this.#reference)) ?? new Map()
  }

  #edges(): Edge[] {
    const driftMs = DRIFT * this.#nowMs
    const edges: Edge[] = []
    for (const [from, ways] of this.#ways) {
      for (const [to, way] of ways) {
        const back = this.#ways.get(to)?.get(from)
        if (back !== undefined) throwWrongAway(way, back, driftMs)
        if (way.length > 0) edges.push({ from, to, ms: way[0]! + driftMs })
      }
    }
    return edges
  }
}

/** The best single number for it: the middle, or with one bound only that one; null: nothing is known. */
export function middleMs({ leastMs, mostMs }: Ahead): number | null {
  if (Number.isFinite(leastMs) && Number.isFinite(mostMs)) return (leastMs + mostMs) / 2
  if (Number.isFinite(mostMs)) return mostMs
  return Number.isFinite(leastMs) ? leastMs : null
}

/** How far the middle may be wrong; null: one way only, or nothing is known. */
export function boundMs({ leastMs, mostMs }: Ahead): number | null {
  const ms = (mostMs - leastMs) / 2
  return Number.isFinite(ms) ? ms : null
}

type Edge = Readonly<{ from: string; to: string; ms: number }>

/**
 * There and back together take no less than nothing. Where they seem to, a packet was taken for
 * another one: as few as possible go, so that the first of both agree.
 */
function throwWrongAway(there: Way, back: Way, driftMs: number): void {
  const agree = (n: number, m: number): boolean => there[n]! + back[m]! + 2 * driftMs >= -ROUNDING_MS
  for (let gone = 0; gone < there.length + back.length; gone++) {
    for (let n = Math.max(0, gone - back.length + 1); n <= gone && n < there.length; n++) {
      if (!agree(n, gone - n)) continue
      there.splice(0, n)
      back.splice(0, gone - n)
      return
    }
  }
  there.length = 0
  back.length = 0
}

/** Bellman-Ford; null when there is a way round that takes less than nothing. */
function shortest(from: string, edges: readonly Edge[]): Map<string, number> | null {
  const distances = new Map([[from, 0]])
  const nodes = new Set(edges.flatMap(edge => [edge.from, edge.to])).size
  for (let round = 0; round <= nodes; round++) {
    let isDone = true
    for (const edge of edges) {
      const begin = distances.get(edge.from)
      if (begin === undefined) continue
      const ms = begin + edge.ms
      if (ms >= (distances.get(edge.to) ?? Infinity) - ROUNDING_MS) continue
      distances.set(edge.to, ms)
      isDone = false
    }
    if (isDone) return distances
  }
  return null
}

/** null: the edges contradict each other. */
function aheadBy(reference: string, edges: readonly Edge[]): Map<string, Ahead> | null {
  const most = shortest(reference, edges)
  const least = shortest(reference, edges.map(({ from, to, ms }) => ({ from: to, to: from, ms })))
  if (most === null || least === null) return null
  return new Map([...most.keys(), ...least.keys()].map(node =>
    [node, { leastMs: -(least.get(node) ?? Infinity), mostMs: most.get(node) ?? Infinity }]))
}
