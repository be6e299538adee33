// Gives the devices of running tasks the MTU that their networks have now.
import { attachmentOf } from '../attachment/kinds.ts'
import { checkTaskIpv6 } from '../networks/task-ipv6.ts'
import type { Needs } from '../parts.ts'

type Parts = Needs<'log' | 'state' | 'plane'>

/** Call it in the queue of changes. A device that cannot be changed now is left to the reconciler. */
export async function applyMtus(parts: Parts): Promise<void> {
  const networks = new Map(parts.plane.networksInUse().map(network => [network.id, network]))
  for (const task of parts.state.tasks.list()) {
    const { setMtu } = attachmentOf(task)
    if (!task.complete || setMtu === undefined) continue
    for (const endpoint of task.endpoints) {
      const network = networks.get(endpoint.network)
      if (network === undefined) continue
      await setMtu(parts, { task, endpoint, network }).then(() => checkTaskIpv6(parts, task)).catch(error =>
        parts.log.warn({ task: task.name, err: error }, 'failed to set the MTU of a task; will retry'))
    }
  }
}

/** Records whether the cluster has an IPv6-only node, which lowers the MTU of its networks. A change, as above. */
export async function setIpv6Nodes(parts: Parts, hasIpv6Nodes: boolean): Promise<void> {
  if (hasIpv6Nodes === parts.state.hasIpv6Nodes) return
  parts.log.info({ hasIpv6Nodes }, 'the VXLAN overhead of cluster networks changed')
  parts.state.set({ hasIpv6Nodes })
  await applyMtus(parts)
}
