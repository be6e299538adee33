// A worker returns the gossip keys to a manager that has missed their rotation. It proves them with the
// row in which a manager announced them, so it cannot choose keys of its own.
import { compareNotices, decodeNotice, decodeRing, encodeRing, type KeyRing, noticeOf,
  type RingNotice } from '../../../cluster/identity/keyring.ts'
import { type Trust, verifyRow } from '../../../cluster/identity/signature.ts'
import { OctetReader, OctetWriter } from '../../../cluster/tables/octets.ts'
import { readRow, writeRow } from '../../../cluster/tables/row-codec.ts'
import type { Row } from '../../../cluster/tables/rows.ts'
import type { Tables } from '../../../cluster/tables/tables.ts'
import { KEY_RING, TABLE_CLUSTER } from '../../store/records/shapes.ts'

type AnnouncedRing = Readonly<{ ring: string; notice: Uint8Array }>

export function announcedNotice(rows: Pick<Tables, 'get'>): RingNotice | null {
  const value = rows.get(TABLE_CLUSTER, KEY_RING)?.value ?? null
  return value === null ? null : decodeNotice(value)
}

export function announcedRing(ring: KeyRing, notice: Row | null): AnnouncedRing {
  const writer = new OctetWriter()
  if (notice !== null) writeRow(writer, notice, 0)
  return { ring: encodeRing(ring), notice: writer.done() }
}

/** Null unless a manager has announced these keys. Only what the announcement covers is taken. */
export function verifiedRing(trust: Trust, answer: AnnouncedRing): KeyRing | null {
  const reader = new OctetReader(answer.notice)
  const { row } = readRow(reader, TABLE_CLUSTER, reader.u8())
  if (!reader.isGood || row.key !== KEY_RING || row.value === null || verifyRow(trust, row) !== null) return null
  const [ring, notice] = [decodeRing(answer.ring), decodeNotice(row.value)]
  if (ring === null || notice === null || compareNotices(notice, noticeOf(ring)) !== 0) return null
  return { ...ring, former: [], rotatedAtMs: row.stamp.ms }
}
