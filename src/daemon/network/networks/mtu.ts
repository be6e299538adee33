// The MTU that tasks can use: what their network was given, no more than the underlay's device
// carries, and no more than fits the narrowest path to another member.
import { tunnelOverheadOctets } from '../../../wire/sealed.ts'

/** What every IPv4 host must be able to receive: RFC 791 section 3.1. */
export const MTU_MIN_OCTETS = 576

/**
 * MTU of a network's tasks, octets. Never below MTU_MIN_OCTETS: on a path that is narrower still,
 * frames that do not fit are lost, but IPv4 itself would not work with less.
 * @param givenMtu     what the network was created with
 * @param underlayMtu  of the underlay's device
 * @param pathMtu      smallest path MTU of all members; null: not known
 */
export function networkMtu(givenMtu: number, underlayMtu: number, pathMtu: number | null, isSealed = false): number {
  const carried = Math.min(underlayMtu, pathMtu ?? underlayMtu) - tunnelOverheadOctets(isSealed)
  return Math.max(MTU_MIN_OCTETS, Math.min(givenMtu, carried))
}
