// The replicated tables as the state that managers agree on. An entry carries ordinary signed rows. They enter the tables,
// and so gossip, only when the entry is chosen. There its position orders them: see tables/log-order.ts.
import { ConflictError, LimitError } from '../../base/errors.ts'
import { compareText } from '../../base/text.ts'
import type { TablesEvent, Write } from '../tables/events.ts'
import { OctetReader, OctetWriter } from '../tables/octets.ts'
import { type AgedRow, readRow, writeRow } from '../tables/row-codec.ts'
import { compareStamps, type Row } from '../tables/rows.ts'
import type { Tables } from '../tables/tables.ts'
import { ENTRY_BYTES_MAX } from './messages.ts'

/** Of a row's key, stamp and proof. */
const ROW_OVERHEAD_BYTES = 1024

type Parts = Readonly<{
  tables: Tables
  step: (event: TablesEvent) => void
  nowMs: () => number
  /** The tables with agreed rows. */
  names: readonly string[]
}>

/** An upper bound of what these rows take of an entry. */
export function entryBytes(writes: readonly Write[]): number {
  return writes.reduce((sum, { value }) => sum + (value?.length ?? 0) + ROW_OVERHEAD_BYTES, 0)
}

export class AgreedRows {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Stamps and signs the rows of the entry at this position, without writing them.
   * @returns an empty string if they would change nothing
   * @throws what the tables throw for these writes; LimitError; as check()
   */
  encode(writes: readonly Write[], position?: number): string {
    const bytes = entryBytes(writes)
    if (bytes > ENTRY_BYTES_MAX) {
      throw new LimitError(`the change takes ${bytes} bytes (maximum ${ENTRY_BYTES_MAX}); make it in several steps`)
    }
    const { nowMs, tables } = this.#parts
    return encodeRows(this.#checked(tables.stamp(nowMs(), writes, position).map(row => ({ row, ageMs: 0 }))))
  }

  /** The latest position that a row has shown. */
  get newestPosition(): number {
    return this.#parts.tables.order.newest
  }

  /** For the start of an order: no row that it must keep has a later stamp. */
  get latestStampMs(): number {
    return this.#parts.tables.latestStampMs(this.#parts.nowMs())
  }

  /** Whether a voters row among these would make a row void that is valid now. */
  wouldVoid(encoded: string): boolean {
    const { names, tables, tables: { order } } = this.#parts
    const next = decodeRows(encoded).find(({ row }) => order.isOrderRow(row))?.row
    return next !== undefined && names.some(name =>
      [...tables.allRows(name)]
        .some(({ row }) => !order.isOrderRow(row) && order.isVoid(row, next) && !order.isVoid(row))
    )
  }

  /** @throws ConflictError if the tables would hold back a row without a position, because its stamp is in the future */
  check(encoded: string): void {
    this.#checked(decodeRows(encoded))
  }

  /** Whether check() would throw. */
  isEarly(encoded: string): boolean {
    const { nowMs, tables } = this.#parts
    return decodeRows(encoded).some(({ row }) => tables.isEarly(nowMs(), row))
  }

  /** @param isNews send the rows to other nodes at once @throws as check() */
  adopt(encoded: string, isNews = false): void {
    this.#parts.step({ type: 'agreed', rows: this.#checked(decodeRows(encoded)), isNews })
  }

  /** Whether gossip has brought one of these rows, which proves that their entry was chosen. */
  hasAny(encoded: string): boolean {
    return decodeRows(encoded).some(({ row: { key, stamp, table } }) => {
      const known = this.current({ table, key })
      return known !== null && compareStamps(known.stamp, stamp) === 0
    })
  }

  /** It may be a tombstone. */
  current({ key, table }: Pick<Write, 'key' | 'table'>): Row | null {
    return this.#parts.tables.latest(table, key)
  }

  /** All rows and tombstones, in pages. @param after the `next` of the previous page */
  page(after: string | null): { rows: string[]; next: string | null } {
    const { names, tables } = this.#parts
    // The voters row comes first, because it decides which of the others are valid.
    const rest = names.flatMap(name =>
      Array.from(tables.allRows(name),
        ({ row }) => ({ row, id: tables.order.isOrderRow(row) ? '' : `${name}/${row.key}` }))
    )
      .filter(({ id }) => after === null || compareText(id, after) > 0)
      .sort((a, b) => compareText(a.id, b.id))
    let count = 0
    for (let bytes = 0; count < rest.length && bytes < ENTRY_BYTES_MAX / 2; count += 1) {
      bytes += entryBytes([rest[count]!.row])
    }
    const rows = rest.slice(0, count).map(({ row }) => ({ row, ageMs: tables.ageMs(row) }))
    return { rows: [encodeRows(rows)], next: count < rest.length ? rest[count - 1]!.id : null }
  }

  #checked(rows: AgedRow[]): AgedRow[] {
    const { nowMs, tables } = this.#parts
    const early = rows.find(({ row }) => tables.isEarly(nowMs(), row))?.row
    if (early === undefined) return rows
    throw new ConflictError(
      `a change is stamped ${new Date(early.stamp.ms).toISOString()}, which is in the future; synchronize the clocks`,
    )
  }
}

function encodeRows(rows: readonly AgedRow[]): string {
  const writer = new OctetWriter()
  for (const { ageMs, row } of rows) {
    writer.text(row.table)
    writeRow(writer, row, ageMs)
  }
  return Buffer.from(writer.done()).toString('base64')
}

export function joinRows(parts: readonly string[]): string {
  return Buffer.concat(parts.map(part => Buffer.from(part, 'base64'))).toString('base64')
}

export function decodeRows(encoded: string): AgedRow[] {
  const reader = new OctetReader(Buffer.from(encoded, 'base64'))
  const rows: AgedRow[] = []
  while (reader.left > 0) rows.push(readRow(reader, reader.text(), reader.u8()))
  if (!reader.isGood) throw new ConflictError('a manager sent malformed rows')
  return rows
}
