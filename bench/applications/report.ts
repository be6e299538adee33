// The Markdown tables of bench/apps.
import { conditionLines, tableOf } from '../common/markdown.ts'
import { estimate, median, ratios } from '../common/statistics.ts'
import { type Layout, LAYOUTS } from './conditions.ts'
import { newerRelease } from './peers.ts'
import { type AppsReport, type Result, resultOf } from './results.ts'
import { type Row, ROWS } from './rows.ts'

const LAYOUT_TITLES: Readonly<Record<Layout, string>> = { separate: 'One core for each host', shared: 'Shared cores' }

export function threeDigits(value: number): string {
  return value.toLocaleString('en-US', { minimumSignificantDigits: 3, maximumSignificantDigits: 3 })
}

/** The median of the turns' ratios, with its confidence interval. */
export function ratioOf(values: readonly number[], reference: readonly number[]): string {
  const { high, low, median: middle } = estimate(ratios(values, reference))
  return `${middle.toFixed(2)} [${low.toFixed(2)}–${high.toFixed(2)}]`
}

export function appsTextOf(report: AppsReport): string {
  const { failures, rounds, turnMs, turns, versions, when } = report
  return [
    `Measured on ${
      when.slice(0, 10)
    }. Rounds: ${rounds}, each with ${turns} turns of ${turnMs} ms for a row and subject.`,
    "A ratio is the median of the turns' ratios, with its [95% confidence interval]. For ping, lower is better.",
    '',
    ...conditionLines(report),
    ...Object.entries(versions).flatMap(([name, version]) => {
      const newest = newerRelease(name, version)
      return newest === null ? [] : [`- **${name} ${version} is outdated.** Put ${newest} or later first in PATH.`]
    }),
    ...failures.map(({ layout, message, round, row }) => `- FAILED: ${layout} ${row}, round ${round + 1}: ${message}`),
    '',
    ...LAYOUTS.flatMap(layout => sectionOf(report, layout)),
    ...memorySectionOf(report),
  ].join('\n')
}

/** The median memory of a subject on one host, in MB. */
export function megabytesOf({ memory }: AppsReport, subject: string,
  host: 1 | 2): readonly [own: number, files: number] {
  const samples = memory.filter(sample => sample.subject === subject && sample.host === host)
  return [median(samples.map(one => one.privateBytes)) / 1e6, median(samples.map(one => one.fileBytes)) / 1e6]
}

function sectionOf(report: AppsReport, layout: Layout): string[] {
  const rows = ROWS.filter(({ key }) => report.results.some(result => result.layout === layout && result.row === key))
  if (rows.length === 0) return []
  // The encrypted rows have other subjects.
  const groups = [...Map.groupBy(rows, ({ service }) => service.access === 'encrypted').values()]
  return [
    `## ${LAYOUT_TITLES[layout]}`,
    '',
    ...groups.flatMap(group => [...comparisonOf(report, layout, group), '']),
    'The p99 latency, and the CPU time of the whole machine for each request, in µs:',
    '',
    ...tableOf([['', ...report.subjects], ...rows.map(row => [
      row.title,
      ...report.subjects.map(subject => costsOf(row, resultOf(report, layout, row.key, subject))),
    ])]),
    '',
  ]
}

function comparisonOf(report: AppsReport, layout: Layout, rows: readonly Row[]): string[] {
  const subjects = report.subjects.filter(subject => resultOf(report, layout, rows[0]!.key, subject) !== undefined)
  const references = subjects.includes('tapmesh') ? subjects.filter(subject => subject !== 'tapmesh') : []
  return tableOf([['', ...subjects, ...references.map(reference => `tapmesh ÷ ${reference}`)], ...rows.flatMap(row => {
    const valuesOf = (subject: string): readonly number[] => resultOf(report, layout, row.key, subject)!.values
    const medians = [
      row.title,
      ...subjects.map(subject => `${threeDigits(median(valuesOf(subject)))}${row.unit === '/s' ? '' : ' '}${row.unit}`),
      ...references.map(reference => ratioOf(valuesOf('tapmesh'), valuesOf(reference))),
    ]
    if (row.hasDownload !== true) return [medians]
    // A queue that is short most of the time can still have long peaks.
    const p99Of = (subject: string): number => resultOf(report, layout, row.key, subject)!.p99Us
    return [medians, [
      'The same, p99',
      ...subjects.map(subject => `${threeDigits(p99Of(subject))} µs`),
      ...references.map(reference => (p99Of('tapmesh') / p99Of(reference)).toFixed(2)),
    ]]
  })])
}

/** The CPU time means nothing where the machine is kept busy, or is almost idle. */
function costsOf({ isBusy, unit }: Row, result: Result | undefined): string {
  if (result === undefined) return ''
  return [result.p99Us, ...isBusy === true || unit === 'µs' ? [] : [result.cpuUs]].map(threeDigits).join('; ')
}

function memorySectionOf(report: AppsReport): string[] {
  const subjects = report.subjects.filter(subject => report.memory.some(sample => sample.subject === subject))
  if (subjects.length === 0) return []
  const lineOf = (title: string,
    host: 1 | 2): string[] => [title,
    ...subjects.map(subject => megabytesOf(report, subject, host).map(threeDigits).join('; '))]
  return ['## Memory', '', `Private memory and mapped files after the load, in MB. tapmesh is ${report.form}.`, '',
    ...tableOf([['', ...subjects], lineOf('Host 1: manager, clients', 1), lineOf('Host 2: worker, servers', 2)]), '']
}
