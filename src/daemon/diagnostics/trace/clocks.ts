// Estimates the offsets between the clocks of nodes from the messages between them: packets, requests and responses.
// The method is NTP's, extended to a graph of many clocks.

/** A message from one node to another, with the time at each end by that node's own clock. */
export type Transit = Readonly<{ from: string; to: string; sentMs: number; receivedMs: number }>

/**
 * Bounds on how far a node's clock is ahead of the reference clock. With transits in only one direction, one bound is
 * infinite.
 */
export type Offset = Readonly<{ minMs: number; maxMs: number }>

/**
 * The maximum relative drift of two clocks, at 50 ppm each. It loosens all bounds at the same rate, so samples keep
 * their order as they age.
 */
const DRIFT = 1e-4
/** The number of fastest transits kept for each direction, because some may prove to be mismatches. */
const KEPT_MAX = 8
/** The offsets are recomputed after this time, to account for drift. */
const SOLVED_MS = 1000

/** The tolerance for floating-point rounding. */
const ROUNDING_MS = 1e-5

const UNKNOWN: Offset = { minMs: -Infinity, maxMs: Infinity }

/** The apparent durations of the fastest transits, each minus the drift up to its time, in ascending order. */
type Samples = number[]

export class ClockOffsets {
  readonly #reference: string
  /** By sender, then by receiver. */
  readonly #samples = new Map<string, Map<string, Samples>>()
  #offsets: ReadonlyMap<string, Offset> | null = null
  #solvedMs = 0
  #nowMs = 0

  /** @param reference the node to whose clock all offsets are relative */
  constructor(reference: string) {
    this.#reference = reference
  }

  /** @param nowMs from the same monotonic clock in all calls; older samples give looser bounds */
  add({ from, to, sentMs, receivedMs }: Transit, nowMs: number): void {
    if (from === to) return
    this.#nowMs = nowMs
    if (nowMs - this.#solvedMs > SOLVED_MS) this.#offsets = null
    const samples = this.#samples.getOrInsertComputed(from, () => new Map()).getOrInsert(to, [])
    const ms = receivedMs - sentMs - DRIFT * nowMs
    const at = samples.findIndex(other => ms < other)
    if (at < 0 && samples.length >= KEPT_MAX) return
    samples.splice(at < 0 ? samples.length : at, 0, ms)
    if (samples.length > KEPT_MAX) samples.pop()
    this.#offsets = null
  }

  /** Discards the samples of a node that has rebooted, and so has a new monotonic clock. */
  forget(node: string): void {
    this.#samples.delete(node)
    for (const byReceiver of this.#samples.values()) byReceiver.delete(node)
    this.#offsets = null
  }

  /** If the midpoint is subtracted from the node's timestamps, no message arrives before it was sent. */
  of(node: string): Offset {
    if (node === this.#reference) return { minMs: 0, maxMs: 0 }
    if (this.#offsets === null) {
      this.#offsets = this.#solve()
      this.#solvedMs = this.#nowMs
    }
    return this.#offsets.get(node) ?? UNKNOWN
  }

  /**
   * A transit from a to b shows that b is ahead of a by at most its apparent duration. The shortest paths from the
   * reference therefore give the upper bounds, and those to it the lower bounds. The midpoints are consistent with
   * every transit between any two nodes.
   */
  #solve(): ReadonlyMap<string, Offset> {
    const edges = this.#edges()
    const all = offsetsFrom(this.#reference, edges)
    if (all !== null) return all
    // The transits contradict each other over three or more nodes, so use only those to and from the reference.
    return offsetsFrom(this.#reference,
      edges.filter(({ from, to }) => from === this.#reference || to === this.#reference)) ?? new Map()
  }

  #edges(): Edge[] {
    const driftMs = DRIFT * this.#nowMs
    const edges: Edge[] = []
    for (const [from, byReceiver] of this.#samples) {
      for (const [to, samples] of byReceiver) {
        const back = this.#samples.get(to)?.get(from)
        if (back !== undefined) discardMismatches(samples, back, driftMs)
        if (samples.length > 0) edges.push({ from, to, ms: samples[0]! + driftMs })
      }
    }
    return edges
  }
}

/** The best estimate: the midpoint, or the only finite bound; null if there is none. */
export function middleMs({ minMs, maxMs }: Offset): number | null {
  if (Number.isFinite(minMs) && Number.isFinite(maxMs)) return (minMs + maxMs) / 2
  if (Number.isFinite(maxMs)) return maxMs
  return Number.isFinite(minMs) ? minMs : null
}

/** The maximum error of the midpoint; null unless both bounds are finite. */
export function boundMs({ minMs, maxMs }: Offset): number | null {
  const ms = (maxMs - minMs) / 2
  return Number.isFinite(ms) ? ms : null
}

type Edge = Readonly<{ from: string; to: string; ms: number }>

/**
 * A round trip cannot take negative time. If it appears to, two different packets were matched. This discards as few
 * samples as possible, until the fastest ones of both directions agree.
 */
function discardMismatches(forward: Samples, back: Samples, driftMs: number): void {
  const agree = (n: number, m: number): boolean => forward[n]! + back[m]! + 2 * driftMs >= -ROUNDING_MS
  for (let discarded = 0; discarded < forward.length + back.length; discarded++) {
    for (let n = Math.max(0, discarded - back.length + 1); n <= discarded && n < forward.length; n++) {
      if (!agree(n, discarded - n)) continue
      forward.splice(0, n)
      back.splice(0, discarded - n)
      return
    }
  }
  forward.length = 0
  back.length = 0
}

/** Bellman-Ford. Returns null if there is a negative cycle. */
function shortest(from: string, edges: readonly Edge[]): Map<string, number> | null {
  const distances = new Map([[from, 0]])
  const nodes = new Set(edges.flatMap(edge => [edge.from, edge.to])).size
  for (let round = 0; round <= nodes; round++) {
    let isDone = true
    for (const edge of edges) {
      const distance = distances.get(edge.from)
      if (distance === undefined) continue
      const ms = distance + edge.ms
      if (ms >= (distances.get(edge.to) ?? Infinity) - ROUNDING_MS) continue
      distances.set(edge.to, ms)
      isDone = false
    }
    if (isDone) return distances
  }
  return null
}

/** Returns null if the edges contradict each other. */
function offsetsFrom(reference: string, edges: readonly Edge[]): Map<string, Offset> | null {
  const upper = shortest(reference, edges)
  const lower = shortest(reference, edges.map(({ from, to, ms }) => ({ from: to, to: from, ms })))
  if (upper === null || lower === null) return null
  return new Map(
    [...upper.keys(), ...lower.keys()].map(
      node => [node, { minMs: -(lower.get(node) ?? Infinity), maxMs: upper.get(node) ?? Infinity }],
    ),
  )
}
