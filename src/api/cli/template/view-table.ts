// "table TEMPLATE" for objects without predefined columns: the template's field names become the headings.
import { tableText } from '../table.ts'
import { compileTemplate } from './template.ts'

const TABLE = 'table '

/**
 * @returns null if `format` is not a table format
 * @throws UsageError if it is malformed
 */
export function viewTable(format: string): ((views: readonly unknown[]) => string) | null {
  if (!format.startsWith(TABLE)) return null
  const source = format.slice(TABLE.length)
  const template = compileTemplate(source)
  const heading = source.split(/\\t|\t/).map(headingOf)
  return views => tableText(heading, views.map(view => template(view).split('\t')))
}

/** "{{json .wayOut.firstSeen}}" -> "FIRST SEEN" */
function headingOf(cell: string): string {
  const field = [...cell.matchAll(/\.([A-Za-z]\w*)/g)].at(-1)?.[1] ?? ''
  return field.replaceAll(/(?<=[a-z\d])(?=[A-Z])/g, ' ').toUpperCase()
}
