// Network policies and the connections that they denied, as the page shows them.
import type { ConnectionView, NetworkView, PartyView, PolicyView } from '../client.ts'
import type { DenialItem, PolicyItem, View } from './model.ts'

/** The page lists the latest denials of this period. */
export const DENIALS_WITHIN_MS = 10 * 60_000
export const DENIALS_MAX = 50

export function policyItems(policies: readonly PolicyView[], networks: readonly NetworkView[]): View['policies'] {
  return new Map<string, PolicyItem>([
    ...policies.map(({ name, services, spec: { audit, egress, ingress }, tasks, warnings }) => [name, {
      isAudit: audit, ingress: ingress?.length ?? null, egress: egress?.length ?? null, network: null, services, tasks,
      warnings,
    }] as const),
    ...networks.filter(({ defaultDeny }) => defaultDeny === true).map(({ name }) => [`default-deny:${name}`,
      { isAudit: false, ingress: 0, egress: null, network: name, services: [], tasks: null, warnings: [] }] as const),
  ])
}

export function denialItems(connections: readonly ConnectionView[]): View['denials'] {
  return new Map(connections.map(({ count, direction, network, peer, policies, port, protocol, target, verdict }) => {
    const [from, to] = (direction === 'ingress' ? [peer, target] : [target, peer]).map(nameOf) as [string, string]
    const item: DenialItem = { from, to, network, direction, policies, count, isAudited: verdict === 'audited',
      port: port === null ? protocol : `${port}/${protocol}` }
    return [JSON.stringify([from, to, item.port, network, direction, verdict]), item]
  }))
}

function nameOf({ address, service, task }: PartyView): string {
  return service ?? task ?? address ?? ''
}
