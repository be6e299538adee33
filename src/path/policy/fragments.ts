// hot: the verdicts of first fragments, which the later ones follow
//
// All fragments of a datagram come to one worker (steering.ts). A datagram is known by a keyed hash.
import { FRAGMENT_SECONDS } from '../conntrack/fragments.ts'
import { firstOfSet, FRAGMENT_SLOTS, type FragmentSlots, makeFragmentSlots, occupySlot, SET_SLOTS,
  slotToReplace } from '../shares/fragment-slots.ts'

export type FragmentVerdicts = Readonly<{ slots: FragmentSlots; hashes: Int32Array; verdicts: Uint8Array }>

export function makeFragmentVerdicts(): FragmentVerdicts {
  return { slots: makeFragmentSlots(), hashes: new Int32Array(FRAGMENT_SLOTS),
    verdicts: new Uint8Array(FRAGMENT_SLOTS) }
}

export function noteFragmentVerdict(t: FragmentVerdicts, hash: number, vni: number, sender: number, verdict: number,
  nowSeconds: number): void {
  const known = findSlot(t, hash)
  const slot = known >= 0 ? known : slotToReplace(t.slots, firstOfSet(hash), nowSeconds)
  occupySlot(t.slots, slot, vni, sender, nowSeconds)
  t.hashes[slot] = hash
  t.verdicts[slot] = verdict
}

/** The verdict of the latest first fragment with this hash, or 0. */
export function findFragmentVerdict(t: FragmentVerdicts, hash: number, nowSeconds: number): number {
  const slot = findSlot(t, hash)
  return slot >= 0 && nowSeconds - t.slots.sinceSeconds[slot]! < FRAGMENT_SECONDS ? t.verdicts[slot]! : 0
}

function findSlot(t: FragmentVerdicts, hash: number): number {
  const first = firstOfSet(hash)
  for (let slot = first; slot < first + SET_SLOTS; slot++) if (t.hashes[slot] === hash) return slot
  return -1
}
