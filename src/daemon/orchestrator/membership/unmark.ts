// The downgrade from feature level 6. Earlier releases cannot verify a row that carries a position, so a manager writes
// each of them again without one.
import { ENTRY_BYTES_MAX } from '../../../cluster/agreement/messages.ts'
import { entryBytes } from '../../../cluster/agreement/rows.ts'
import { clusterLevel, FEATURES } from '../../../cluster/features/level.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { markOf } from '../../../cluster/tables/rows.ts'
import type { Tables } from '../../../cluster/tables/tables.ts'
import { KEY_VOTERS } from '../../store/records/cluster-rows.ts'
import { clusterLevels } from '../../store/records/facts.ts'
import { needsMajority } from '../../store/records/kinds.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { withHistory } from '../conflicts/history.ts'
import { kindOf } from '../conflicts/kinds.ts'

type Link = Pick<ClusterLink, 'change' | 'records' | 'replica' | 'write'>

export function mustUnmark({ records, replica }: Link, tables: Tables): boolean {
  return tables.hasMarkedRows && records.voters.get(KEY_VOTERS)?.starts === undefined && replica.may('repair records')
    && clusterLevel(clusterLevels(records)) < FEATURES.positions
}

/** @throws NoMajorityError */
export async function unmarkRows(link: Link, tables: Tables): Promise<void> {
  const next = (isAgreed: boolean): Write[] => mustUnmark(link, tables) ? batchOf(tables, isAgreed) : []
  for (let count = 1; count > 0;) {
    count = await link.change(() => {
      const writes = next(true)
      return { writes, result: () => writes.length }
    })
    const others = next(false)
    link.write(others)
    count += others.length
  }
}

function batchOf(tables: Tables, isAgreed: boolean): Write[] {
  const writes: Write[] = []
  let bytes = 0
  for (const table of tables.tableNames()) {
    for (const { row } of tables.allRows(table)) {
      if (markOf(row) === null || needsMajority(row) !== isAgreed) continue
      // Without its history it gets a new one, which shows that it is no concurrent change.
      const value = row.value !== null && kindOf(row) !== undefined ? withHistory(row.value, undefined) : row.value
      writes.push({ table, key: row.key, value, isRewrite: true })
      bytes += entryBytes([row])
      if (bytes > ENTRY_BYTES_MAX / 4) return writes
    }
  }
  return writes
}
