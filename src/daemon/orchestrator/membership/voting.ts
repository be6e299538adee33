// What `join` and `node promote` wait for: the vote of a new manager.
import { VOTERS_MAX, VOTERS_MIN } from '../../../cluster/agreement/messages.ts'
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
  if (manager === life.nodeId) await life.replica.until('allocate', VOTING_WAIT_MS)
  await node.until(() => !isExpected(), VOTING_WAIT_MS)
}
