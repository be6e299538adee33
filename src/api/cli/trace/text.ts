// Formats a traced packet as text: the verdict, each hop, and the next step.
import { styleText } from 'node:util'
import { microsText, printableLine } from '../../../base/text.ts'
import type { TraceView } from '../../client.ts'
import { wrapAdvice, wrapLine } from '../wrap.ts'
import { detailLines, LABEL_COLUMNS } from './details.ts'

const TIME_COLUMNS = 9
const GOOD: readonly TraceView['verdict'][] = ['answered', 'delivered', 'left']

export type TraceTextOptions = Readonly<{
  /** Show the details of each hop. */
  isVerbose: boolean
  /** For a terminal. */
  hasColour: boolean
  /** The width at which lines wrap. */
  columns?: number
}>

/** @param group the packets that took the same path, including `view`, whose times are shown */
export function traceText(view: TraceView, options: TraceTextOptions, group: readonly TraceView[] = [view]): string {
  const { about, outcome, steps, verdict } = view
  const { columns = Infinity } = options
  const paint = (style: Parameters<typeof styleText>[0], text: string): string =>
    options.hasColour ? styleText(style, text, { validateStream: false }) : text
  const times = group.length === 1 ? '' : `${group.length} × `
  const verdictText = `${outcome}${durationText(group)}`
  const width = Math.max(...steps.map(({ node }) => node.length)) + 3
  const hasTimes = view.startedAt !== null
  const lines = steps.flatMap((step, n): string[] => {
    const node = (n > 0 && steps[n - 1]!.node === step.node ? '' : step.node).padEnd(width)
    const time = !hasTimes ? '' : (step.micros === null ? '' : microsText(step.micros)).padStart(TIME_COLUMNS)
    const isBad = step.what === 'dropped' || step.what === 'missing'
    const text = isBad ? paint('red', printableLine(step.text)) : printableLine(step.text)
    const indent = ' '.repeat(time.length + 2 + width)
    const line = wrapLine(`${time}  ${paint('dim', node)}${text}`, columns, indent)
    const details = (options.isVerbose ? detailLines(step) : []).map(detail =>
      paint(/^[-+*]/.test(detail) ? 'yellow' : 'dim',
        wrapLine(indent + printableLine(detail), columns, indent + ' '.repeat(LABEL_COLUMNS)))
    )
    return [line, ...details]
  })
  return [
    wrapLine(
      `${times}${printableLine(about)}: ${paint(GOOD.includes(verdict) ? 'green' : 'red', printableLine(verdictText))}`,
      columns,
    ),
    ...lines,
    ...nextStepText(view).map(line => wrapAdvice(printableLine(line), columns)),
    ...clocksText(view).map(line => wrapLine(line, columns)),
  ].join('\n')
}

/** The command ends the line, so that it can be copied. The text names a node only if it is another one. */
function nextStepText({ command, commandNode, lookAt }: TraceView): string[] {
  if (lookAt === null) return []
  return [commandNode === undefined || lookAt === command ? `Next step: ${lookAt}`
    : `Next step, on ${commandNode}: ${command}`]
}

/** " in 559 µs", " in 253 µs to 1.14 ms" */
function durationText(group: readonly TraceView[]): string {
  const [{ verdict }] = group as [TraceView]
  if (verdict !== 'answered' && verdict !== 'refused') return ''
  const micros = group.flatMap(one => one.micros === null ? [] : [one.micros])
  if (micros.length === 0) return ''
  const [shortest, longest] = [microsText(Math.min(...micros)), microsText(Math.max(...micros))]
  return ` in ${shortest}${shortest === longest ? '' : ` to ${longest}`}`
}

/** Times across nodes are only as accurate as the alignment of their clocks. */
function clocksText({ clocks, steps }: TraceView): string[] {
  const nodes = clocks.filter(({ node }) => steps.some(step => step.node === node && step.micros !== null))
  if (nodes.length < 2) return []
  const names = printableLine(nodes.map(({ node }) => node).join(' and '))
  const bounds = nodes.map(({ boundMicros }) => boundMicros)
  return [bounds.includes(null) ? `Clock offset between ${names} is not known yet.`
    : `Clocks of ${names} aligned to within ${microsText(Math.max(...bounds.map(Number)))}.`]
}

/** Groups packets by path and outcome, largest group first. */
export function grouped(views: readonly TraceView[]): TraceView[][] {
  const groups = Map.groupBy(views,
    ({ about, outcome, steps }) => JSON.stringify([about, outcome, ...steps.map(({ node, text }) => [node, text])]))
  return [...groups.values()].sort((a, b) => b.length - a.length)
}

/** The packet with the median time. */
export function medianOf(views: readonly TraceView[]): TraceView {
  return views.toSorted((a, b) => (a.micros ?? 0) - (b.micros ?? 0))[views.length >> 1]!
}
