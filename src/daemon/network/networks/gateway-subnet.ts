// Which subnet the gateway network of a node has: the one that was set, or the first that nothing
// on this machine uses, in the order of Docker's. Pure.
import { ConflictError, LimitError } from '../../../base/errors.ts'
import { macOf, parsePrefix, Prefix } from '../../../base/ip.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { obstaclesOf, type Taken } from '../../../cluster/networks/subnets.ts'
import { uniqueLocalPrefix } from '../../../cluster/networks/subnets6.ts'
import type { NetworkRecord, WayOutRecord } from '../../store/state.ts'
import { requestedMtuOf } from '../endpoints/mtu.ts'
import { chosenOf } from '../endpoints/outside.ts'

export type GatewayAddress = Readonly<{ subnet: string; address: string; mac: string }>

/** On a host without routes. */
export const WAY_OUT_MTU_OCTETS = 1500

/** 172.18.0.0/16 to 172.31.0.0/16, and then 192.168.0.0/16 in sixteen parts. */
export const CANDIDATES: readonly string[] = [
  ...Array.from({ length: 14 }, (_, n) => `172.${18 + n}.0.0/16`),
  ...Array.from({ length: 16 }, (_, n) => `192.168.${16 * n}.0/20`),
]

/**
 * @param taken what this machine uses itself
 * @param wanted the one that was set
 * @throws ConflictError the one that was set is in use
 * @throws LimitError    none is free
 */
export function chooseWayOutSubnet(taken: readonly Taken[], wanted: string | undefined): string {
  const obstacles = obstaclesOf(taken)
  const obstacleOf = (subnet: string) =>
    obstacles.find(({ cidr }) => cidr.overlaps(parsePrefix(subnet)))
  if (wanted !== undefined) {
    const obstacle = obstacleOf(wanted)
    if (obstacle === undefined) return wanted
    throw new ConflictError(`egress.subnet ${wanted} overlaps ${obstacle.reason}; choose another subnet`,
      { subnet: wanted })
  }
  const free = CANDIDATES.find(candidate => obstacleOf(candidate) === undefined)
  if (free !== undefined) return free
  throw new LimitError(`no subnet from ${CANDIDATES[0]} to ${CANDIDATES.at(-1)} is available on this host; `
    + 'set egress.subnet to an unused subnet')
}

/** Of a task in these networks: the host's, unless one that gives it egress was created with a lower MTU. */
export function egressMtuOf({ mtu = WAY_OUT_MTU_OCTETS }: Pick<WayOutRecord, 'mtu'>,
  networks: readonly NetworkRecord[]): number {
  return Math.min(mtu, ...chosenOf(networks).filter(({ internal }) => !internal).map(one => requestedMtuOf(one) ?? mtu))
}

export function gatewayOf({ subnet }: Pick<WayOutRecord, 'subnet'>): GatewayAddress {
  const address = parsePrefix(subnet).first.plus(1).toString()
  return { subnet, address, mac: macOf(address) }
}

export function gateway6Of(wayOut: Pick<WayOutRecord, 'id' | 'subnet'>): GatewayAddress {
  const { address, mac } = gatewayOf(wayOut)
  return { subnet: subnet6Of(wayOut), address: address6Of(wayOut, address), mac }
}

/** The IPv6 address that goes with an IPv4 address of the gateway network. */
export function address6Of(wayOut: Pick<WayOutRecord, 'id' | 'subnet'>, address: string): string {
  return ipv6Of({ subnet: wayOut.subnet, subnet6: subnet6Of(wayOut) }, address)!
}

function subnet6Of({ id }: Pick<WayOutRecord, 'id'>): string {
  return new Prefix(uniqueLocalPrefix(id).first, 64).toString()
}
