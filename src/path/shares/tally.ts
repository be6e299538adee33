// hot: how many rows of a table each owner holds, estimated from a sample
//
// A table is sampled only while it is full. So sharing it costs nothing before, and needs no counts in its file.
import { hash3 } from '../hash.ts'

export const SAMPLED_ROWS = 4096
/** An owner with at most one row in this many never counts as filling the table. */
export const SMALL_SHARE = 64
const SLOTS = 2 * SAMPLED_ROWS

export type Tally = {
  readonly owners: Int32Array
  readonly counts: Uint16Array
  /** The size of the sample, including rows that were not counted. */
  sampled: number
  counted: number
  largestCount: number
  largestOwner: number
  takenSeconds: number
  usesLeft: number
}

export function makeTally(): Tally {
  const owners = new Int32Array(SLOTS)
  const counts = new Uint16Array(SLOTS)
  return { owners, counts, sampled: 0, counted: 0, largestCount: 0, largestOwner: 0, takenSeconds: -1, usesLeft: 0 }
}

/** Counts a use. A sample is valid for one second, or until an eighth of the table may have been replaced. */
export function needsSample(tally: Tally, nowSeconds: number): boolean {
  tally.usesLeft -= 1
  return tally.usesLeft < 0 || tally.takenSeconds !== nowSeconds
}

/** Clears the tally for a sample of a table with so many rows. */
export function startSample(tally: Tally, rows: number, nowSeconds: number): void {
  tally.counts.fill(0)
  tally.sampled = Math.min(rows, SAMPLED_ROWS)
  tally.counted = 0
  tally.largestCount = 0
  tally.takenSeconds = nowSeconds
  tally.usesLeft = rows >> 3
}

export function countRow(tally: Tally, owner: number): void {
  const slot = slotOf(tally, owner)
  tally.counted += 1
  tally.owners[slot] = owner
  tally.counts[slot]! += 1
  if (tally.counts[slot]! <= tally.largestCount) return
  tally.largestCount = tally.counts[slot]!
  tally.largestOwner = owner
}

export function countOf(tally: Tally, owner: number): number {
  return tally.counts[slotOf(tally, owner)]!
}

/** Whether an owner with this count fills the table: it has more than a small share, and about as much as any other. */
export function isDominant(tally: Tally, count: number): boolean {
  return count * SMALL_SHARE > tally.sampled && 4 * count >= 3 * tally.largestCount
}

function slotOf(tally: Tally, owner: number): number {
  let slot = hash3(0, owner, 0, 0) & (SLOTS - 1)
  while (tally.counts[slot] !== 0 && tally.owners[slot] !== owner) slot = (slot + 1) & (SLOTS - 1)
  return slot
}
