// Which rows need a majority, and which managers should vote.
import type { Electorate } from '../../../cluster/agreement/parts.ts'
import { FEATURE_LEVEL, FEATURES, supports } from '../../../cluster/features/level.ts'
import { roleRow } from '../../../cluster/identity/roles.ts'
import { TABLE_LEASE } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { KEY_SETTINGS, roleKey, settingsRow } from '../../store/records/cluster-rows.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { decodeRow, KEY_RING, removedKey, SHARED_TABLES, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { isForManagers } from './row-verification.ts'

/** Every side of a partition leases addresses from its own blocks. */
export const AGREED_TABLES = SHARED_TABLES.map(({ name }) => name)
  .filter(name => isForManagers(name) && name !== TABLE_LEASE)

/** Key rings merge by their own order, and must rotate on every side of a partition. */
export function needsMajority({ key, table }: Write): boolean {
  return AGREED_TABLES.includes(table) && !(table === TABLE_CLUSTER && key === KEY_RING)
}

/** As it will be once `writes` are in the records. */
export function electorateOf(records: ClusterRecords, writes: readonly Write[]): Electorate {
  const written = (key: string): Uint8Array | null =>
    writes.findLast(write => write.table === TABLE_CLUSTER && write.key === key)?.value ?? null
  const isExcluded = (node: string): boolean => {
    const decision = written(roleKey(node))
    const role = decision === null ? records.roles.get(node) : decodeRow(roleRow, decision)
    return role?.role === 'worker' || records.removed.has(removedKey(node)) || written(removedKey(node)) !== null
  }
  const managers = [...records.nodes].filter(([id, { role }]) => role === 'manager' && !isExcluded(id))
  const change = written(KEY_SETTINGS)
  const settings = change === null ? records.settings.get(KEY_SETTINGS) : decodeRow(settingsRow, change)
  const isEnabled = settings?.onPartition === 'majority' && (settings.maxLevel ?? FEATURE_LEVEL) >= FEATURES.majority
    && managers.every(([, node]) => supports(node, 'majority'))
  return { isEnabled, managers: managers.map(([id]) => id), isExcluded }
}
