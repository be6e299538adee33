// Tables as Docker prints them: no lines, a heading in capitals, columns three spaces apart.
import Table from 'cli-table3'
import { printableLine } from '../../base/text.ts'

export const GAP = '   '
const NO_LINES = {
  top: '', 'top-mid': '', 'top-left': '', 'top-right': '', bottom: '', 'bottom-mid': '',
  'bottom-left': '', 'bottom-right': '', left: '', 'left-mid': '', mid: '', 'mid-mid': '',
  right: '', 'right-mid': '', middle: GAP,
}
const PLAIN = { head: [], border: [], 'padding-left': 0, 'padding-right': 0 }

/** One line for the heading and one per row, without newline at the end. */
export function tableText(heading: string[], rows: readonly (readonly string[])[]): string {
  const cells = rows.map(row => row.map(printableLine))
  const all = [heading, ...cells]
  // The library knows how wide other letters are, and takes half a millisecond for each row.
  const isPlain = all.every(row => row.length === heading.length && row.every(cell => /^[ -~]*$/.test(cell)))
  return (isPlain ? padded(all) : laidOut(heading, cells)).map(line => line.trimEnd()).join('\n')
}

function padded(rows: readonly string[][]): string[] {
  const widths = rows[0]!.map((_, n) => rows.reduce((width, row) => Math.max(width, row[n]!.length), 1))
  return rows.map(row => row.map((cell, n) => cell.padEnd(widths[n]!)).join(GAP))
}

function laidOut(heading: string[], rows: readonly string[][]): string[] {
  const table = new Table({ head: heading, chars: NO_LINES, style: PLAIN })
  for (const row of rows) table.push(row)
  return table.toString().split('\n')
}
