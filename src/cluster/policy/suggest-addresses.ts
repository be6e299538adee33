// Which addresses a suggested rule may contain: none that tapmesh assigns, because another task may get it later.
import { canonicalIp, IpAddress, isLinkLocal, parseIpPrefix, type Prefix } from '../../base/ip.ts'
import { INGRESS_SUBNET6 } from '../networks/dual-stack.ts'
import { type AddressSelector, type FqdnSelector, POLICY_LIST_MAX } from './spec.ts'
import { prefixOf } from './syntax.ts'

const PRIVATE = ['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.168.0.0/16', 'fc00::/7'].map(parseIpPrefix)
const INTERNET = [
  { cidr: '0.0.0.0/0',
    except: ['10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16',
      '224.0.0.0/3'] },
  { cidr: '2000::/3', except: [] },
]

export type PeerAddress = Readonly<{
  address: string | null
  /** It was in a subnet of tapmesh on the node that saw it. Absent: that node runs an older release. */
  isInternal?: boolean | undefined
  /** The name that the selected task had resolved to this outside address. */
  dnsName?: string | undefined
}>

export class AddressRules {
  /** Every public address that is not internal; empty if one rule cannot exclude all of those. */
  readonly internet: readonly AddressSelector[]
  readonly #internal: readonly Prefix[]

  /** @param subnets of the known networks. The peers add addresses of removed networks, and of other nodes' own. */
  constructor(subnets: readonly string[], peers: readonly PeerAddress[]) {
    const known = [...new Set([...subnets, INGRESS_SUBNET6])].map(parseIpPrefix)
    const others = [...new Set(peers.flatMap(({ address, isInternal }) => isInternal === true ? address ?? [] : []))]
      .flatMap(address => prefixOf(address) ?? []).filter(one => !known.some(subnet => subnet.overlaps(one)))
    this.#internal = [...known, ...others]
    const internet = INTERNET.map(({ cidr, except }) => {
      const [range, excepted] = [parseIpPrefix(cidr), except.map(parseIpPrefix)]
      const more = this.#internal.filter(one =>
        range.overlaps(one)
        && !excepted.some(other => other.overlaps(one) && other.length <= one.length)
      )
      return { cidr, except: [...except, ...more.map(String)] }
    })
    this.internet = internet.some(({ except }) => except.length > POLICY_LIST_MAX) ? []
      : internet.map(({ cidr, except }) => except.length === 0 ? { cidr } : { cidr, except })
  }

  isInternal(text: string | null): boolean {
    const address = IpAddress.tryParse(canonicalIp(text ?? ''))
    // A task's IPv6 link-local address follows from its IPv4 address.
    return address !== null
      && ((address.family === 6 && isLinkLocal(address)) || this.#internal.some(subnet => subnet.contains(address)))
  }

  /** null: the address is internal, or may be. */
  selectorOf({ address, dnsName, isInternal }: PeerAddress): AddressSelector | FqdnSelector | null {
    if (dnsName !== undefined) return { fqdn: dnsName }
    const prefix = prefixOf(address ?? '')
    if (prefix === null || this.isInternal(address)) return null
    return isInternal === undefined && PRIVATE.some(range => range.overlaps(prefix)) ? null : { cidr: String(prefix) }
  }
}
