// Resolves concurrent changes to the objects of kinds.ts. It adds a history to this node's writes, and compares each row
// that arrives with the one that it replaces. Only the nodes that had the earlier row see both; that row is on their
// disks, so a restart loses nothing. They log a lost change. Managers also record it, and restore the winner.
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { clusterLevel, FEATURES } from '../../../cluster/features/level.ts'
import type { Change, Write } from '../../../cluster/tables/events.ts'
import { rowId } from '../../../cluster/tables/replica.ts'
import { LARGE_VALUE_OCTETS_MAX, type Row, VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import { clusterLevels } from '../../store/records/facts.ts'
import { SHARED_TABLES } from '../../store/records/kinds.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { decodeRow } from '../../store/records/shapes.ts'
import { type Edit, hasHistory, historyOf, mergedHistory, nextHistory, withHistory } from './history.ts'
import { kindOf, type ObjectKind } from './kinds.ts'
import { expiredReports, lostChangeOf, reportWrite, settledReport } from './lost-changes.ts'
import { type Verdict, verdictOf } from './verdict.ts'

type Parts = Readonly<{ clock: Pick<Clock, 'wallMs'>; log: Log }>
type Link = Pick<ClusterLink, 'isManager' | 'records' | 'write'> & Readonly<{ isVoid?: (row: Row) => boolean }>

export class ConflictResolver {
  readonly #parts: Parts
  readonly #link: Link
  /** Of the objects, including deletions, by rowId(). */
  readonly #rows = new Map<string, Row>()
  /** The rows that were replaced since the last resolve(), by rowId(). */
  readonly #replaced = new Map<string, Row>()

  constructor(parts: Parts, link: Link) {
    this.#parts = parts
    this.#link = link
  }

  /** Must be called for every stored row, and then for every change. */
  follow(change: Pick<Change, 'key' | 'new' | 'table'>): void {
    if (kindOf(change) === undefined) return
    const id = rowId(change.table, change.key)
    const before = this.#rows.get(id)
    if (change.new === null) return void this.#rows.delete(id)
    this.#rows.set(id, change.new)
    if (before === undefined || this.#replaced.has(id)) return
    // After the other rows of the same message, and before the followers of the records act on them.
    if (this.#replaced.size === 0) queueMicrotask(() => this.resolve())
    this.#replaced.set(id, before)
  }

  /** The writes with their histories. A command also deletes the report of a change that it repeats. */
  prepare(writes: readonly Write[], origin: 'command' | 'background'): Write[] {
    return writes.flatMap(write => {
      const kind = kindOf(write)
      const { key, table, value } = write
      if (kind === undefined || (value !== null && hasHistory(value))) return write
      const base = this.#rows.get(rowId(table, key))
      const isCreation = base?.value == null && kind.initial === undefined
      const fields = origin === 'background' ? [] : isCreation ? null : editedFields(kind, base, value)
      const settled = settledReport(this.#link.records, write, fields)
      if (value === null) return [write, ...settled]
      const history = nextHistory(base && historyOf(base), editOf(fields), isCreation)
      return [this.#fitting(write, withHistory(value, history)), ...settled]
    })
  }

  resolve(): void {
    const replaced = [...this.#replaced]
    this.#replaced.clear()
    const { clock, log } = this.#parts
    const writes = replaced.flatMap(([id, earlier]) => {
      const later = this.#rows.get(id)
      const kind = kindOf(earlier)!
      const isSettled = later === undefined || later === earlier || this.#link.isVoid?.(earlier) === true
      const verdict = isSettled ? null : verdictOf(kind, earlier, later)
      if (verdict === null) return []
      return [...verdict.winner.row === earlier ? this.#restoration(kind, verdict) : [],
        ...verdict.isLoss ? [this.#report(kind, verdict)] : []]
    })
    if (writes.length === 0 || !this.#link.isManager) return
    try {
      this.#link.write([...expiredReports(this.#link.records, clock.wallMs()), ...writes])
    } catch (err) {
      log.error({ err }, 'failed to resolve concurrent changes; the later ones stay')
    }
  }

  #restoration(kind: ObjectKind, { loser, winner }: Verdict): Write[] {
    const { key, table, value } = winner.row
    const companions = kind.companions?.(key, winner.object, loser.object, this.#parts.clock.wallMs()) ?? []
    if (value === null) return [...companions, { table, key, value }]
    const restored = withHistory(value, mergedHistory(winner.history, loser.history))
    return [...companions, this.#fitting({ table, key, value: withHistory(value, undefined) }, restored)]
  }

  #report(kind: ObjectKind, verdict: Verdict): Write {
    const lost = lostChangeOf(kind, verdict, this.#link.records)
    const { fields, isRemoved, name, node, winner } = lost
    this.#parts.log.warn({ kind: kind.noun, name, manager: node, winner, fields, isRemoved },
      'change overwritten by a concurrent change on another manager; repeat it if still needed')
    return reportWrite(verdict.loser.row, lost)
  }

  /** The history is left out if it would take the row over a size limit. */
  #fitting(bare: Write, value: Uint8Array): Write {
    const mayBeLarge = (): boolean =>
      bare.value!.length > VALUE_OCTETS_MAX
      || (SHARED_TABLES.some(({ allowsLarge, name }) => name === bare.table && allowsLarge)
        && clusterLevel(clusterLevels(this.#link.records)) >= FEATURES.serviceFields)
    const fits = value.length <= VALUE_OCTETS_MAX || (value.length <= LARGE_VALUE_OCTETS_MAX && mayBeLarge())
    return fits ? { ...bare, value } : bare
  }
}

/** Null: the whole object. */
function editedFields(kind: ObjectKind, base: Row | undefined, value: Uint8Array | null): string[] | null {
  const before = base?.value == null ? kind.initial : decodeRow(kind.shape, base.value)
  const after = value && decodeRow(kind.shape, value)
  return before && after ? kind.differences(before, after) : null
}

function editOf(fields: readonly string[] | null): Edit {
  if (fields?.length === 0) return 'none'
  return fields?.every(field => field.startsWith('labels.')) ? 'labels' : 'definition'
}
