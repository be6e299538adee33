// How well this node hears another one, by its own ears and clock: whoever decides something for
// the cluster has to know with whom it is in contact, and not only who was not called dead yet.
import type { Mesh } from './mesh.ts'

export type Contact = Readonly<{
  /** When something last came from it itself; -Infinity for never. */
  heardMs: number
  /** Since when it has been there without a pause; -Infinity when there was none. */
  steadySinceMs: number
  /** It sends us keep-alives, so that a pause is noticed within seconds. */
  isNear: boolean
  /** Suspected, or silent for a moment. */
  isDoubtful: boolean
  /** It said goodbye. */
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
