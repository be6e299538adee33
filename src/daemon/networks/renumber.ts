// How an endpoint of a running task gets another address.
import { parseIpv4, macOfAddress, parseCidr } from '../../base/text.ts'
import type { Core } from '../core.ts'
import type { EndpointRecord, TaskRecord } from '../storage/state.ts'
import { configureEndpoint, dropAddress, netnsOf } from '../tasks/endpoints.ts'
import { writeTaskFiles } from '../tasks/files.ts'
import { routeMulticast } from './multicast.ts'
import type { Networks } from './networks.ts'

/** Give an endpoint another address; its task goes on running. */
export async function renumber(core: Core, networks: Networks, task: TaskRecord,
  endpoint: EndpointRecord, address: string): Promise<void> {
  const network = networks.find(endpoint.network)
  const before = endpoint.address
  endpoint.address = address
  endpoint.mac = macOfAddress(parseIpv4(address))
  core.saveSurely()
  if (task.handedOver === undefined) {
    await dropAddress(netnsOf(task), endpoint.interface,
      `${before}/${parseCidr(network.subnet).prefix}`)
    await configureEndpoint(netnsOf(task), endpoint, network)
    await routeMulticast(core, task) // the kernel removed the routes with the old address
    writeTaskFiles(core, task)
  }
  core.publish()
  core.log.warn({ task: task.name, network: network.name, before, address },
    'duplicate address; the task was assigned a new one')
}
