// Fits a table to a terminal by wrapping its cells, or else prints each row as a block.
import { printableLine } from '../../base/text.ts'
import { GAP, tableText } from './table.ts'
import { narrowestWidthOf, widthOf, wrapLine } from './wrap.ts'

type Rows = readonly (readonly string[])[]

export function wrappedTableText(heading: string[], rows: Rows, columns: number): string {
  if (columns === Infinity || rows.length === 0) return tableText(heading, rows)
  const all = [heading, ...rows.map(row => row.map(printableLine))]
  const widths = widthsThatFit(all, columns)
  if (widths === null) return blocksText(heading, all.slice(1), columns)
  const [first, ...rest] = all.flatMap(row => {
    const cells = row.map((cell, n) => wrapLine(cell, widths[n]!).split('\n'))
    return Array.from({ length: Math.max(...cells.map(({ length }) => length)) },
      (_, n) => cells.map(cell => cell[n] ?? ''))
  })
  return tableText(first!, rest)
}

/** Narrows the widest column that can wrap until the table fits; null if it never does. */
function widthsThatFit(rows: Rows, columns: number): number[] | null {
  const measure = (of: (cell: string) => number): number[] =>
    rows[0]!.map((_, n) => rows.reduce((width, row) => Math.max(width, of(row[n]!)), 1))
  const widths = measure(widthOf)
  let excess = widths.reduce((sum, width) => sum + GAP.length + width) - columns
  if (excess <= 0) return widths
  const narrowest = measure(narrowestWidthOf)
  for (; excess > 0; excess--) {
    const candidates = widths.map((width, n) => width > narrowest[n]! ? width : 0)
    const widest = Math.max(...candidates)
    if (widest === 0) return null
    widths[candidates.indexOf(widest)] = widest - 1
  }
  return widths
}

function blocksText(heading: readonly string[], rows: Rows, columns: number): string {
  const indent = ' '.repeat(Math.max(...heading.map(widthOf))) + GAP
  const linesOf = (cell: string, n: number): string[] =>
    cell === '' ? [] : [wrapLine(heading[n]!.padEnd(indent.length) + cell.trim(), columns, indent)]
  return rows.map(row => row.flatMap(linesOf).join('\n')).join('\n\n')
}
