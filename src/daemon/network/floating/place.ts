// Which interface of this host can carry a floating address. Pure.
import { IpAddress, Prefix } from '../../../base/ip.ts'
import type { HostFacts } from '../host/facts.ts'
import { isOwnDevice } from '../host/names.ts'

export type LanDevice = Readonly<{ index: number; name: string; mac: string }>

/** - `elsewhere`: the host is not on the subnet - `taken`: the address can be no floating one - `down`: no link */
export type Obstacle = Readonly<{ kind: 'down' | 'elsewhere' | 'taken'; text: string }>

/** The text of an obstacle follows the name of the node. */
export function placeOf(host: Pick<HostFacts, 'addresses' | 'links'>, address: string): LanDevice | Obstacle {
  const own = host.addresses.find(one => one.address === address)
  if (own !== undefined) return { kind: 'taken', text: `has it as an address of ${own.device}` }
  const parsed = IpAddress.tryParse(address)!
  const links = [...host.links.values()]
  const near = host.addresses.flatMap(({ address: other, device, prefix }) => {
    const subnet = Prefix.tryParse(`${other}/${prefix}`)!
    return subnet.contains(parsed) && !isOwnDevice(device)
      ? { subnet, link: links.find(({ name }) => name === device)! } : []
  })
  if (near.length === 0) return { kind: 'elsewhere', text: 'has no address in its subnet' }
  const edge = near.find(({ subnet }) =>
    parsed.equals(subnet.first) || (parsed.family === 4 && parsed.equals(subnet.last))
  )
  if (edge !== undefined) return { kind: 'taken', text: `is on ${edge.subnet}, where that address is reserved` }
  const ethernet = near.flatMap(({ link }) =>
    link.mac === null || link.noArp === true ? [] : { ...link, mac: link.mac }
  )
  if (ethernet.length === 0)
    return { kind: 'elsewhere', text: `has its subnet on ${near[0]!.link.name}, which does not use ARP` }
  const link = ethernet.find(({ running }) => running)
  if (link === undefined) return { kind: 'down', text: `has no link on ${ethernet[0]!.name}` }
  return { index: link.index, name: link.name, mac: link.mac }
}

export const isObstacle = (place: LanDevice | Obstacle): place is Obstacle => 'kind' in place
