// How well a node can serve a floating address, as one number that nodes can compare.
//
// A holder hands an address over when another node's offer is lower than its own penalty. The penalty describes this
// moment, so a failure counts at once. The offer also remembers recent failures, so a recovery counts only once it has
// lasted. An offer is thus never lower than the same node's penalty, and nodes that are equally unfit never trade the
// address.

export const IMPEDIMENT_KINDS = ['lan', 'tunnels', 'port', 'task'] as const
export type ImpedimentKind = (typeof IMPEDIMENT_KINDS)[number]

/** For a node of which only the kind is known. The text follows its name. */
export const IMPEDIMENT_TEXTS: Readonly<Record<ImpedimentKind, string>> = {
  lan: 'gets no response from other nodes on the LAN',
  tunnels: 'has closed tunnels',
  port: 'has a published port in use by another program',
  task: 'has no ready task for a port in host mode',
}

/** What an impediment takes from clients. Each loss outweighs those before it, of which at most one concerns the LAN. */
const LOSSES = {
  /** Most tunnels are closed, so a local proxy may not reach its backends. */
  overlay: { weight: 1, max: 1 },
  /** The only task of a service that is published on all addresses. It may well be meant for another node. */
  singleTask: { weight: 2, max: 7 },
  /** Any other service that is published on all addresses. */
  sharedPort: { weight: 0x10, max: 7 },
  /** A service that is published on this address, or that the address names. */
  ownPort: { weight: 0x80, max: 63 },
  /** No other node responds on the LAN, but a router does. */
  nodes: { weight: 0x2000, max: 1 },
  /** Nothing responds on the LAN. */
  lan: { weight: 0x4000, max: 1 },
  /** The same although several nodes were asked, so the fault is surely this node's. */
  isolated: { weight: 0x6000, max: 1 },
} as const
/** An offer can remember several losses of the LAN. */
const PENALTY_MAX = 0x7fff
export type Loss = keyof typeof LOSSES

/** `key` identifies an impediment over time. `isPlanned`: its beginning is no failure. */
export type Impaired = Readonly<{ key: string; loss: Loss; isPlanned?: boolean }>

export type Fitness = Readonly<{
  /** Below 0x8000, as the offer; 0 is a node that serves everything. */
  penalty: number
  offer: number
  impediments: readonly ImpedimentKind[]
  /** A task is waiting to stop, and serves until then. */
  isPlanned?: boolean
}>

export function penaltyOf(impediments: readonly Pick<Impaired, 'loss'>[]): number {
  const total = [...Map.groupBy(impediments, ({ loss }) => loss)]
    .reduce((sum, [loss, { length }]) => sum + LOSSES[loss].weight * Math.min(length, LOSSES[loss].max), 0)
  return Math.min(total, PENALTY_MAX)
}

/** An impediment counts for `firstMs` after its end. That doubles each time it returns within `memoryMs`. */
export const STEADY = { firstMs: 3000, maxMs: 60_000, memoryMs: 300_000 } as const

/** `endedMs` is Infinity while it lasts. */
type Remembered = { loss: Loss; steadyMs: number; endedMs: number; hasFailed: boolean }

/** Turns the impediments of one node for one address into its offer. */
export class Damper {
  readonly #known = new Map<string, Remembered>()

  offer(nowMs: number, impediments: readonly Impaired[]): number {
    const keys = new Set(impediments.map(({ key }) => key))
    for (const [key, one] of this.#known) {
      if (!keys.has(key)) one.endedMs = Math.min(one.endedMs, nowMs)
      if (nowMs >= one.endedMs + STEADY.memoryMs) this.#known.delete(key)
    }
    for (const { isPlanned = false, key, loss } of impediments) {
      const one = this.#known.get(key) ?? { loss, steadyMs: STEADY.firstMs, endedMs: nowMs, hasFailed: false }
      if (one.endedMs < Infinity && !isPlanned) {
        if (one.hasFailed) one.steadyMs = Math.min(2 * one.steadyMs, STEADY.maxMs)
        one.hasFailed = true
      }
      this.#known.set(key, { ...one, loss, endedMs: Infinity })
    }
    return penaltyOf([...this.#known.values()].filter(({ endedMs, steadyMs }) => nowMs < endedMs + steadyMs))
  }
}
