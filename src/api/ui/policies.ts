// Network policies and the connections that they denied, as the web UI shows them.
import { ruleText, targetsText } from '../cli/policy/text.ts'
import type { Client, ConnectionView, NetworkView, PartyView, PolicyView } from '../client.ts'
import { currentConnections } from '../current-connections.ts'
import type { DenialItem, PolicyItem, View } from './model.ts'

/** The web UI lists the latest denials of this period. */
export const DENIALS_WITHIN_MS = 10 * 60_000
export const DENIALS_MAX = 50
/** The latest records that are searched for denials, and for newer verdicts. */
const RECORDS_MAX = 1000

export function policyItems(policies: readonly PolicyView[], networks: readonly NetworkView[]): View['policies'] {
  return new Map<string, PolicyItem>([
    ...policies.map(({ name, services, spec, spec: { audit, egress, ingress }, tasks, warnings }) => [name, {
      isAudit: audit, ingress: ingress?.length ?? null, egress: egress?.length ?? null, network: null, services, tasks,
      warnings, targets: targetsText(spec),
      rules: { ingress: ingress?.map(ruleText) ?? null, egress: egress?.map(ruleText) ?? null },
    }] as const),
    ...networks.filter(({ defaultDeny }) => defaultDeny === true).map(({ name }) => [`default-deny:${name}`,
      { isAudit: false, ingress: 0, egress: null, network: name, services: [], tasks: null, warnings: [],
        targets: `network=${name}`, rules: { ingress: [], egress: null } }] as const),
  ])
}

export async function readDenials(client: Client, policies: readonly PolicyView[], items: View['policies'],
): Promise<View['denials']> {
  const query = { withinMs: DENIALS_WITHIN_MS, limit: RECORDS_MAX }
  // Two queries, so that allowed traffic cannot crowd out the denials.
  const denied = (await client.connections({ ...query, denied: true })).connections
    // A task without a policy is no longer recorded, so no newer verdict would arrive.
    .filter(one => one.policies.some(name => items.has(name)))
  if (denied.length === 0) return new Map()
  const allowed = (await client.connections(query)).connections.filter(({ verdict }) => verdict === 'allowed')
  const current = currentConnections([...denied, ...allowed], policies)
  return denialItems(current.filter(({ verdict }) => verdict !== 'allowed').slice(0, DENIALS_MAX))
}

function denialItems(connections: readonly ConnectionView[]): View['denials'] {
  return new Map(connections.map(connection => {
    const { count, direction, lastSeen, network, peer, policies, port, protocol, target, verdict } = connection
    const [from, to] = (direction === 'ingress' ? [peer, target] : [target, peer]).map(nameOf) as [string, string]
    const item: DenialItem = { from, to, network, direction, policies, count, lastSeen, isAudited: verdict === 'audited',
      dnsName: peer.dnsName, port: port === null ? protocol : `${port}/${protocol}` }
    return [JSON.stringify([from, to, item.port, network, direction, verdict]), item]
  }))
}

function nameOf({ address, pod, service, task }: PartyView): string {
  if (pod !== undefined) return `${pod.namespace}/${pod.name}`
  return service ?? task ?? address ?? ''
}
