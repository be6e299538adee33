// How an endpoint of a running task gets another address.
import { macOf, parsePrefix } from '../../../base/ip.ts'
import { ipv6CidrOf } from '../../../cluster/networks/dual-stack.ts'
import type { EndpointRecord, TaskRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { configureRouted } from '../routed/devices.ts'
import { answerDatagrams, configureEndpoint, dropAddress, netnsOf } from './endpoints.ts'
import { routeMulticast } from './multicast.ts'
import type { Networks } from './networks.ts'

type Parts = Needs<'log' | 'state'>

/** Give an endpoint another address; its task goes on running. */
export async function renumber(parts: Parts, networks: Networks, task: TaskRecord,
  old: EndpointRecord, address: string): Promise<void> {
  const network = networks.find(old.network)
  const before = old.address
  const endpoint = { ...old, address, mac: macOf(address) }
  parts.state.updateEndpoint({ task, endpoint: old }, endpoint)
  if (task.routed === true) await configureRouted(parts.state, { task, endpoint, network })
  else if (task.handedOver === undefined) {
    await dropAddress(netnsOf(task), endpoint.interface,
      `${before}/${parsePrefix(network.subnet).length}`)
    const before6 = ipv6CidrOf(network, before)
    if (before6 !== null) await dropAddress(netnsOf(task), endpoint.interface, before6)
    await configureEndpoint(netnsOf(task), endpoint, network)
    await answerDatagrams(parts, parts.state.tasks.list().find(({ id }) => id === task.id) ?? task)
    await routeMulticast(parts, task) // the kernel removed the routes with the old address
  }
  parts.log.warn({ task: task.name, network: network.name, before, address },
    'duplicate address; the task was assigned a new one')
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
        if (!state.endpoints.has(endpoint.portId) || task.handedOver !== undefined) continue
        // The reconciler adds the new address.
        await dropAddress(netnsOf(task), endpoint.interface, ipv6CidrOf(before, endpoint.address)!)
      }
    }).catch(error => log.error({ err: error, network: after.name }, 'failed to remove outdated IPv6 addresses'))
  })
}
