// How well this node hears from another, by its own observations and clock. A node that decides something for the
// cluster must know which nodes it is in contact with, and not only which have not been declared dead yet.
import type { Mesh } from './mesh.ts'

export type Contact = Readonly<{
  /** When something last arrived directly from that node; -Infinity for never. */
  heardMs: number
  /** Since when it has been reachable without a gap; -Infinity if there never was one. */
  steadySinceMs: number
  /** It sends this node keep-alives, so that a gap is noticed within seconds. */
  isNear: boolean
  /** Suspected, or silent for a moment. */
  isDoubtful: boolean
  /** It announced that it is leaving. */
  hasLeft: boolean
}>

/** Null for a node that this one has not met since it was started. */
export function contactOf(mesh: Mesh, name: string): Contact | null {
  const member = mesh.swim.member(name)
  if (member === undefined) return null
  const { hasBeenGone, heardMs, state, stateSinceMs } = member
  const keepAlive = mesh.keepAliveOf(name)
  const isNear = keepAlive?.isNear === true
  return {
    heardMs, hasLeft: state === 'left', isNear,
    isDoubtful: state !== 'alive' || (keepAlive !== undefined && keepAlive.doubt !== null)
      || (isNear && keepAlive.silentMs === Infinity),
    steadySinceMs: Math.max(hasBeenGone ? stateSinceMs : -Infinity,
      isNear ? keepAlive.steadySinceMs : -Infinity),
  }
}
