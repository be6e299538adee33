// The rows that report lost changes to `doctor` and `service inspect` on every node: the last one of each object.
import { truncateForJson } from '../../../base/json-text.ts'
import { COUNTER_BITS } from '../../../cluster/leases/space.ts'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { ClusterRecords, Known } from '../../store/records/records.ts'
import { encodeRow, LOST_FIELDS_MAX, lostKey, type LostRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { wallMsOf } from './history.ts'
import { nodeName, type ObjectKind } from './kinds.ts'
import type { Verdict } from './verdict.ts'

/** From the moment at which the loss was noticed. */
export const LOST_REPORT_MS = 7 * 24 * 3_600_000
const FIELD_LENGTH_MAX = 64
/** In JSON, so that LOST_FIELDS_MAX of them fit into a row. */
const FIELD_BYTES_MAX = 200

type Place = Pick<Write, 'key' | 'table'>

/** Older managers report lost changes to services under the same key. */
const keyOf = ({ key, table }: Place): string => lostKey(table === TABLE_SERVICE ? key : `${table}/${key}`)
const shortened = (field: string): string => truncateForJson(field.slice(0, FIELD_LENGTH_MAX), FIELD_BYTES_MAX)
const deletion = (key: string): Write => ({ table: TABLE_CLUSTER, key, value: null })

export function lostChangeOf(kind: ObjectKind, { fields, loser, winner }: Verdict, records: ClusterRecords): LostRow {
  const { createdAt }: { createdAt?: unknown } = winner.object ?? {}
  const { version = 1 }: { version?: number } = loser.object
  return {
    kind: kind.noun,
    name: kind.name(loser.object, loser.row.key, records),
    createdAt: typeof createdAt === 'number' ? createdAt : 0,
    version,
    at: wallMsOf(loser.history.edited),
    node: nodeName(records, loser.history.edited[0] || loser.row.stamp.node),
    winner: nodeName(records, winner.history.edited[0] || winner.row.stamp.node),
    fields: fields.slice(0, LOST_FIELDS_MAX).map(shortened),
    ...winner.object === null && { isRemoved: true },
  }
}

export function reportWrite(object: Place, lost: LostRow): Write {
  return { table: TABLE_CLUSTER, key: keyOf(object), value: encodeRow(lost) }
}

/**
 * Deletes the report about an object if a user changes one of its fields again.
 * @param fields null: the object is created or removed
 */
export function settledReport({ lostChanges }: ClusterRecords, object: Place,
  fields: readonly string[] | null): Write[] {
  const lost = lostChanges.get(keyOf(object))
  if (lost === undefined) return []
  return fields === null || fields.some(field => lost.fields.includes(shortened(field))) ? [deletion(lost.key)] : []
}

export function currentReports({ lostChanges }: ClusterRecords, wallMs: number): Known<LostRow>[] {
  return [...lostChanges.values()].filter(lost => !hasExpired(lost, wallMs))
}

export function expiredReports({ lostChanges }: ClusterRecords, wallMs: number): Write[] {
  return [...lostChanges.values()].filter(lost => hasExpired(lost, wallMs)).map(({ key }) => deletion(key))
}

function hasExpired({ stamp }: Known<LostRow>, wallMs: number): boolean {
  return wallMs - Number(stamp >> COUNTER_BITS) > LOST_REPORT_MS
}
