// Decides which nodes get the key of an encrypted network: those that have a task in it, and are allowed to.
import { VNI_INGRESS } from '../networks/subnets.ts'
import { type Asker, type RightsFacts, runsService } from '../secrets/rights.ts'

export type KeyedNetwork = Readonly<{
  id: string
  vni: number
  attachable: boolean
  /** Nodes that have requested an address in it for a standalone task. */
  requesters: readonly string[]
}>

export function mayHaveKey(asker: Asker, { attachable, id, requesters, vni }: KeyedNetwork, facts: RightsFacts): boolean {
  // Every node serves published ports, so every node gets the key of the ingress network.
  if (asker.role === 'manager' || vni === VNI_INGRESS) return true
  return (attachable && requesters.includes(asker.nodeId))
    || runsService(asker, facts, ({ task }) => task.networks.some(one => one.id === id))
}
