// The report of bench/run as Markdown, for the terminal and for RESULTS.md.
import type { Setting } from '../common/hosts.ts'
import { conditionLines, ratioCell, tableOf } from '../common/markdown.ts'
import type { RoundRatio } from './ratios.ts'
import { type Figure, ratioOf, type Report } from './report.ts'
import { type Row, ROWS, type RowKey } from './rows.ts'

const SETTING_TITLES: Readonly<Record<Setting, string>> = {
  A: 'Underlay offloads on (setting A)',
  B: 'Underlay offloads off (setting B)',
  C: 'A link that carries single frames (setting C)',
}

const SUBJECTS: Readonly<Record<string, string>> = {
  veth: 'the underlay alone',
  kvxlan: 'the kernel VXLAN device as the endpoint',
  'kvxlan-br': 'kernel VXLAN behind a bridge and a veth pair, as in Docker',
  limit: 'a C program that only copies packets between TAP and UDP, as a reference for userspace forwarding',
  tapmesh: 'one packet worker',
  'tapmesh-w2': 'two packet workers',
  'tapmesh-w4': 'four packet workers',
  sealed: 'tapmesh with `--opt encrypted`. 1400-byte datagrams exceed its MTU and are fragmented',
  before: 'tapmesh from the tree given with `--before`',
  'sealed-before': 'the same on an encrypted network',
  nebula: 'with encryption',
  'wireguard-go': 'with encryption',
}
const OTHER_TUNNELS = new Set(['nebula', 'wireguard-go'])

/** `sealed` remains the name in the JSON and on the command line. */
export function labelOf(subject: string): string {
  return subject.replace('sealed', 'encrypted')
}

export function textOf(report: Report): string {
  return [
    `Measured on ${report.when.slice(0, 10)} in ${report.mode} mode. Values are medians of up to `
    + `${roundsMax(report)} rounds; * marks a single sample.`, '',
    ...conditionLines(report), '',
    ...report.settings.flatMap(setting => sectionOf(report, setting)),
    ...ratioSection(report.byRound ?? []),
    '## Subjects and metrics', '',
    ...report.subjects.map(subject => `- ${labelOf(subject)}: ${SUBJECTS[subject] ?? subject}.`),
    ...report.subjects.some(subject => OTHER_TUNNELS.has(subject))
      ? ['- The figures of other tunnels apply to the versions listed above. Newer releases may be much faster.'] : [],
    '- Setting B disables tso, gso, gro, tx and rx on the veth pair.',
    ...report.settings.includes('C')
      ? ['- In setting C a program copies every frame between two TAPs, and shares the CPUs with the subjects.'] : [],
    '- "Under 1% loss" is the highest rate at which less than 1% of the datagrams are lost.',
    '- Request/response uses one connection. Pings run on an otherwise idle machine.',
    '- CPU time is per GB of the single TCP stream. "Whole machine" includes the load tools and interrupts.',
    ...report.failures.map(({ setting, subject, round, message }) => {
      return `- FAILED: ${setting} ${subject}, round ${round + 1}: ${message}`
    }), '',
  ].join('\n')
}

/** One line for each target that this run could check. */
export function targetsOf({ byRound = [] }: Report): string {
  return byRound.map(ratio => {
    const { quartiles: [, median], target } = ratio
    if (target === undefined) return ''
    const isFloor = rowOf(ratio).better === 'higher'
    const isMet = isFloor ? median >= target : median <= target
    return `Target ${isMet ? 'met' : 'missed'}: ${rowOf(ratio).title}, setting `
      + `${ratio.setting}: ${median.toFixed(2)} of ${ratio.reference} (at ${isFloor ? 'least' : 'most'} ${target})\n`
  }).join('')
}

function rowOf({ row }: RoundRatio): Row {
  return ROWS.find(({ key }) => key === row)!
}

function ratioSection(ratios: readonly RoundRatio[]): string[] {
  if (ratios.length === 0) return []
  return ['## Ratios within each round', '', ...tableOf([
    ['Metric', 'Setting', 'Subjects', 'Median', 'Quartiles', 'Rounds'],
    ...ratios.map(ratio => {
      const [lower, median, upper] = ratio.quartiles
      return [rowOf(ratio).title, ratio.setting, `${labelOf(ratio.subject)} ÷ ${labelOf(ratio.reference)}`,
        ratioCell(median, rowOf(ratio).better, [lower, upper]),
        ratio.rounds === 1 ? '' : `${lower.toFixed(2)}–${upper.toFixed(2)}`, String(ratio.rounds)]
    }),
  ]), '']
}

function roundsMax({ figures }: Report): number {
  const all = Object.values(figures).flatMap(bySubject => Object.values(bySubject)).flatMap(one => Object.values(one))
  return Math.max(0, ...all.map(figure => figure.values.length))
}

function sectionOf(report: Report, setting: Setting): string[] {
  const main = report.subjects.filter(subject => !OTHER_TUNNELS.has(subject))
  const others = report.subjects.filter(subject => OTHER_TUNNELS.has(subject))
  return [
    `## ${SETTING_TITLES[setting]}`, '',
    ...main.length === 0 ? [] : [...tableFor(report, setting, main), ''],
    ...others.length === 0 ? [] : ['Other userspace tunnels:', '', ...tableFor(report, setting, others), ''],
  ]
}

function tableFor(report: Report, setting: Setting, subjects: readonly string[]): string[] {
  const figure = (subject: string, key: RowKey) => report.figures[setting]?.[subject]?.[key]
  const references = subjects.includes('tapmesh') ? ['kvxlan', 'before'].filter(one => subjects.includes(one)) : []
  // A row that only `limit` has compares nothing. Loss is shown beside its packet rate.
  const compared = subjects.length > 1 ? subjects.filter(subject => subject !== 'limit') : subjects
  const rows = ROWS.filter(({ key }) => !key.endsWith('_loss') && compared.some(one => figure(one, key) !== undefined))
  return tableOf([
    ['Metric', 'Unit', ...subjects.map(labelOf), ...references.map(other => `tapmesh ÷ ${other}`)],
    ...rows.map(row => [
      row.title, row.unit,
      ...subjects.map(subject =>
        cellOf(row, figure(subject, row.key), figure(subject, `${row.key}_loss` as RowKey))),
      ...references.map(other =>
        ratioCell(ratioOf(figure('tapmesh', row.key)?.median, figure(other, row.key)?.median), row.better)),
    ]),
  ])
}

function cellOf(row: Row, figure: Figure | undefined, loss: Figure | undefined): string {
  if (figure === undefined) return ''
  return figure.median.toFixed(row.digits) + (figure.values.length === 1 ? '*' : '')
    + (loss === undefined ? '' : ` (${loss.median.toFixed(1)}% loss)`)
}
