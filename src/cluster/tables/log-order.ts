// The order of the managers' rows. Once a cluster has had voters, each such row carries a position in the managers'
// log: that of its entry if it was agreed, and otherwise the latest that its writer knew. The higher position wins.
//
// One row, that of the voters, lists the points at which the order restarted: when voting started, and at each forced
// new cluster, which starts an epoch far above all earlier positions. It makes a row void that
// - has a position which an epoch has skipped, so only deposed managers can have written it; or
// - needs a majority, and was written without one after such a point by a manager that had not seen it.
// Every node with the same voters row thus refuses the same rows, in whatever order they arrive.
import { z } from 'zod'
import { parseJson } from '../../base/parse-json.ts'
import { type Mark, markOf, type Row } from './rows.ts'

/** The oldest is forgotten. */
export const STARTS_MAX = 32
/** An epoch starts at least twice this far above the last position of the previous one. */
export const EPOCH_POSITIONS = 2 ** 31

const position = z.int().min(0)
export const orderShape = z.object({
  position,
  /** Absent: rows carry no positions. `after` is the last valid position before the start, and `ms` its stamp. */
  starts: z.array(z.object({ position, after: position, ms: z.int().min(0) })).max(STARTS_MAX).optional(),
})
export type OrderRow = z.output<typeof orderShape>

type Place = Pick<Row, 'key' | 'table'>
type Write = Pick<Row, 'key' | 'table' | 'value'>

export type OrderOptions = Readonly<{
  /** Of the voters row. */
  table: string
  key: string
  needsMajority: (place: Place) => boolean
  /** Whether this node would write it as a manager. */
  isManagers: (place: Place) => boolean
}>

const NO_ORDER: OrderRow = { position: 0 }

export class LogOrder {
  readonly #options: OrderOptions | undefined
  #order = NO_ORDER
  #newest = 0
  #isChanged = false

  constructor(options: OrderOptions | undefined) {
    this.#options = options
  }

  /** The latest position of this epoch that a row has shown. */
  get newest(): number {
    return Math.max(this.#newest, this.#order.position)
  }

  /** For every row that is stored. */
  note(row: Row): void {
    if (this.isOrderRow(row)) {
      this.#order = orderOf(row)
      this.#isChanged = true
    }
    const at = markOf(row)?.position ?? 0
    // A deposed manager must not adopt a new epoch before it has the row that deposes it.
    if (at > this.#newest && at < this.#order.position + EPOCH_POSITIONS && !this.isVoid(row)) this.#newest = at
  }

  /** Whether the voters row has changed, so that every stored row must be judged and noted again. */
  takeChange(): boolean {
    const isChanged = this.#isChanged
    this.#isChanged = false
    return isChanged
  }

  isOrderRow({ key, table }: Place): boolean {
    return table === this.#options?.table && key === this.#options.key
  }

  /** Whether the row needs no majority even where there are voters. */
  isDerived(place: Place): boolean {
    return this.#options?.needsMajority(place) === false
  }

  /** @param by a voters row that is not stored yet */
  isVoid(row: Row, by?: Row): boolean {
    const order = by === undefined ? this.#order : orderOf(by)
    const mark = markOf(row)
    // It is judged by its content, because a voters row without a mark ends the order.
    if (this.isOrderRow(row))
      return (mark !== null || order.starts !== undefined) && orderOf(row).position < order.position
    if (order.starts === undefined) return false
    const at = mark?.position ?? 0
    const lacksMajority = mark?.isAgreed !== true && this.#options!.needsMajority(row)
    return order.starts.some(start =>
      at < start.position && (at > start.after || (lacksMajority && row.stamp.ms > start.ms))
    )
  }

  /**
   * The marks of rows that this node writes together. A voters row among them applies to all.
   * @param agreedAt the position of their entry
   */
  marksOf(writes: readonly Write[], agreedAt?: number): (write: Write) => Mark | null {
    const written = writes.find(write => this.isOrderRow(write))
    const order = written === undefined ? this.#order : orderOf(written)
    const mark = { position: agreedAt ?? Math.max(this.newest, order.position), isAgreed: agreedAt !== undefined }
    return write => order.starts !== undefined && this.#options!.isManagers(write) ? mark : null
  }
}

function orderOf({ value }: Pick<Write, 'value'>): OrderRow {
  return (value && parseJson(Buffer.from(value).toString(), orderShape)) ?? NO_ORDER
}
