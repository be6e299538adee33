// The ID of an object follows from its name, so a compare-and-set could take a new object for the removed one that had
// the name before. Each table therefore records the highest version that was removed, and new objects start above it.
import type { Write } from '../../../cluster/tables/events.ts'
import { VERSION_PREFIX } from './cluster-rows.ts'
import type { ClusterRecords } from './records.ts'
import { encodeRow, TABLE_CLUSTER } from './shapes.ts'

type Records = Pick<ClusterRecords, 'removedVersions'>

export function firstVersionIn({ removedVersions }: Records, table: string): number {
  return (removedVersions.get(table)?.version ?? 0) + 1
}

/** What goes with the removal of an object of this version. */
export function retireVersion(records: Records, table: string, version = 1): Write[] {
  if (version < firstVersionIn(records, table)) return []
  return [{ table: TABLE_CLUSTER, key: VERSION_PREFIX + table, value: encodeRow({ version }) }]
}
