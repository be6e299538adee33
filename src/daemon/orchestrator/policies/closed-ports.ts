// Published ports whose clients the policies of their service shut out.
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { isAddressSelector, isFqdnSelector } from '../../../cluster/policy/select.ts'
import type { PeerSelector, PolicyRule } from '../../../cluster/policy/spec.ts'
import { matchesTranslatedClients } from '../../../cluster/policy/translated.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'

/** @param rules the ingress rules of all enforcing policies that select the service */
export function closedPortWarning(service: string, ports: readonly PublishedPort[], rules: readonly PolicyRule[],
): string | null {
  const isClient = (peer: PeerSelector, { mode, source }: PublishedPort): boolean => {
    if (isFqdnSelector(peer)) return false
    if (!isAddressSelector(peer)) {
      const { labels = [], network = INGRESS_NETWORK, service: name, stack } = peer
      return network === INGRESS_NETWORK && name === undefined && stack === undefined && labels.length === 0
    }
    return mode === 'host' || source === 'preserve' || (matchesTranslatedClients(peer) && !peer.cidr.includes(':'))
  }
  const peersFor = ({ protocol, target }: PublishedPort): (readonly PeerSelector[])[] => rules
    .filter(rule => rule.ports.length === 0 || rule.ports.some(one =>
      one.protocol !== 'icmp' && one.protocol === protocol && one.first <= target && target <= one.last))
    .map(({ peers }) => peers)
  const closed = ports.filter(port =>
    !peersFor(port).some(peers => peers.length === 0 || peers.some(peer => isClient(peer, port))))
  const [first] = closed
  if (first === undefined) return null
  const { protocol, published, target } = first
  return `no policy allows the clients of published port ${published}/${protocol} of service ${service}`
    + `${closed.length > 1 ? ` (and ${closed.length - 1} more)` : ''}; `
    + `allow network=${INGRESS_NETWORK} on port ${target}/${protocol}`
    + (peersFor(first).flat().some(isAddressSelector)
      ? '; cidr= matches clients only with source=preserve, so restrict them with allow= in --publish' : '')
}
