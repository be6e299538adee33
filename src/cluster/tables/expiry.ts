// Ends tombstones. Age alone ends none that a member may still need: such a tombstone is made younger, so that it stays
// in the digests and also reaches nodes that join meanwhile. Every release adopts the lowest age that it is sent.
import type { Entry } from './merkle-tree.ts'
import type { Parts } from './parts.ts'
import { type Rank, TOMBSTONE_MS } from './tombstones.ts'
import { isLasting } from './watermarks.ts'

export const TOMBSTONES_MAX = 65_536
/** It does not divide a day, so a node that is off every night does not keep a tombstone forever. */
export const RENEWAL_MS = 7 * 3_600_000

/**
 * With so many tombstones in the digests, one of this rank leaves them, and is sent only in reply to its row. That must
 * happen well before it is cut, or nodes of older releases would keep fetching what they have just cut. An object's
 * tombstone is cut last, so only those of other objects count against it.
 */
const RENEWED_MAX: Readonly<Record<Rank, number>> = { owned: 0, derived: TOMBSTONES_MAX / 4,
  object: TOMBSTONES_MAX / 2 }

export function expireTombstones(parts: Parts, isMissingAny: boolean): void {
  const { counters, watermarks, replica, replica: { dead }, runMs, stale } = parts
  const expiryMs = watermarks.expiryMs
  const rankOf = ({ row }: Entry): Rank => replica.rankOf(row)
  const isNeeded = ({ row }: Entry): boolean =>
    isMissingAny || (row.stamp.ms > expiryMs && isLasting(replica, row.table))
  let listedObjects: number | undefined
  const hasRoom = (rank: Rank): boolean => {
    if (dead.size - dead.expired.size < RENEWED_MAX[rank]) return true
    if (rank !== 'object') return false
    listedObjects ??= dead.all().filter(entry => !dead.expired.has(entry) && rankOf(entry) === 'object').length
    return listedObjects++ < RENEWED_MAX.object
  }
  for (const entry of Array.from(dead.takeDue(runMs))) {
    const isRenewed = isNeeded(entry) && !stale.has(entry) && hasRoom(rankOf(entry))
    if (isRenewed) replica.renew(entry, runMs - TOMBSTONE_MS + RENEWAL_MS, runMs)
    else replica.fade(entry, runMs)
  }
  for (const entry of isMissingAny ? [] : dead.expired) {
    if (isNeeded(entry)) continue
    replica.drop(entry)
    counters.tombstonesPurged += 1
  }
  while (dead.size > TOMBSTONES_MAX) cutOne(parts)
}

/**
 * For the end of each step. Nodes that cut at different times fetch from each other what they have cut, again and again.
 * Older releases do that, and their tables equal this node's only while it keeps the excess until its upkeep too.
 */
export function cutTombstones(parts: Parts): void {
  const { options, replica: { dead } } = parts
  if (dead.size <= TOMBSTONES_MAX || options.hasOldLimits?.() === true) return
  while (dead.size > TOMBSTONES_MAX) cutOne(parts)
}

function cutOne({ counters, replica }: Parts): void {
  replica.drop(replica.dead.nextToCut!)
  counters.tombstonesCut += 1
}
