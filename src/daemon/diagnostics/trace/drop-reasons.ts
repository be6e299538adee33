// How trace reports a drop: its reason from the registry, and the error that the sender receives.
import { type DropFacts, findDropReason } from '../counters/drops.ts'

export { DROP_REASONS, type DropFacts } from '../counters/drops.ts'

type TracedDrop = Readonly<{
  /** Follows "DROPPED: ". */
  text: string
  lookAt(facts: DropFacts): string
}>

/** The error sent to the sender of a dropped packet, by the counter of such errors. */
const TOLD: Readonly<Record<string, string>> = {
  'vip.unreachable_sent': 'host unreachable',
  'flows.reset': 'connection reset',
  'icmp.too_large_sent': 'packet too large',
}

/** A reason that only a newer release has is reported by name. */
export function dropReason(name: string): TracedDrop {
  const known = findDropReason(name)
  return known === undefined
    ? { text: `counted as ${name}`, lookAt: () => 'tapmesh status' }
    : { text: known.description, lookAt: known.lookAt }
}

/** The error that the sender of a dropped packet receives. @param answer name of the counter of such errors */
export function toldOf(answer: string): string {
  return TOLD[answer] ?? 'packet dropped'
}
