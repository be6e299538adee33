// Which services a floating address follows, and how much it matters that a node cannot serve one of them. Pure.
import { familyOf } from '../../../base/ip.ts'
import { portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import type { Impediment, PortFacts } from './impediments.ts'

/** Whether clients of the address reach one of these ports. */
export function isPublishedOn(address: string, ports: readonly PublishedPort[]): boolean {
  return portsOfFamily(ports, familyOf(address)).some(({ hostIp = address }) => hostIp === address)
}

/**
 * A host-mode port on all addresses may not be meant for this one, so its absence is no outage. Only a service with tasks
 * on several nodes was surely meant to be on the holder.
 * @param named the services of `--service`
 */
export function impedimentsOn(address: string, named: readonly string[],
  { impediments, unpinned }: PortFacts): Impediment[] {
  return impediments.flatMap(({ isPinned, ports, service: { spec }, ...impediment }): Impediment[] => {
    if (!isPublishedOn(address, ports)) return []
    if (named.includes(spec.name) || ports.some(({ hostIp }) => hostIp === address))
      return [{ ...impediment, loss: 'ownPort' }]
    if (named.length > 0) return []
    if (impediment.kind !== 'task') return [{ ...impediment, loss: 'sharedPort' }]
    if (isPinned === true && unpinned.some(one => isPublishedOn(address, one.spec.ports))) return []
    return [{ ...impediment, loss: isPinned === true || spec.replicas === 1 ? 'singleTask' : 'sharedPort',
      isOutage: false }]
  })
}
