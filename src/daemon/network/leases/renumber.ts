// How an endpoint of a running task gets another address.
import { macOf } from '../../../base/ip.ts'
import { ipv6CidrOf } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { EndpointRecord, TaskRecord } from '../../store/state.ts'
import { attachmentOf } from '../attachment/kinds.ts'
import type { Needs } from '../parts.ts'
import { dropAddress, isInSubnet, netnsOf } from '../endpoints/endpoints.ts'
import type { Networks } from '../networks/networks.ts'

type Parts = Needs<'log' | 'state' | 'plane'>

/** Give an endpoint another address; its task goes on running. */
export async function renumber(parts: Parts, networks: Networks, task: TaskRecord,
  old: EndpointRecord, address: string): Promise<void> {
  const network = parts.plane.inUse(networks.find(old.network))
  const before = old.address
  const endpoint = { ...old, address, mac: macOf(address) }
  parts.state.updateEndpoint({ task, endpoint: old }, endpoint)
  await attachmentOf(task).setAddress?.(parts, { task, endpoint, network }, before)
  const fields = { task: task.name, network: network.name, before, address }
  const isDuplicate = isInSubnet(old, network) && isInSubnet(endpoint, network)
  if (isDuplicate) parts.log.warn(fields, 'duplicate address; the task was assigned a new one')
  else parts.log.info(fields, 'task moved to the new subnet of its network')
}

/** Tasks whose address lies in a new subnet of the ingress network get its prefix length and gateway. */
export function followIngressSubnet(parts: Parts & Needs<'changes'>): void {
  const { changes, log, plane, state } = parts
  state.networks.watch((id, after, before) => {
    if (after?.vni !== VNI_INGRESS || before === undefined) return
    if (after.subnet === before.subnet && after.gateway === before.gateway) return
    void changes.runSurely(async () => {
      for (const { endpoint, task } of Array.from(state.endpointsIn(id).values())) {
        const network = plane.inUse(after)
        if (!state.taps.has(endpoint.portId) || !isInSubnet(endpoint, network)) continue
        await attachmentOf(task).setAddress?.(parts, { task, endpoint, network }, endpoint.address).catch(err =>
          log.warn({ task: task.name, err }, 'failed to apply the ingress subnet to a task; will retry'))
      }
    }).catch(err => log.error({ err }, 'failed to apply the ingress subnet'))
  })
}

/**
 * Two sides of a partition may have created one network with different IPv6 subnets, or only one side with any. When
 * the other side's definition wins, tasks move to its subnet.
 */
export function followSubnets6({ changes, log, state }: Needs<'log' | 'state' | 'changes'>): void {
  state.networks.watch((id, after, before) => {
    if (before?.subnet6 === undefined || after === undefined || after.subnet6 === before.subnet6) return
    const users = [...state.endpointsIn(id).values()]
    void changes.runSurely(async () => {
      for (const { endpoint, task } of users) {
        if (!state.endpoints.has(endpoint.portId) || attachmentOf(task).netns === 'none') continue
        // The reconciler adds the new address.
        await dropAddress(netnsOf(task), endpoint.interface, ipv6CidrOf(before, endpoint.address)!)
      }
    }).catch(error => log.error({ err: error, network: after.name }, 'failed to remove outdated IPv6 addresses'))
  })
}
