// What the narrowest path to another member carries becomes the MTU of tasks.
import { takeOverPathMtu } from '../../kernel/io/underlay.ts'
import type { Core } from '../core.ts'
import { netnsOf, setEndpointMtu } from '../tasks/endpoints.ts'

/**
 * Let every task use what the paths carry now. The same number once more changes nothing; a device
 * that cannot be changed now is left to the reconciler, which sets all of them again and again.
 * The number outlives a restart, so say null when nobody will measure. Call it in the queue of
 * changes.
 * @param octets smallest path MTU of all members, or null when nobody knows it: from then on what
 *               the kernel was told of a path counts for what the tunnel sends
 */
export async function setPathMtu(core: Core, octets: number | null): Promise<void> {
  takeOverPathMtu(core.sockets, octets !== null)
  if (octets === core.state.pathMtu) return
  core.log.info({ pathMtu: octets, before: core.state.pathMtu }, 'smallest path MTU changed')
  core.state.pathMtu = octets
  core.saveSurely()
  // The image first: what a device lets through for a moment more is answered with ICMP errors.
  core.publish()
  const networks = new Map(core.networksInUse().map(network => [network.id, network]))
  for (const task of core.state.tasks.filter(one => one.complete && one.handedOver === undefined)) {
    for (const endpoint of task.endpoints) {
      const network = networks.get(endpoint.network)
      if (network === undefined) continue
      await setEndpointMtu(netnsOf(task), endpoint, network).catch(error =>
        core.log.warn({ task: task.name, err: error }, 'failed to set the MTU of a task; will retry'))
    }
  }
}
