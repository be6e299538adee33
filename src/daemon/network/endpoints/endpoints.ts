// The kernel objects of an endpoint: a TAP in the task's network namespace, with its addresses.
// Each step looks first and changes only what differs, so all of it can be done again at any time.
import { NotFoundError } from '../../../base/errors.ts'
import { HOSTNAME_DIGITS } from '../../../base/ids.ts'
import { familyOf, macOf, parseAddress, parsePrefix } from '../../../base/ip.ts'
import { linkLocalOfMac } from '../../../base/text.ts'
import { ipv6CidrOf, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, type Link, linkByName, setLink } from '../../../kernel/netlink/link.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { prepareIpv6, withRtnetlink } from '../../../overlay/interfaces.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { Applied } from './applied.ts'
import { datagramPorts, routeAnswers, routeAnswers6, routeDatagrams } from './ingress-routes.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../../store/state.ts'
import { restoreSubnetRoute } from './subnet-route.ts'
import type { EndpointView } from './views.ts'

/** Beginning of every namespace name of ours, so that people see whose it is. */
const NETNS_PREFIX = 'tm-'

/** An endpoint with its task and its network, which has the MTU that is in use. */
export type TaskPort = Readonly<{ task: TaskRecord; endpoint: EndpointRecord; network: NetworkRecord }>

/** A container can be renamed while it runs, so its namespace is named after its ID. */
export const netnsOf = ({ container, id = '', name = '' }: Partial<Pick<TaskRecord, 'container' | 'id' | 'name'>>): string =>
  `${NETNS_PREFIX}${container === undefined ? name : id.slice(0, HOSTNAME_DIGITS)}`

export function endpointView(task: TaskRecord, endpoint: EndpointRecord,
  network: NetworkRecord): EndpointView {
  const [address6, prefix6] =
    (hasIpv6(network) && endpoint.noIpv6 === undefined ? ipv6CidrOf(network, endpoint.address) : null)?.split('/') ?? []
  return {
    task: task.name,
    taskId: task.id,
    network: network.name,
    interface: endpoint.interface,
    address: endpoint.address,
    prefix: parsePrefix(network.subnet).length,
    ...address6 !== undefined && { address6, prefix6: Number(prefix6) },
    ...endpoint.noIpv6 !== undefined && { ipv6Error: endpoint.noIpv6 },
    mac: endpoint.mac,
    ipv6: hasIpv6(network) && task.routed !== true && task.wayOut?.ingress !== network.id ? linkLocalOfMac(endpoint.mac) : '',
    mtu: network.mtu,
    promiscuous: task.promiscuous,
  }
}

/** Opens the endpoint's TAP, new or existing. @returns its descriptors, one for each packet worker */
export function openTap(netns: string, endpoint: EndpointRecord, kind: TapKind): Tap {
  return withNetns(netns, () => makeTap({ ...kind, name: endpoint.interface, offload: tapOffload(kind.offload) }))
}

/** Sets what the endpoint's device must have. The ingress interface belongs to the routing mesh, never to the task. */
export async function configureEndpoint(netns: string, endpoint: EndpointRecord, network: NetworkRecord,
  applied: Applied): Promise<void> {
  const { address, interface: device, mac } = endpoint
  const { gateway, subnet, subnet6 } = network
  const isIngress = network.vni === VNI_INGRESS
  await withRtnetlink(netns, async rt => {
    const link = await linkByName(rt, device)
    if (link === null && applied.isSelfManaged) return // renamed; if it was deleted, the worker reports that
    if (link === null) throw new NotFoundError(`interface ${device} not found`, { device })
    const once = (setting: string, value: string, apply: () => Promise<void>): Promise<void> =>
      isIngress ? apply() : applied.once(`${device} ${setting}`, `${link.index} ${value}`, apply)
    let isUp = link.up
    await setMtu(rt, link, network, applied) // first, because a device below 1,280 bytes has no IPv6 settings
    if (isIngress && !isInSubnet(endpoint, network)) return
    if (isIngress && link.up && link.mac !== mac) await dropFormerAddress(rt, link)
    await once('ipv4', address, async () => {
      withNetns(netns, () => prepareIpv6(device)) // before it is up, so that the kernel creates no address
      await setLink(rt, device, { mac, up: true })
      isUp = true
      await setAddress(rt, link.index, `${address}/${parsePrefix(subnet).length}`)
      await restoreSubnetRoute(rt, link.index, { address, gateway, subnet })
    })
    if (isIngress) await routeAnswers(rt, link.index, endpoint, network)
    if (!isUp || !hasIpv6(network) || !withNetns(netns, () => isIpv6Enabled(device))) {
      return applied.forget(`${device} ipv6`)
    }
    await once('ipv6', `${address} ${subnet6 ?? 'link-local'}`, async () => {
      if (applied.isSelfManaged) withNetns(netns, () => prepareIpv6(device)) // IPv6 may have come back since
      await setAddress(rt, link.index, `${linkLocalOfMac(mac)}/64`, { noDad: true })
      if (subnet6 === undefined) return
      await setAddress(rt, link.index, ipv6CidrOf(network, address)!, { noDad: true })
      await restoreSubnetRoute(rt, link.index,
        { address: ipv6Of(network, address)!, gateway: ipv6Of(network, gateway)!, subnet: subnet6 })
    })
  })
}

/** False while the ingress network changes its subnet, and only one of the lease and the network's row has arrived. */
export function isInSubnet({ address }: EndpointRecord, { subnet }: NetworkRecord): boolean {
  return parsePrefix(subnet).contains(parseAddress(address))
}

/** Its prefix length may be that of a former subnet. The MAC still shows which address it is, even after a crash. */
async function dropFormerAddress(rt: Rtnetlink, link: Link): Promise<void> {
  for (const { address, index, prefix } of await addresses(rt)) {
    if (index !== link.index || familyOf(address) !== 4 || macOf(address) !== link.mac) continue
    await deleteAddress(rt, index, `${address}/${prefix}`)
  }
}

/** A task that configures its network may lower the MTU until the network's changes. A larger one cannot work. */
async function setMtu(rt: Rtnetlink, link: Link, network: NetworkRecord, applied: Applied): Promise<void> {
  const [setting, value] = [`${link.name} mtu`, `${link.index} ${network.mtu}`]
  const isOwn = link.mtu < network.mtu && applied.get(setting) === value
  if (link.mtu !== network.mtu && !isOwn) {
    await setLink(rt, link.name, { mtu: network.mtu })
    if (!hasIpv6(link) || !hasIpv6(network)) applied.forget(`${link.name} ipv6`)
  }
  applied.set(setting, value)
}

/** RFC 8200 section 5: the kernel takes IPv6 from a device that is narrower. */
export function hasIpv6({ mtu }: Pick<NetworkRecord, 'mtu'>): boolean {
  return mtu >= IPV6_MTU_MIN_OCTETS
}

/** Set the MTU of an endpoint's device, which exists; with enough of it IPv6 comes back. */
export async function setEndpointMtu(netns: string, endpoint: EndpointRecord, network: NetworkRecord,
  applied: Applied): Promise<void> {
  const wasNarrow = await withRtnetlink(netns, async rt => {
    const link = await linkByName(rt, endpoint.interface)
    if (link !== null) await setMtu(rt, link, network, applied)
    return link !== null && !hasIpv6(link)
  })
  if (wasNarrow && hasIpv6(network)) await configureEndpoint(netns, endpoint, network, applied)
}

/** See routeDatagrams() and routeAnswers6(); a task without an interface in the ingress network needs neither. */
export async function answerDatagrams({ state }: Readonly<{ state: NodeState }>, task: TaskRecord): Promise<void> {
  const ingress = state.networks.list().find(({ vni }) => vni === VNI_INGRESS)
  const endpoint = task.endpoints.find(({ network }) => network === ingress?.id)
  if (ingress === undefined || endpoint === undefined || !isInSubnet(endpoint, ingress)) return
  if (task.wayOut?.ingress !== undefined) return
  const isDualStack = task.endpoints.some(({ network }) => state.networks.get(network)?.subnet6 !== undefined)
  const ports = datagramPorts(state, task)
  await withRtnetlink(netnsOf(task), async rt => {
    const hasAddress6 = isDualStack && await routeAnswers6(rt, endpoint, ingress)
    if (ports === null) return
    await routeDatagrams(rt, ports)
    if (hasAddress6) await routeDatagrams(rt, ports, 6)
  })
}

/** Take an address from the endpoint's device; one that is not there is no error. */
export async function dropAddress(netns: string, device: string, cidr: string): Promise<void> {
  await withRtnetlink(netns, async rt => {
    const link = await linkByName(rt, device)
    if (link !== null) await deleteAddress(rt, link.index, cidr)
  })
}

/** Take the endpoint's device away, whoever holds it; one that is not there is no error. */
export async function removeEndpoint(netns: string, endpoint: EndpointRecord): Promise<void> {
  await withRtnetlink(netns, rt => deleteLink(rt, endpoint.interface))
}

/** Take a TAP away; a device of another kind that is called so is somebody else's. */
export async function removeTap(netns: string, device: string): Promise<void> {
  await withRtnetlink(netns, async rt => {
    if ((await linkByName(rt, device))?.kind === 'tun') await deleteLink(rt, device)
  })
}
