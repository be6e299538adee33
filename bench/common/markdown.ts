// The parts that the benchmark reports share: tables, ratios and the description of the machine.
import type { Machine } from './machine.ts'

export type Conditions = Readonly<{
  machine: Machine
  versions: Readonly<Record<string, string>>
  /** Absent: the benchmark does not measure it. */
  disturbed?: number
}>

/** @param lines the heading first. Columns are padded, so the table is also readable on a terminal. */
export function tableOf(lines: readonly (readonly string[])[]): string[] {
  const widths = (lines[0] ?? []).map((_, column) => {
    return Math.max(...lines.map(line => line[column]?.length ?? 0))
  })
  const drawn = lines.map(line => {
    return `| ${line.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`
  })
  const rule = `|${widths.map(width => '-'.repeat(width + 2)).join('|')}|`
  return [drawn[0] ?? '', rule, ...drawn.slice(1)]
}

/**
 * A ratio and whether it favours the dividend, such as "0.43× (worse)". Empty if there is no ratio.
 * @param spread its lower and upper quartile. If they include 1 as printed, the rounds disagree, so it has no label.
 */
export function ratioCell(
  ratio: number | undefined,
  better: 'higher' | 'lower',
  spread?: readonly [number, number],
): string {
  if (ratio === undefined) return ''
  const shown = ratio.toFixed(2)
  if (spread !== undefined && Number(spread[0].toFixed(2)) <= 1 && Number(spread[1].toFixed(2)) >= 1) return `${shown}×`
  if (shown === '1.00') return `${shown}× (equal)`
  return `${shown}× (${(ratio > 1) === (better === 'higher') ? 'better' : 'worse'})`
}

export function conditionLines({ machine, versions, disturbed }: Conditions): string[] {
  return [
    `- Machine: ${machine.cores} cores (${machine.processor}), ${machine.memoryGb} GB, Linux ${machine.kernel}. `
    + `A system call takes ${machine.systemCallNs} ns, and a round trip to a sleeping thread ${machine.wakeMicros} µs.`,
    `- Software: ${Object.entries(versions).map(([name, version]) => `${name} ${version}`).join(', ')}.`,
    ...disturbed === undefined ? [] : [`- Samples disturbed by other processes: ${disturbed}.`],
  ]
}
