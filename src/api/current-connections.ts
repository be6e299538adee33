// Separates the recorded connections that still describe the cluster from those whose verdict is out of date.
import type { ConnectionView, PartyView, PolicyView } from './client.ts'

/** Omits a record if the same connection got another verdict later, or if it was audited and that audit has ended. */
export function currentConnections(connections: readonly ConnectionView[],
  policies: readonly PolicyView[]): ConnectionView[] {
  const auditing = new Set(policies.filter(({ spec }) => spec.audit).map(({ name }) => name))
  const verdicts = Map.groupBy(connections, keyOf)
  return connections.filter(one => {
    if (one.verdict === 'audited' && !one.policies.some(name => auditing.has(name))) return false
    // A record for several addresses can have both allowed and denied ones.
    if ((one.peer.service ?? one.peer.task ?? one.peer.address) === null) return true
    return !verdicts.get(keyOf(one))!.some(({ lastSeen, verdict }) =>
      verdict !== one.verdict && lastSeen > one.lastSeen
    )
  })
}

function keyOf({ direction, network, peer, port, protocol, target }: ConnectionView): string {
  return JSON.stringify([direction, network, protocol, port, identityOf(target), identityOf(peer)])
}

function identityOf({ address, dnsName, labels, service, task }: PartyView): unknown[] {
  return [service, task, dnsName ?? address, Object.keys(labels).sort().map(key => [key, labels[key]])]
}
