// Recovers from a wall clock that was ahead. The hybrid clock keeps such a time, and the other nodes would hold back
// every row of this node until then. So it is set back, in a new boot epoch, which keeps stamps unique and voids the
// rows that this node owns.
import type { Entry } from './merkle-tree.ts'
import type { OwnRows } from './own-rows.ts'
import type { Parts } from './parts.ts'
import { compareStamps, isAgreed } from './rows.ts'

export function repairClock(parts: Parts, own: OwnRows): void {
  const { agreedMs, clock, horizonMs, node, nowMs, peerClocks, replica, replicated, stale } = parts
  if (clock.last.ms <= horizonMs || !peerClocks.isConfirmed(nowMs, parts.wallMs) || !own.canRestamp()) return
  const aheadMs = Math.round(clock.last.ms - agreedMs)
  const future: Entry[] = []
  clock.reset({ ms: replicated.ms, counter: 0 })
  replica.newestUnownedMs = 0
  for (const { owned, tree } of replica.tables()) {
    for (const entry of tree.entries()) {
      const { stamp } = entry.row
      if (stamp.ms <= horizonMs) {
        clock.observe(stamp)
        if (!owned) replica.newestUnownedMs = Math.max(replica.newestUnownedMs, stamp.ms)
      } else if (!owned && !isAgreed(entry.row)) future.push(entry)
    }
  }
  future.sort((a, b) => compareStamps(a.row.stamp, b.row.stamp))
  // With the right time, this node would not have accepted those of other writers.
  for (const entry of future) if (entry.row.stamp.node !== node) stale.add(entry)
  own.restamp(future.map(({ row }) => row).filter(({ stamp }) => stamp.node === node))
  parts.notice({ what: 'clock-repaired', aheadMs })
}
