// The cluster's side of the reachability check of a joining node.
import { familyOf } from '../../../base/ip.ts'
import { isReached, REACH_TIMEOUT_MS, type ReachRequest } from '../../../cluster/identity/reach.ts'
import type { Response } from '../../../cluster/rpc/calls.ts'
import type { ClusterAccess } from './trust-parts.ts'

/** Nodes that are asked at the same time to test an advertised address. */
const WITNESSES = 3
/** With the manager's own test, this fits into the joining node's connection. */
const WITNESS_TIMEOUT_MS = REACH_TIMEOUT_MS + 2000

type Cluster = Pick<ClusterAccess, 'address' | 'health' | 'localAddress' | 'reachCaller' | 'route' | 'rpc'>
type Witness = Response<'reach'>['witness']

/** @param source the address that the joining node connects from */
export async function checkReach(cluster: Cluster, request: ReachRequest, source: string): Promise<Response<'reach'>> {
  const { address, localAddress, reachCaller } = cluster
  const isIpv4 = familyOf(request.address) === 4
  const manager = localAddress.host === address.host || !isIpv4 ? undefined
    : { advertised: address, local: localAddress.host }
  const reached = await reachCaller.reach({ ...request, sparePort: manager && request.sparePort })
  // Released nodes send no local address, and refuse other fields.
  if (request.localAddress === undefined) return reached
  const isUntested = reached.isLocal === true && !isReached(reached) && manager !== undefined
  // The source is a hint at NAT, which concerns only IPv4.
  return { ...reached, source: isIpv4 && familyOf(source) === 4 ? source : undefined, manager,
    witness: isUntested ? await askWitnesses(cluster, request) : undefined }
}

/** Asks nodes outside this node's private network. Undefined: there is none, or none can test it. */
async function askWitnesses(cluster: Cluster, { address, localAddress, port, word }: ReachRequest): Promise<Witness> {
  const outside = cluster.health.members().filter(member => member.id !== null && member.state === 'alive'
    && familyOf(member.address.host) === 4 && cluster.route(member.address).host === member.address.host)
  const witnesses = await Promise.all(outside.slice(0, WITNESSES).map(async ({ id, name }): Promise<Witness> => {
    const reached = await cluster.rpc.node(id!, line => line.call('call-back', { address, localAddress, port, word }),
      { timeoutMs: WITNESS_TIMEOUT_MS }).catch(() => null)
    const isInside = reached?.isLocal === true && !isReached(reached)
    return reached === null || isInside ? undefined : { name, isReached: isReached(reached) }
  }))
  return witnesses.find(one => one?.isReached) ?? witnesses.find(one => one !== undefined)
}
