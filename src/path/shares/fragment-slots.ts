// hot: where a table of fragmented datagrams stores a new one, so that a busy sender replaces only its own entries
const SETS = 512
/** One burst has dozens of datagrams in progress, because fragment-order.ts delays last fragments. */
export const SET_SLOTS = 8
export const FRAGMENT_SLOTS = SETS * SET_SLOTS
/** The fragments of a datagram are sent together, so an entry of this age is probably no longer needed. */
const RECENT_SECONDS = 2

export type FragmentSlots = {
  /** The sender of each datagram: its network, or 0 in an unused slot, and its IPv4 address or a hash. */
  readonly vni: Int32Array
  readonly sender: Int32Array
  readonly sinceSeconds: Int32Array
  readonly order: Int32Array
  stored: number
}

export function makeFragmentSlots(): FragmentSlots {
  const column = (): Int32Array => new Int32Array(FRAGMENT_SLOTS)
  return { vni: column(), sender: column(), sinceSeconds: column(), order: column(), stored: 0 }
}

/** A datagram is in one of the SET_SLOTS slots from here. */
export function firstOfSet(hash: number): number {
  return (hash & (SETS - 1)) * SET_SLOTS
}

export function isRecent(t: FragmentSlots, slot: number, nowSeconds: number): boolean {
  return t.vni[slot] !== 0 && nowSeconds - t.sinceSeconds[slot]! < RECENT_SECONDS
}

/** The oldest slot of the set. If that is recent and a sender has half of the set, the oldest of that sender. */
export function slotToReplace(t: FragmentSlots, first: number, nowSeconds: number): number {
  let oldest = first
  for (let slot = first + 1; slot < first + SET_SLOTS; slot++) if (isOlder(t, slot, oldest)) oldest = slot
  if (!isRecent(t, oldest, nowSeconds) || hasHalf(t, first, oldest)) return oldest
  let best = -1
  for (let slot = first; slot < first + SET_SLOTS; slot++) {
    if ((best < 0 || isOlder(t, slot, best)) && hasHalf(t, first, slot)) best = slot
  }
  return best < 0 ? oldest : best
}

function isOlder(t: FragmentSlots, slot: number, other: number): boolean {
  return ((t.order[slot]! - t.order[other]!) | 0) < 0
}

function hasHalf(t: FragmentSlots, first: number, slot: number): boolean {
  let count = 0
  for (let other = first; other < first + SET_SLOTS; other++) {
    if (t.sender[other] === t.sender[slot] && t.vni[other] === t.vni[slot]) count += 1
  }
  return 2 * count >= SET_SLOTS
}

export function occupySlot(t: FragmentSlots, slot: number, vni: number, sender: number, nowSeconds: number): void {
  t.stored = (t.stored + 1) | 0
  t.vni[slot] = vni
  t.sender[slot] = sender
  t.sinceSeconds[slot] = nowSeconds
  t.order[slot] = t.stored
}
