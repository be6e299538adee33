// Who is handed the key of a sealed network: who has something in it, and may.
import { VNI_INGRESS } from '../networks/subnets.ts'
import { type Asker, type RightsFacts, runsService } from '../secrets/rights.ts'

export type KeyedNetwork = Readonly<{
  id: string
  vni: number
  attachable: boolean
  /** Nodes that have asked for an address in it, for tasks of their own. */
  requesters: readonly string[]
}>

export function mayHaveKey(asker: Asker, { attachable, id, requesters, vni }: KeyedNetwork, facts: RightsFacts): boolean {
  // Every node answers on published ports.
  if (asker.role === 'manager' || vni === VNI_INGRESS) return true
  return (attachable && requesters.includes(asker.nodeId))
    || runsService(asker, facts, ({ task }) => task.networks.some(one => one.id === id))
}
