// The MTU that tasks can use: their network's configured MTU, limited by the underlay device and by the smallest path
// MTU to another member.
import { UsageError } from '../../../base/errors.ts'
import { MTU_OPTION } from '../../../cluster/networks/mtu-option.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import { tunnelOverheadOctets } from '../../../wire/sealed.ts'
import type { NetworkRecord } from '../../store/state.ts'

/** What every IPv4 host must be able to receive: RFC 791 section 3.1. */
export const MTU_MIN_OCTETS = 576
/** The limit of a veth pair. */
export const EGRESS_MTU_MAX = 65_535

/**
 * The MTU of a network's tasks, in bytes. It is never below MTU_MIN_OCTETS: on an even narrower path, frames that do
 * not fit are lost, but IPv4 itself would not work with less.
 * @param givenMtu the MTU that the network was created with
 * @param underlayMtu the MTU of the underlay device
 * @param pathMtu the smallest path MTU of all members; null if unknown
 * @param isIpv6 some of its VTEPs are reached over IPv6
 */
export function networkMtu(givenMtu: number, underlayMtu: number, pathMtu: number | null, isSealed = false,
  isIpv6 = false): number {
  const carried = Math.min(underlayMtu, pathMtu ?? underlayMtu) - tunnelOverheadOctets(isSealed, isIpv6)
  return Math.max(MTU_MIN_OCTETS, Math.min(givenMtu, carried))
}

/** As networkMtu(), but the frames of a bridge network never enter a tunnel. */
export function mtuInUse(network: NetworkRecord, underlayMtu: number, pathMtu: number | null, isIpv6: boolean): number {
  return network.bridge === undefined ? networkMtu(network.mtu, underlayMtu, pathMtu, network.encrypted, isIpv6)
    : Math.max(MTU_MIN_OCTETS, Math.min(requestedMtuOf(network) ?? underlayMtu, underlayMtu))
}

/** Local networks of earlier releases have only the driver option. */
export function requestedMtuOf({ driverOptions, requestedMtu }: NetworkRecord): number | undefined {
  return requestedMtu ?? (Number(driverOptions?.[MTU_OPTION]) || undefined)
}

/** @throws UsageError that names what keeps the MTU of a new dual-stack network below the minimum of IPv6 */
export function checkIpv6Mtu({ mtu, encrypted }: Readonly<{ mtu?: number | undefined; encrypted?: boolean | undefined }>,
  underlay: Readonly<{ device: string; mtu: number }>, pathMtu: number | null, isIpv6 = false): void {
  const needs = `IPv6 requires an MTU of at least ${IPV6_MTU_MIN_OCTETS}`
  if (mtu !== undefined && mtu < IPV6_MTU_MIN_OCTETS) {
    throw new UsageError(`invalid --mtu ${mtu}: ${needs}; raise it, or omit --ipv6`, { mtu })
  }
  const carried = networkMtu(Infinity, underlay.mtu, pathMtu, encrypted, isIpv6)
  if (carried >= IPV6_MTU_MIN_OCTETS) return
  const cause = pathMtu !== null && pathMtu < underlay.mtu ? `the narrowest path between nodes has MTU ${pathMtu}`
    : `underlay interface ${underlay.device} has MTU ${underlay.mtu}`
  throw new UsageError(`${needs}, but tasks would get ${carried} because ${cause}; raise that MTU, or omit --ipv6`,
    { mtu: carried })
}
