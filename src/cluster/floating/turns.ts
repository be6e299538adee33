// The order in which nodes ask for an address that has no holder.
import { stableHash } from '../../base/rendezvous.ts'

/** The first node asks a little after the other nodes' grants have ended too. */
const TURNS = { firstMs: 20, gapMs: 100, max: 8 } as const

/** The order differs between addresses, so that they spread over the nodes. */
export function precedes(node: string, self: string, address: string): boolean {
  return stableHash(`${address} ${node}`) > stableHash(`${address} ${self}`)
}

/** A node that is less fit than another waits until all others have had their turn. */
export function turnDelayMs(self: string, address: string, rivals: readonly string[], isLessFit: boolean): number {
  const rank = rivals.filter(node => precedes(node, self, address)).length
  return TURNS.firstMs + TURNS.gapMs * (Math.min(rank, TURNS.max) + (isLessFit ? 2 * TURNS.max : 0))
}
