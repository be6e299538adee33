// Computes rates and recent drops from the nodes' cumulative counters.
import type { DropItem, FlowItem, LinkItem, View } from './model.ts'

/** One node's counters. Links are by peer, summed over all networks. */
export type Reading = Readonly<{
  node: string
  /** The node's monotonic clock. */
  monotonicMs: number
  links: readonly Readonly<{ peer: string; inOctets: number; outOctets: number }>[]
  drops: Readonly<Record<string, number>>
}>
export type Traffic = Pick<View, 'links' | 'flows' | 'drops'>

/** How long a drop is shown. */
export const DROPS_SHOWN_MS = 60_000
/** The web UI shows two significant digits; more would make every poll a change. */
const FIGURES = 2

type Growth = Readonly<{ atMs: number; node: string; reason: string; frames: number }>

/** Shared by all browsers. Drops from before the first poll are not reported. */
export class TrafficMeter {
  #before = new Map<string, Reading>()
  #growths: Growth[] = []

  /** @param nowMs this machine's clock */
  read(readings: readonly Reading[], nowMs: number): Traffic {
    const links = new Map<string, LinkItem>()
    const flows = new Map<string, FlowItem>()
    this.#growths = this.#growths.filter(({ atMs }) => nowMs - atMs < DROPS_SHOWN_MS)
    for (const reading of readings) {
      const { node } = reading
      const before = this.#before.get(node)
      const seconds = (reading.monotonicMs - (before?.monotonicMs ?? Infinity)) / 1000
      if (before === undefined || !(seconds > 0)) continue
      for (const { bits, peer } of ratesOf(before, reading, seconds, 'outOctets')) {
        if (bits > 0) links.set(`${node} ${peer}`, { from: node, to: peer, bits: rounded(bits) })
      }
      const sum = (way: Way): number => rounded(ratesOf(before, reading, seconds, way)
        .reduce((all, { bits }) => all + bits, 0))
      flows.set(node, { in: sum('inOctets'), out: sum('outOctets') })
      for (const [reason, frames] of growthOf(before.drops, reading.drops)) {
        this.#growths.push({ atMs: nowMs, node, reason, frames })
      }
    }
    this.#before = new Map(readings.map(reading => [reading.node, reading]))
    return { links, flows, drops: summed(this.#growths) }
  }
}

type Way = 'inOctets' | 'outOctets'

function octetsByPeer({ links }: Reading, way: Way): Map<string, number> {
  const sums = new Map<string, number>()
  for (const link of links) sums.set(link.peer, (sums.get(link.peer) ?? 0) + link[way])
  return sums
}

function ratesOf(before: Reading, now: Reading, seconds: number, way: Way): { peer: string; bits: number }[] {
  const old = octetsByPeer(before, way)
  return [...octetsByPeer(now, way)].map(([peer, octets]) =>
    ({ peer, bits: Math.max(0, octets - (old.get(peer) ?? 0)) * 8 / seconds }))
}

/** A counter that has decreased was reset. */
function growthOf(before: Reading['drops'], now: Reading['drops']): [reason: string, frames: number][] {
  return Object.entries(now).map(([reason, frames]): [string, number] => {
    const old = before[reason] ?? 0
    return [reason, frames < old ? frames : frames - old]
  }).filter(([, frames]) => frames > 0)
}

function summed(growths: readonly Growth[]): Map<string, DropItem> {
  const sums = new Map<string, DropItem>()
  for (const { frames, node, reason } of growths) {
    const key = `${node} ${reason}`
    sums.set(key, { node, reason, frames: (sums.get(key)?.frames ?? 0) + frames })
  }
  return sums
}

/** 1_834_221 -> 1_800_000 */
function rounded(value: number): number {
  return value < 1 ? 0 : Number(value.toPrecision(FIGURES))
}
