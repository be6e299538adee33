// Reasons why a network cannot be exposed on this host.
import { ConflictError, LimitError } from '../../../base/errors.ts'
import { parseIpPrefix } from '../../../base/ip.ts'
import { leftoverAdvice, obstaclesOf, type Taken, takenByNetwork, VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord } from '../../store/state.ts'
import { hostPrefix } from '../endpoints/destinations.ts'
import { subnetsOf } from '../networks/host-subnets.ts'

/** Their rules must fit one nftables transaction. */
export const EXPOSURES_MAX = 16

/** @throws ConflictError or LimitError */
export function checkExposable({ exposures }: NodeState, { id, internal, name, vni }: NetworkRecord,
  route: boolean): void {
  if (vni === VNI_INGRESS) {
    throw new ConflictError(`network "${name}" carries the routing mesh and cannot be exposed; `
      + 'use the published ports instead', { network: name })
  }
  if (route && internal) {
    throw new ConflictError(`network "${name}" is internal, so other hosts cannot be routed into it; omit --route`,
      { network: name })
  }
  if (exposures.get(id) === undefined && exposures.size >= EXPOSURES_MAX) {
    throw new LimitError(`cannot expose network "${name}": this node has reached the limit of ${EXPOSURES_MAX} exposed `
      + 'networks; run `tapmesh network hide` for another one')
  }
}

/** @throws ConflictError if the network's route would take addresses that the host reaches by another route */
export function checkNoOverlap(state: NodeState, network: NetworkRecord, ofHost: readonly Taken[]): void {
  const taken = [
    ...ofHost,
    ...state.networks.list().filter(({ id }) => id !== network.id && state.exposures.get(id) !== undefined)
      .flatMap(other => subnetsOf([other]).map(subnet => takenByNetwork(subnet, other.name))),
    ...[...state.link?.records.nodes.values() ?? [], ...state.vteps.list()]
      .map(({ address }) => ({ cidr: hostPrefix(address), reason: `underlay address ${address}` })),
  ]
  const { name } = network
  for (const subnet of subnetsOf([network])) {
    const reason = obstaclesOf(taken).find(({ cidr }) => cidr.overlaps(parseIpPrefix(subnet)))?.reason
    if (reason === undefined) continue
    throw new ConflictError(`cannot expose network "${name}": its subnet ${subnet} overlaps ${reason} on this host; `
      + `${leftoverAdvice(reason) || 'remove that, or '}recreate the network with another --subnet`, { network: name, reason })
  }
}

/** @throws ConflictError if tasks on this node depend on the network's rules */
export function checkNoRoutedTasks(state: NodeState, { id, name }: NetworkRecord): void {
  const task = [...state.endpointsIn(id).values()].find(one => one.task.routed === true)?.task.name
  if (task === undefined) return
  throw new ConflictError(`cannot hide network "${name}": routed containers on this node use it, such as "${task}"; `
    + 'remove them first', { network: name, task })
}
