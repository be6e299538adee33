// Represents consecutive published ports as one range, so that a thousand of them fit into a service's row and need
// only one kernel rule.

/** The most ports that one service publishes. */
export const PUBLISHED_PORTS_MAX = 1024

type Published = Readonly<{
  hostIp?: string | undefined; family?: string | undefined
  published: number; target: number; protocol: string; mode: string; source: string; allow?: readonly string[] | undefined
}>
type PortRange<T> = Readonly<{ first: T; count: number }>

/** Groups neighbours in `ports` that differ only in that the published and target ports are one higher. */
export function portRanges<T extends Published>(ports: readonly T[]): PortRange<T>[] {
  const ranges: { first: T; count: number }[] = []
  for (const port of ports) {
    const last = ranges.at(-1)
    if (last !== undefined && continues(last.first, port, last.count)) last.count += 1
    else ranges.push({ first: port, count: 1 })
  }
  return ranges
}

/** The form stored in a row: an entry with `count` represents that many consecutive ports. */
export function storedRanges<T extends Published>(ports: readonly T[]): (T & { count?: number })[] {
  return portRanges(ports).map(({ first, count }) => count === 1 ? first : { ...first, count })
}

/** Expands a range into single ports. */
export function portsOfRange<T extends Readonly<{ published: number; target: number }>>(
  first: T, count: number): T[] {
  return Array.from({ length: count }, (_, n) =>
    ({ ...first, published: first.published + n, target: first.target + n }))
}

function continues(first: Published, port: Published, after: number): boolean {
  return port.published === first.published + after && port.target === first.target + after
    && port.protocol === first.protocol && port.mode === first.mode && port.source === first.source
    && port.hostIp === first.hostIp && port.family === first.family && port.allow?.join() === first.allow?.join()
}
