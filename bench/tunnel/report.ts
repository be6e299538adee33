// Reduces samples to a report of medians and ratios.
import type { Setting } from '../common/hosts.ts'
import type { Machine } from '../common/machine.ts'
import type { Mode } from './plan.ts'
import { FOREIGN_CORES_MAX } from '../common/quiet.ts'
import { median } from '../common/statistics.ts'
import { type RoundRatio, roundRatiosOf } from './ratios.ts'
import type { RowKey } from './rows.ts'
import { ROWS } from './rows.ts'
import type { Failure, Outcome, Sample } from './session.ts'

const OURS = 'tapmesh'
const REFERENCES = { '': 'kvxlan', _br: 'kvxlan-br' } as const
const COMPARED = { ...REFERENCES, _limit: 'limit', _before: 'before' } as const
const SEALED = 'sealed'

export type Figure = Readonly<{
  unit: string
  median: number
  min: number
  max: number
  values: readonly number[]
  /** Processors that others kept busy while each value was taken */
  foreignCores: readonly number[]
}>

type Figures = Partial<Record<RowKey, Figure>>

export type Report = Readonly<{
  when: string
  mode: Mode
  settings: readonly Setting[]
  subjects: readonly string[]
  seconds: number
  /** Of these, spent waiting for others who measured */
  waitedSeconds: number
  machine: Machine
  versions: Readonly<Record<string, string>>
  notes: readonly string[]
  repeated: number
  /** Values taken while others used more than the allowed share of a processor */
  disturbed: number
  ratios: Readonly<Record<string, number>>
  byRound?: readonly RoundRatio[]
  figures: Readonly<Record<string, Readonly<Record<string, Figures>>>>
  failures: readonly Failure[]
}>

/** For programs: what the keys of the JSON mean. */
const NOTES = [
  'Setting A: the underlay veth pair with default offloads. B: tso, gso, gro, tx and rx off. C: a program that '
  + 'copies single frames between two TAPs.',
  'byRound holds the lower quartile, median and upper quartile of ratios within each round.',
  'A ratio is the median of tapmesh divided by that of a reference: kvxlan for ROW_SETTING, kvxlan-br for '
  + 'ROW_SETTING_br, and the named subject for ROW_SETTING_limit and '
  + 'ROW_SETTING_before. ROW_SETTING_sealed divides encrypted by unencrypted tapmesh, and ROW_SETTING_sealed_peer by '
  + 'the best other encrypted tunnel.',
  'Higher is better, except for ping*, rr_p50, rr_p99, *_loss, cpu, cpu_tunnel and rss.',
  'udp64 is the received rate at full load; udp64_clean is the highest rate with under 1% loss.',
  'ping is the median at 10 ms intervals on an otherwise idle machine; ping_1ms at 1 ms intervals.',
  'cpu is the time of all CPUs per GB of the single TCP stream, including load tools and interrupts '
  + 'and excluding unrelated processes.',
]

type Run = Readonly<{
  when: string
  mode: Mode
  settings: readonly Setting[]
  subjects: readonly string[]
  encryptingPeers: readonly string[]
  machine: Machine
  versions: Readonly<Record<string, string>>
}>

export function reportOf(run: Run, outcome: Outcome): Report {
  const { encryptingPeers, ...said } = run
  const figures: Record<string, Record<string, Figures>> = {}
  for (const setting of run.settings) {
    const bySubject: Record<string, Figures> = figures[setting] = {}
    for (const subject of run.subjects) {
      bySubject[subject] = figuresOf(outcome.samples.filter(sample => {
        return sample.setting === setting && sample.subject === subject
      }))
    }
  }
  const disturbed = outcome.samples.filter(sample => sample.foreignCores > FOREIGN_CORES_MAX).length
  return {
    ...said, seconds: round(outcome.seconds), waitedSeconds: round(outcome.waitedSeconds),
    notes: NOTES, repeated: outcome.repeated, disturbed,
    ratios: ratiosOf(figures, encryptingPeers), byRound: roundRatiosOf(outcome.samples), figures,
    failures: outcome.failures,
  }
}

function figuresOf(samples: readonly Sample[]): Figures {
  const figures: Figures = {}
  for (const { key, unit } of ROWS) {
    const taken = samples.filter(sample => sample.row === key)
    if (taken.length > 0) figures[key] = figureOf(unit, taken)
  }
  return figures
}

/** What values of one row, taken one after the other, come to. */
export function figureOf(
  unit: string, taken: readonly Pick<Sample, 'value' | 'foreignCores'>[],
): Figure {
  const values = taken.map(sample => round(sample.value))
  const foreignCores = taken.map(sample => round(sample.foreignCores))
  const [min, max] = [Math.min(...values), Math.max(...values)]
  return { unit, median: round(median(values)), min, max, values, foreignCores }
}

function ratiosOf(figures: Report['figures'], encryptingPeers: readonly string[]): Record<string, number> {
  const ratios: Record<string, number> = {}
  for (const [setting, bySubject] of Object.entries(figures)) {
    for (const row of ROWS) {
      const medianOf = (subject: string) => bySubject[subject]?.[row.key]?.median
      const compare = (suffix: string, ours: string, others: readonly string[]): void => {
        const theirs = others.map(medianOf).filter(value => value !== undefined)
        const best = row.better === 'higher' ? Math.max(...theirs) : Math.min(...theirs)
        const ratio = theirs.length === 0 ? undefined : ratioOf(medianOf(ours), best)
        if (ratio !== undefined) ratios[`${row.key}_${setting}${suffix}`] = ratio
      }
      for (const [suffix, other] of Object.entries(COMPARED)) compare(suffix, OURS, [other])
      compare('_sealed', SEALED, [OURS])
      compare('_sealed_peer', SEALED, encryptingPeers)
    }
  }
  return ratios
}

export function ratioOf(ours: number | undefined, theirs: number | undefined): number | undefined {
  if (ours === undefined || theirs === undefined || theirs <= 0) return undefined
  return round(ours / theirs)
}

/** Four digits say more than any of these measurements is good for. */
function round(value: number): number {
  return Number(value.toPrecision(4))
}

/** Values of references that no working machine gives; empty when all are sane. */
export function insaneValues(report: Report): string[] {
  const faults: string[] = []
  for (const [setting, bySubject] of Object.entries(report.figures)) {
    for (const [subject, figures] of Object.entries(bySubject)) {
      for (const { key, sane: [least, most], unit } of ROWS) {
        const value = figures[key]?.median
        const kernel = figures.rss === undefined
        if (value === undefined && kernel && (key === 'cpu_tunnel' || key === 'rss')) continue
        if (value !== undefined && value >= least && value <= most) continue
        faults.push(`${setting} ${subject} ${key}: ${value} ${unit}, expected ${least} to ${most}`)
      }
    }
  }
  return faults
}
