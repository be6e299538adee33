// Ends tombstones. Age alone ends none that a member may still need: such a tombstone is made younger, so that it stays
// in the digests and also reaches nodes that join meanwhile. Every release adopts the lowest age that it is sent.
import type { Entry } from './merkle-tree.ts'
import type { Parts } from './parts.ts'
import { TOMBSTONE_MS, type Tombstones } from './tombstones.ts'
import { isLasting } from './watermarks.ts'

export const TOMBSTONES_MAX = 65_536
/** It does not divide a day, so a node that is off every night does not keep a tombstone forever. */
export const RENEWAL_MS = 7 * 3_600_000

/** By the harm that the return of the row would do. Owners and managers delete the first two kinds again. */
type Rank = 'owned' | 'derived' | 'object'

/**
 * With so many tombstones in the digests, one of this rank leaves them, and is sent only in reply to its row. That must
 * happen well before it is cut, or the nodes would keep fetching from each other what they have just cut. An object's
 * tombstone is cut last, so only those of other objects count against it.
 */
const RENEWED_MAX: Readonly<Record<Rank, number>> = { owned: 0, derived: TOMBSTONES_MAX / 4,
  object: TOMBSTONES_MAX / 2 }

export function expireTombstones(parts: Parts, isMissingAny: boolean): void {
  const { counters, watermarks, options, replica, replica: { dead }, runMs, stale } = parts
  const expiryMs = watermarks.expiryMs
  const rankOf = ({ row }: Entry): Rank => {
    if (!isLasting(replica, row.table)) return 'owned'
    return !replica.table(row.table)!.owned && options.order?.needsMajority(row) === false ? 'derived' : 'object'
  }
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
  if (dead.size <= TOMBSTONES_MAX) return
  counters.tombstonesCut += dead.size - TOMBSTONES_MAX
  for (const entry of inCuttingOrder(dead, rankOf)) {
    replica.drop(entry)
    if (dead.size <= TOMBSTONES_MAX) return
  }
}

/** Recent tombstones of the first two ranks go by age alone, so that a flood of one cannot displace all of the other. */
function* inCuttingOrder(dead: Tombstones, rankOf: (entry: Entry) => Rank): Generator<Entry> {
  const expired = (rank: Rank): Entry[] => [...dead.expired].filter(entry => rankOf(entry) === rank)
  yield* expired('owned')
  yield* expired('derived')
  const byAge = dead.all().sort((a, b) => a.bornRunMs - b.bornRunMs)
  yield* byAge.filter(entry => rankOf(entry) !== 'object')
  yield* expired('object')
  yield* byAge.filter(entry => dead.has(entry))
}
