// Round-trip statistics of one path: combines several probes, and formats them as a table row.
import type { PingView } from '../../client.ts'

export type PingLine = NonNullable<PingView['underlay']>

export const PING_HEADING = ['PATH', 'LOSS', 'MIN', 'AVG', 'MAX']

export function addPingLine(sum: PingLine, next: PingLine): PingLine {
  const sent = sum.sent + next.sent
  if (next.received === 0) return { ...sum, sent }
  if (sum.received === 0) return { ...next, sent }
  const received = sum.received + next.received
  return {
    sent, received,
    minMs: Math.min(sum.minMs, next.minMs), maxMs: Math.max(sum.maxMs, next.maxMs),
    avgMs: (sum.avgMs * sum.received + next.avgMs * next.received) / received,
  }
}

/** @param line null if the path was not measured */
export function lineCells(name: string, line: PingLine | null): string[] {
  return line === null ? [name, '-', '-', '-', '-'] : [
    name, `${Math.round((1 - line.received / line.sent) * 100)} %`,
    ...[line.minMs, line.avgMs, line.maxMs].map(ms => line.received === 0 ? '-' : `${ms.toFixed(2)} ms`),
  ]
}
