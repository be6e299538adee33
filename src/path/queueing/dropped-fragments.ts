// hot: lets all fragments of a datagram share the fate of the first.
//
// Incomplete datagrams fill the receiver's reassembly memory, and it then refuses all fragments for 30 seconds.
import { fragmentId, type Frame } from '../frame.ts'

/** A verdict must outlast one read, within which orderFragments() holds the last fragments back. */
const VERDICTS = 8192

/** Holds the key of a dropped datagram, and the complement of any other. */
export function makeVerdicts(): Int32Array {
  return new Int32Array(VERDICTS)
}

/** @param hash of the frame's flow */
export function mustDropFragment(verdicts: Int32Array, view: DataView, frame: Frame, hash: number,
  isOverrun: boolean): boolean {
  const key = fragmentId(view, frame) ^ hash
  const slot = key & (VERDICTS - 1)
  if (!frame.isLaterFragment) verdicts[slot] = isOverrun ? key : ~key
  return verdicts[slot] === key
}
