// Advice to change the cluster is of no use while most of the managers that vote are down.
import { KEY_VOTERS } from './cluster-rows.ts'
import type { ClusterRecords } from './records.ts'

export const NEEDS_MAJORITY = 'changes fail until a majority of the managers is back, or one of them is made the only '
  + 'manager: see `tapmesh doctor` on a manager'

export function lacksMajority(records: ClusterRecords): boolean {
  const all = records.voters.get(KEY_VOTERS)?.voters ?? []
  return all.length > 0 && all.filter(({ node }) => records.isWorking(node)).length * 2 <= all.length
}
