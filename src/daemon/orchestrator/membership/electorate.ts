// Which managers should vote.
import type { Electorate } from '../../../cluster/agreement/parts.ts'
import { FEATURE_LEVEL, FEATURES, levelOf, supports } from '../../../cluster/features/level.ts'
import { roleRow } from '../../../cluster/identity/roles.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { KEY_SETTINGS, roleKey, settingsRow } from '../../store/records/cluster-rows.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { decodeRow, removedKey, TABLE_CLUSTER } from '../../store/records/shapes.ts'

/** As it will be once `writes` are in the records. @param peerIds of the nodes that gossip knows */
export function electorateOf(records: ClusterRecords, writes: readonly Write[],
  peerIds: readonly string[] = []): Electorate {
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
  const isOlder = (settings?.maxLevel ?? FEATURE_LEVEL) < FEATURES.positions
    || [...records.nodes.values()].some(node => levelOf(node) < FEATURES.positions)
  const allowsPositions = isOlder ? false : peerIds.every(id => records.nodes.has(id)) || null
  return { isEnabled, allowsPositions, managers: managers.map(([id]) => id), isExcluded }
}
