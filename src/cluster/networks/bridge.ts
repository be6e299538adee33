// The addresses of a bridge network: a local network that never leaves its node. The managers do not know it, so its
// subnet comes from ranges that they do not allocate from.
import { UsageError } from '../../base/errors.ts'
import { parseAddress, parsePrefix } from '../../base/ip.ts'
import { checkRange } from './ipam.ts'
import { chooseFromPool, type SubnetPool } from './subnet-pool.ts'
import type { ChosenSubnet, Taken } from './subnets.ts'

export type Bridge = Readonly<{
  /** Addresses are allocated only from this part of the subnet. */
  ipRange?: string | undefined
  /** Addresses that no task gets, by name. */
  reserved?: Record<string, string> | undefined
}>

/** Docker's ranges. The search starts in the middle, because Docker and the egress network start at the bottom. */
export const BRIDGE_POOL: SubnetPool = { ranges: ['172.26.0.0/15', '172.16.0.0/12', '192.168.0.0/16'], subnetSize: 22 }

/** @throws LimitError */
export function chooseBridgeSubnet(taken: readonly Taken[], clusterPool?: SubnetPool): ChosenSubnet {
  const ofCluster = (clusterPool?.ranges ?? []).map(cidr => ({ cidr, reason: "the cluster's default address pool" }))
  return chooseFromPool(BRIDGE_POOL, [...taken, ...ofCluster])
}

/** @throws UsageError */
export function checkBridge({ ipRange, reserved = {} }: Bridge, subnet: string): void {
  const prefix = parsePrefix(subnet)
  if (ipRange !== undefined) checkRange(ipRange, subnet)
  const outside = Object.values(reserved).find(address => !prefix.hasHost(parseAddress(address)))
  if (outside === undefined) return
  throw new UsageError(`auxiliary address ${outside} is not a host address in subnet ${subnet}; correct or remove it`)
}

/** Docker's gateway network. That of a node is found by this name, too, unless a network has it. */
export const DOCKER_GATEWAY = 'docker_gwbridge'
