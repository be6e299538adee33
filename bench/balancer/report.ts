// The report of bench/balance: medians, plausibility checks and Markdown tables.
import { type Balancer, BACKENDS, type Way } from './balancers.ts'
import type { Machine } from '../common/machine.ts'
import { conditionLines, ratioCell, tableOf } from '../common/markdown.ts'
import { FOREIGN_CORES_MAX } from '../common/quiet.ts'
import { type Figure, figureOf, ratioOf } from '../tunnel/report.ts'

export type BalanceRow = 'connections' | 'p99' | 'failed' | 'share' | 'bulk'

type Row = Readonly<{
  key: BalanceRow
  title: string
  unit: string
  digits: number
  /** What --smoke accepts of who has two backends */
  sane: readonly [least: number, most: number]
  /** null: no ratio is shown */
  better: 'higher' | 'lower' | null
}>

const EVEN_PERCENT = 100 / BACKENDS

const ROWS: readonly Row[] = [
  { key: 'connections', title: 'New connections', unit: '/s', digits: 0, sane: [200, 1e6], better: 'higher' },
  { key: 'p99', title: 'Connection duration, p99', unit: 'us', digits: 0, sane: [10, 1e6], better: 'lower' },
  { key: 'failed', title: 'Failed connections', unit: '', digits: 0, sane: [0, 0], better: null },
  { key: 'share', title: 'Share of the busier backend', unit: '%', digits: 1,
    sane: [EVEN_PERCENT, EVEN_PERCENT + 5], better: null },
  { key: 'bulk', title: 'TCP, 1 stream', unit: 'Gbit/s', digits: 2, sane: [0.1, 400], better: 'higher' },
]
const REFERENCES = ['nftables', 'haproxy']
const WAY_TITLES: Readonly<Record<Way, string>> = { vip: 'Virtual IP', ingress: 'Published port' }
const WAY_PATHS: Readonly<Record<Way, string>> = {
  vip: 'An endpoint on host 1 connects to a VIP with two backends on host 2.',
  ingress: 'Host 1 connects over the underlay to port 8080 of host 2. The two backends are on host 1.',
}

export type BalanceSample = Readonly<{
  way: Way
  subject: string
  round: number
  row: BalanceRow
  value: number
  foreignCores: number
}>

export type BalanceFailure = Readonly<{
  way: Way; subject: string; round: number; message: string
}>

type Figures = Partial<Record<BalanceRow, Figure>>

export type BalanceReport = Readonly<{
  when: string
  mode: string
  rounds: number
  seconds: number
  atOnce: number
  subjects: readonly string[]
  machine: Machine
  versions: Readonly<Record<string, string>>
  repeated: number
  disturbed: number
  figures: Readonly<Record<string, Readonly<Record<string, Figures>>>>
  failures: readonly BalanceFailure[]
}>

type Run = Omit<BalanceReport, 'figures' | 'disturbed'>

export function balanceReportOf(
  run: Run, ways: readonly Way[], samples: readonly BalanceSample[],
): BalanceReport {
  const figures: Record<string, Record<string, Figures>> = {}
  for (const way of ways) {
    const bySubject: Record<string, Figures> = figures[way] = {}
    for (const subject of run.subjects) {
      const own = samples.filter(sample => sample.way === way && sample.subject === subject)
      const rows = ROWS.map(row => [row, own.filter(sample => sample.row === row.key)] as const)
      bySubject[subject] = Object.fromEntries(rows.filter(([, taken]) => taken.length > 0)
        .map(([row, taken]) => [row.key, figureOf(row.unit, taken)]))
    }
  }
  const disturbed = samples.filter(sample => sample.foreignCores > FOREIGN_CORES_MAX).length
  return { ...run, disturbed, figures }
}

/** What no sound run has: empty when there is nothing. */
export function faultsOf(report: BalanceReport, balancers: readonly Balancer[]): string[] {
  const faults = report.failures.map(({ way, subject, message }) => `${way} ${subject}: ${message}`)
  for (const [way, bySubject] of Object.entries(report.figures)) {
    for (const { name, ways, backends } of balancers) {
      if (!ways.includes(way as Way)) continue
      for (const { key, sane: [least, most], unit } of ROWS) {
        if (key === 'share' && backends !== BACKENDS) continue
        const { min = NaN, max = NaN } = bySubject[name]?.[key] ?? {}
        if (min >= least && max <= most) continue
        if (report.failures.some(one => one.way === way && one.subject === name)) continue
        faults.push(`${way} ${name} ${key}: ${min} to ${max} ${unit}, expected ${least} to ${most}`)
      }
    }
  }
  return faults
}

export function balanceTextOf(report: BalanceReport, balancers: readonly Balancer[]): string {
  return [
    `Measured on ${report.when.slice(0, 10)} in ${report.mode} mode. Values are medians of ${report.rounds} `
    + `${report.rounds === 1 ? 'round' : 'rounds'}.`, '',
    ...conditionLines(report), '',
    ...Object.keys(report.figures).flatMap(way => sectionOf(report, way as Way)),
    '## Subjects and metrics', '',
    ...balancers.map(({ name, about }) => `- ${name}: ${about}.`),
    `- One client keeps ${report.atOnce} connections in progress. Each sends and receives 64 bytes, and the server `
    + 'closes it.',
    '- Failed connections were refused, reset or unfinished after 3 s. They are summed over all rounds.',
    '- TCP throughput is measured at the server.',
    '- The client, balancers and backends share the CPUs.',
    ...report.failures.map(({ way, subject, round, message }) =>
      `- FAILED: ${way} ${subject}, round ${round + 1}: ${message}`), '',
  ].join('\n')
}

function sectionOf(report: BalanceReport, way: Way): string[] {
  const figure = (subject: string, key: BalanceRow) => report.figures[way]?.[subject]?.[key]
  const subjects = report.subjects.filter(subject => ROWS.some(({ key }) => figure(subject, key) !== undefined))
  const references = subjects.includes('tapmesh') ? REFERENCES.filter(other => subjects.includes(other)) : []
  const lines = ROWS.map(row => [
    row.title, row.unit,
    ...subjects.map(subject => cellOf(row, figure(subject, row.key))),
    ...references.map(other => row.better === null ? ''
      : ratioCell(ratioOf(figure('tapmesh', row.key)?.median, figure(other, row.key)?.median), row.better)),
  ])
  const head = ['Metric', 'Unit', ...subjects, ...references.map(other => `tapmesh ÷ ${other}`)]
  return [`## ${WAY_TITLES[way]}`, '', WAY_PATHS[way], '', ...tableOf([head, ...lines]), '']
}

function cellOf(row: Row, figure: Figure | undefined): string {
  if (figure === undefined) return ''
  // A median would hide a failure in one round.
  if (row.key === 'failed') return String(figure.values.reduce((sum, one) => sum + one, 0))
  return figure.median.toFixed(row.digits)
}
