// Groups published ports for the host's kernel: a long run of consecutive ports becomes one range, so that a media
// server's thousand ports need one rule and no socket.
import { compareText } from '../../../base/text.ts'
import { type Binding, hostLabel, portLabel } from '../../../cluster/services/spec/port-claims.ts'

export type Steered = Binding & Readonly<{ protocol: 'tcp' | 'udp'; published: number }>

/** From `first` to `last`, inclusive. */
export type SteeredRange = Binding & Readonly<{ protocol: 'tcp' | 'udp'; first: number; last: number }>

/** Runs of up to this many ports are steered, and each held by a socket, one by one. */
export const SINGLE_PORTS_MAX = 32

/** "8080/tcp" */
export function portKey({ protocol, published }: Steered): string {
  return `${published}/${protocol}`
}

export function isLoopback({ hostIp }: Binding): boolean {
  return hostIp === '::1' || hostIp?.startsWith('127.') === true
}

/** Groups ports, given in any order, into ranges of more than SINGLE_PORTS_MAX and single ports. */
export function steeredRanges(ports: readonly Steered[]): SteeredRange[] {
  return [...Map.groupBy(ports, hostLabel).values()].flatMap(own => rangesAt(own[0]!, own))
}

export function portsIn(ranges: readonly SteeredRange[]): Steered[] {
  return ranges.flatMap(({ first, last, ...range }) =>
    Array.from({ length: last - first + 1 }, (_, n) => ({ ...range, published: first + n })))
}

function rangesAt({ family, hostIp }: Binding, ports: readonly Steered[]): SteeredRange[] {
  const sorted = ports.toSorted((a, b) => compareText(a.protocol, b.protocol) || a.published - b.published)
  const runs: (Omit<SteeredRange, 'last'> & { last: number })[] = []
  for (const { protocol, published } of sorted) {
    const run = runs.at(-1)
    if (run?.protocol === protocol && published === run.last + 1) run.last = published
    else runs.push({ protocol, first: published, last: published, hostIp, family })
  }
  return runs.flatMap(run => isWide(run) ? [run]
    : Array.from({ length: run.last - run.first + 1 }, (_, n) =>
      ({ ...run, first: run.first + n, last: run.first + n })))
}

/** The portLabel() of each port that is part of a range. */
export function widePorts(ports: readonly Steered[]): ReadonlySet<string> {
  return new Set(portsIn(steeredRanges(ports).filter(isWide)).map(portLabel))
}

function isWide({ first, last }: SteeredRange): boolean {
  return last - first + 1 > SINGLE_PORTS_MAX
}
