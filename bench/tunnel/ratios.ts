// The ratios that tapmesh is judged by, taken round by round, and their targets.
import type { Setting } from '../common/hosts.ts'
import { quartiles } from '../common/statistics.ts'
import type { RowKey } from './rows.ts'
import type { Sample } from './session.ts'

type Comparison = Readonly<{ setting: Setting; row: RowKey; subject: string; reference: string; target?: number }>

export type RoundRatio = Comparison & Readonly<{ rounds: number; quartiles: readonly [number, number, number] }>

const COMPARISONS: readonly Comparison[] = [
  { setting: 'A', row: 'tcp1', subject: 'tapmesh', reference: 'limit', target: 0.8 },
  { setting: 'B', row: 'tcp1', subject: 'tapmesh', reference: 'kvxlan', target: 0.7 },
  { setting: 'C', row: 'tcp1', subject: 'tapmesh', reference: 'kvxlan' },
  { setting: 'A', row: 'rr', subject: 'tapmesh', reference: 'limit', target: 0.75 },
  { setting: 'A', row: 'ping', subject: 'tapmesh', reference: 'limit', target: 1.4 },
  { setting: 'A', row: 'tcp1', subject: 'sealed', reference: 'wireguard-go' },
  { setting: 'A', row: 'rr', subject: 'tapmesh', reference: 'kvxlan-br' },
  { setting: 'A', row: 'ping', subject: 'tapmesh', reference: 'kvxlan-br' },
  { setting: 'A', row: 'tcp1', subject: 'tapmesh', reference: 'kvxlan-br' },
  { setting: 'C', row: 'tcp1', subject: 'tapmesh', reference: 'kvxlan-br' },
]

const EARLIER: Readonly<Record<string, string>> = { tapmesh: 'before', sealed: 'sealed-before' }

/** The comparisons above, and every row against `--before`, where both subjects ran in the same round. */
export function roundRatiosOf(samples: readonly Sample[]): RoundRatio[] {
  const changes = new Map(samples.flatMap(({ setting, row, subject }) => {
    const reference = EARLIER[subject]
    if (reference === undefined) return []
    return [[`${subject} ${setting} ${row}`, { setting, row, subject, reference }] as const]
  }))
  return [...COMPARISONS, ...changes.values()].flatMap(comparison => {
    const ofRow = samples.filter(({ setting, row }) => setting === comparison.setting && row === comparison.row)
    const ratios = pairedRatios(ofRow, comparison.subject, comparison.reference)
    const [lower, middle, upper] = quartiles(ratios).map(value => Number(value.toPrecision(4)))
    return ratios.length === 0 ? [] : [{ ...comparison, rounds: ratios.length, quartiles: [lower!, middle!, upper!] as const }]
  })
}

/** One ratio for each round in which both subjects have a sample. */
function pairedRatios(
  samples: readonly Pick<Sample, 'subject' | 'round' | 'value'>[], subject: string, reference: string,
): number[] {
  return samples.filter(sample => sample.subject === subject).flatMap(ours => {
    const theirs = samples.find(sample => sample.subject === reference && sample.round === ours.round)
    return theirs === undefined || theirs.value <= 0 ? [] : [ours.value / theirs.value]
  })
}
