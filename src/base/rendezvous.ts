// Deterministic choices, which nodes with the same data make identically without communicating.
import { hash } from 'node:crypto'

/**
 * Rendezvous hashing (highest random weight): the candidate that is assigned the work named `what`. When a candidate
 * leaves, only its own work moves to others.
 */
export function rendezvousFirst(what: string, candidates: readonly string[]): string | null {
  let best: string | null = null
  let bestRank = -1
  for (const candidate of candidates) {
    const rank = stableHash(`${what} ${candidate}`)
    if (rank > bestRank || (rank === bestRank && candidate < best!)) {
      best = candidate
      bestRank = rank
    }
  }
  return best
}

/** 48 bits, so that a number holds it exactly. */
export function stableHash(text: string): number {
  return Number.parseInt(hash('sha256', text).slice(0, 12), 16)
}
