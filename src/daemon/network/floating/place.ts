// Which interface of this host can carry a floating address. Pure.
import { familyOf, IpAddress, isLinkLocal, Prefix } from '../../../base/ip.ts'
import { MAIN_TABLE } from '../../../kernel/netlink/route.ts'
import type { HostFacts } from '../host/facts.ts'
import { isOwnDevice } from '../host/names.ts'

/** `source` is the host's own address there. */
export type LanDevice = Readonly<{ index: number; name: string; mac: string; subnet: string; source: string }>
export type LanFacts = Pick<HostFacts, 'addresses' | 'links' | 'routes'>

/** - `elsewhere`: the host is not on the subnet - `taken`: the address can be no floating one - `down`: no link */
export type Obstacle = Readonly<{ kind: 'down' | 'elsewhere' | 'taken'; text: string }>

/** The text of an obstacle follows the name of the node. */
export function placeOf(host: LanFacts, address: string): LanDevice | Obstacle {
  const own = host.addresses.find(one => one.address === address)
  if (own !== undefined) return { kind: 'taken', text: `has it as an address of ${own.device}` }
  const parsed = IpAddress.tryParse(address)!
  const links = [...host.links.values()]
  const near = subnetsOf(host, address).filter(({ device, subnet }) => subnet.contains(parsed) && !isOwnDevice(device))
    .map(one => ({ ...one, link: links.find(({ name }) => name === one.device)! }))
  if (near.length === 0) return { kind: 'elsewhere', text: 'has no address in its subnet' }
  const edge = near.find(({ subnet }) =>
    parsed.equals(subnet.first) || (parsed.family === 4 && parsed.equals(subnet.last))
  )
  if (edge !== undefined) return { kind: 'taken', text: `is on ${edge.subnet}, where that address is reserved` }
  const ethernet = near.flatMap(({ link, source, subnet }) =>
    link.mac === null || link.noArp === true ? [] : { ...link, mac: link.mac, source, subnet: String(subnet) }
  )
  if (ethernet.length === 0)
    return { kind: 'elsewhere', text: `has its subnet on ${near[0]!.link.name}, which does not use ARP` }
  const link = ethernet.find(({ running }) => running)
  if (link === undefined) return { kind: 'down', text: `has no link on ${ethernet[0]!.name}` }
  return { index: link.index, name: link.name, mac: link.mac, subnet: link.subnet, source: link.source }
}

/** Those of the host's addresses, and then those of its on-link routes: DHCPv6 gives an address no subnet (RFC 5942). */
function subnetsOf({ addresses, routes }: LanFacts,
  address: string): { device: string; subnet: Prefix; source: string }[] {
  const family = familyOf(address)
  const own = addresses.filter(one =>
    familyOf(one.address) === family && !isLinkLocal(IpAddress.tryParse(one.address)!)
  )
  const onLink = routes[family].flatMap(({ destination, deviceName, gateway, isLocal, table }) => {
    const subnet = Prefix.tryParse(destination)!
    const isSubnet = !destination.endsWith('/0') && !subnet.first.equals(subnet.last)
    if (gateway !== null || isLocal === true || table !== MAIN_TABLE || !isSubnet) return []
    const candidates = own.filter(({ device }) => device === deviceName)
    const source = candidates.find(one => subnet.contains(IpAddress.tryParse(one.address)!)) ?? candidates[0]
    return source === undefined ? [] : { device: source.device, subnet, source: source.address }
  })
  return [
    ...own.map(({ address: source, device, prefix }) => ({ device, source,
      subnet: Prefix.tryParse(`${source}/${prefix}`)! })
    ),
    ...onLink,
  ]
}

export const isObstacle = (place: LanDevice | Obstacle): place is Obstacle => 'kind' in place
