// What `join` and `doctor` recommend to a cluster that is not safe in a partition.
import { TWO_MANAGERS, TWO_NODES } from '../../../cluster/agreement/advice.ts'
import { clusterLevel, FEATURES } from '../../../cluster/features/level.ts'
import { KEY_SETTINGS } from '../../store/records/cluster-rows.ts'
import { clusterLevels } from '../../store/records/facts.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { electorateOf } from './electorate.ts'

/** How the cluster could become safe in a partition. It is advice, since each of these clusters is working as set up. */
export function partitionAdvice(records: ClusterRecords): string[] {
  if (records.settings.get(KEY_SETTINGS)?.onPartition !== 'majority') {
    return clusterLevel(clusterLevels(records)) < FEATURES.majority ? [] : [
      'every side of a partition accepts changes and replaces tasks, so a change can be lost and a task can run twice; '
      + 'to prevent that, run `tapmesh cluster update --on-partition majority`',
    ]
  }
  return sizeAdvice(records)
}

export function sizeAdvice(records: ClusterRecords): string[] {
  if (records.nodes.size === 2) return [TWO_NODES]
  return electorateOf(records, []).managers.length === 2 ? [TWO_MANAGERS] : []
}
