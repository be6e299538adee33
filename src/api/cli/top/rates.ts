// Computes per-second rates of links, services and tasks from two traffic readings.
import type { NodeTrafficView, TrafficView } from '../../client.ts'

export type Rates = Readonly<{ inFrames: number; inOctets: number; outFrames: number; outOctets: number }>
export type LinkRate = Rates & Readonly<{ node: string; peer: string; network: string }>
export type TaskRate = Rates & Readonly<{ task: string; node: string; service: string | null; network: string }>
export type ServiceRate = Rates & Readonly<{ service: string; tasks: number }>

type Pair = Readonly<{ before: NodeTrafficView; after: NodeTrafficView; seconds: number }>

/** If both nodes of a pair were queried, the pair gets one row: that of the node whose name sorts first. */
export function linkRates(before: TrafficView, after: TrafficView): LinkRate[] {
  const asked = new Set(after.nodes.map(({ node }) => node))
  return pairsOf(before, after).flatMap(pair => ratesOf(pair, ({ links }) => links,
    ({ network, peer }) => `${network}/${peer}`).map(({ network, peer, ...rates }) =>
    ({ node: pair.after.node, peer, network, ...rates })))
    .filter(({ node, peer }) => node < peer || !asked.has(peer))
}

export function taskRates(before: TrafficView, after: TrafficView): TaskRate[] {
  return pairsOf(before, after).flatMap(pair => ratesOf(pair, ({ tasks }) => tasks,
    ({ network, task }) => `${network}/${task}`).map(({ network, service, task, ...rates }) =>
    ({ task, node: pair.after.node, service, network, ...rates })))
}

/** Sums each service's tasks over all nodes. */
export function serviceRates(before: TrafficView, after: TrafficView): ServiceRate[] {
  const tasks = taskRates(before, after).filter(({ service }) => service !== null)
  return [...Map.groupBy(tasks, ({ service }) => service!)].map(([service, own]) => ({
    service, tasks: new Set(own.map(({ task }) => task)).size,
    ...own.reduce(plus, { inFrames: 0, inOctets: 0, outFrames: 0, outOctets: 0 }),
  }))
}

/** The rates of dropped frames by reason, summed over all nodes. Reasons without new drops are omitted. */
export function dropRates(before: TrafficView, after: TrafficView): Map<string, number> {
  const sums = new Map<string, number>()
  for (const { before: old, after: { drops }, seconds } of pairsOf(before, after)) {
    for (const [reason, count] of Object.entries(drops)) {
      const rate = growth(old.drops[reason] ?? 0, count) / seconds
      if (rate > 0) sums.set(reason, (sums.get(reason) ?? 0) + rate)
    }
  }
  return sums
}

function plus(a: Rates, b: Rates): Rates {
  return { inFrames: a.inFrames + b.inFrames, inOctets: a.inOctets + b.inOctets,
    outFrames: a.outFrames + b.outFrames, outOctets: a.outOctets + b.outOctets }
}

/** The nodes that appear in both readings. */
function pairsOf(before: TrafficView, after: TrafficView): Pair[] {
  const old = new Map(before.nodes.map(node => [node.node, node]))
  return after.nodes.flatMap(now => {
    const then = old.get(now.node)
    const seconds = then === undefined ? 0 : (now.monotonicMs - then.monotonicMs) / 1000
    // The monotonic clock goes back when the machine reboots.
    return then === undefined || seconds <= 0 ? [] : [{ before: then, after: now, seconds }]
  })
}

/** A row that the earlier reading lacks counts from zero. */
function ratesOf<T extends Rates>({ after, before, seconds }: Pair, rowsOf: (node: NodeTrafficView) => readonly T[],
  keyOf: (row: T) => string): T[] {
  const old = new Map(rowsOf(before).map(row => [keyOf(row), row]))
  return rowsOf(after).map(row => {
    const then = old.get(keyOf(row))
    const rate = (name: keyof Rates): number => growth(then?.[name] ?? 0, row[name]) / seconds
    return { ...row, inFrames: rate('inFrames'), inOctets: rate('inOctets'), outFrames: rate('outFrames'),
      outOctets: rate('outOctets') }
  })
}

/** A counter that has decreased was reset. */
function growth(before: number, after: number): number {
  return after < before ? after : after - before
}
