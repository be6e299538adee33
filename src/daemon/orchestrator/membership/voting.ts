// What commands wait for, and tell the user, about the managers' majority.
import { VOTERS_MAX, VOTERS_MIN } from '../../../cluster/agreement/messages.ts'
import { clusterLevel, FEATURES } from '../../../cluster/features/level.ts'
import { TWO_MANAGERS, TWO_NODES } from '../../../cluster/agreement/advice.ts'
import { KEY_SETTINGS } from '../../store/records/cluster-rows.ts'
import { clusterLevels } from '../../store/records/facts.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { electorateOf } from './electorate.ts'
import type { ClusterLife } from './life.ts'

const VOTING_WAIT_MS = 10_000

/** Waits until a new manager votes, so that the next command already needs a majority. It never rejects. */
export async function untilVoting(life: ClusterLife, manager: string): Promise<void> {
  const { agreement, node, records } = life
  const isExpected = (): boolean => {
    const { isEnabled, managers } = electorateOf(records, [])
    const { voters } = agreement
    const canBegin = managers.length >= VOTERS_MIN && managers.every(id => records.nodes.get(id)?.hidden === false)
    return isEnabled && managers.includes(manager) && (voters.length === 0 ? canBegin : voters.length < VOTERS_MAX)
      && !voters.some(voter => voter.node === manager)
  }
  if (manager === life.nodeId) await node.until(() => life.isCaughtUp, VOTING_WAIT_MS)
  await node.until(() => !isExpected(), VOTING_WAIT_MS)
}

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
