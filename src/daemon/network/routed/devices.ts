// The devices of a routed task: a veth pair from the task to its host, and the task's TAP on the host.
//
//   task eth0 <-> tmr… (host: routing and NAT) tmt… <-> packet worker
//
// Each step can be repeated, and none lists the host's devices or routes, so its cost is independent of other tasks.
import { familyOf, macOf, parseAddress, parsePrefix } from '../../../base/ip.ts'
import { ipv6CidrOf, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { isIpv6Enabled, switchIpv6On } from '../../../kernel/device/ipv6-settings.ts'
import { switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { openNetns, withNetns } from '../../../kernel/namespace/netns.ts'
import { addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, type Link, linkByName, setLink, setNoArp } from '../../../kernel/netlink/link.ts'
import { setNeighbour } from '../../../kernel/netlink/neighbour.ts'
import { putRoute, routes } from '../../../kernel/netlink/route.ts'
import { openRtnetlink, type Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { makeVeth } from '../../../kernel/netlink/veth.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import { ROUTER_MAC } from '../../../path/router.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { type Applied, withApplied } from '../endpoints/applied.ts'
import { DEFAULT_ROUTES, hostPrefix } from '../endpoints/destinations.ts'
import { hasIpv6, netnsOf, type TaskPort } from '../endpoints/endpoints.ts'
import { tapOf, vethOf } from '../host/names.ts'
import { routeToTap, routeToTask } from './routing.ts'

/** Lower than the 256 of the kernel's own route to an IPv6 subnet. */
const SUBNET6_METRIC = 128

/** Of one family. `hostAddress` is that of the host in the network. */
type Addresses = Readonly<{ address: string; gateway: string; subnet: string; hostAddress: string | null | undefined }>

/** Opens the task's TAP, new or existing. The host forwards into it, so there is no socket that could wait. */
export function openRouted({ task }: TaskPort, kind: TapKind): Tap {
  return makeTap({ ...kind, name: tapOf(task), offload: tapOffload(kind.offload), hasBackpressure: false })
}

/** An intact veth pair is kept, with what chained CNI plugins added to it. */
export async function configureRouted(state: NodeState, routed: TaskPort, applied: Applied): Promise<void> {
  const { endpoint, network, task } = routed
  await withHost(host => withRtnetlink(netnsOf(task), async rt => {
    const tap = await linkByName(host, tapOf(task))
    const ends = await findPair(host, rt, routed) ?? await makePair(host, rt, routed)
    if (tap === null || ends === null) return // deleted just now; the reconciler creates it again
    const [near, far] = ends
    if (tap.mac !== endpoint.mac) await forgetAddress(host, rt, near, far, tap.mac, network)
    // A chained plugin may have lowered the MTU in the task.
    const mtu = far.mtu < near.mtu ? Math.min(far.mtu, network.mtu) : network.mtu
    switchIpv6(routed, mtu) // before the devices are up
    await setUp(rt, far, endpoint.mac, mtu)
    await setUpOnHost(host, near, macOf(network.gateway), network.mtu)
    if (!tap.up) await setNoArp(host, tap) // the host must not reply to ARP requests in the task's name
    await setUpOnHost(host, tap, endpoint.mac, network.mtu)
    const { gateway, subnet, subnet6 } = network
    const hostAddress = state.exposures.get(network.id)?.address
    const families: Addresses[] = [{ address: endpoint.address, gateway, subnet, hostAddress }]
    // Again, because raising the MTU to 1,280 resets a device's IPv6 settings.
    if (switchIpv6(routed, mtu) && subnet6 !== undefined) {
      families.push({ address: ipv6Of(network, endpoint.address)!, gateway: ipv6Of(network, gateway)!, subnet: subnet6,
        hostAddress: hostAddress && ipv6Of(network, hostAddress) })
    }
    if (families.length === 1) applied.forget(`${endpoint.interface} default6`)
    for (const one of families) {
      await setNeighbour(host, near.index, one.address, endpoint.mac)
      await configureInside(rt, far, one, macOf(gateway), applied)
      await setNeighbour(host, tap.index, one.gateway, ROUTER_MAC)
      await routeToTap(host, tap.index, endpoint, one)
      await routeToTask(host, near.index, one.address, one.hostAddress)
    }
  }))
}

/** Applies a new address or MTU. A pair that is down or missing may lack its policies, and is left to the reconciler. */
export async function updateRouted(state: NodeState, routed: TaskPort): Promise<void> {
  const near = await withHost(host => linkByName(host, vethOf(routed.task)))
  if (near?.up === true) await withApplied(state, routed.task, applied => configureRouted(state, routed, applied))
}

/** Removes whatever exists. The task's end of the pair disappears with the host's. */
export async function removeRouted(task: TaskRecord): Promise<void> {
  await withHost(async host => {
    await deleteLink(host, vethOf(task))
    await deleteLink(host, tapOf(task))
  })
}

export async function withHost<T>(use: (host: Rtnetlink) => Promise<T>): Promise<T> {
  const host = openRtnetlink()
  try {
    return await use(host)
  } finally {
    host.close()
  }
}

async function findPair(host: Rtnetlink, rt: Rtnetlink, { endpoint, task }: TaskPort): Promise<[Link, Link] | null> {
  const [near, far] = [await linkByName(host, vethOf(task)), await linkByName(rt, endpoint.interface)]
  return near === null || far === null ? null : [near, far]
}

/** @throws KernelError EEXIST if another device in the task has the name */
async function makePair(host: Rtnetlink, rt: Rtnetlink, routed: TaskPort): Promise<[Link, Link] | null> {
  const { endpoint, network: { gateway, mtu }, task } = routed
  await deleteLink(host, vethOf(task))
  const fd = openNetns(netnsOf(task))
  try {
    await makeVeth(host, { name: vethOf(task), mac: macOf(gateway), mtu },
      { name: endpoint.interface, mac: endpoint.mac, mtu }, fd)
  } finally {
    closeDescriptor(fd)
  }
  return findPair(host, rt, routed)
}

/** After a change of address, the TAP still has the MAC of the previous one. */
async function forgetAddress(host: Rtnetlink, rt: Rtnetlink, near: Link, far: Link, mac: string | null,
  network: NetworkRecord): Promise<void> {
  for (const { address, index, prefix } of near.up ? await addresses(rt) : []) {
    if (index !== far.index || address.includes(':') || macOf(address) !== mac) continue
    await setLink(host, near.name, { up: false }) // removes its route and its neighbor
    await setLink(host, near.name, { up: true })
    const cidr6 = parsePrefix(network.subnet).contains(parseAddress(address)) ? ipv6CidrOf(network, address) : null
    if (cidr6 !== null && isIpv6Enabled()) await deleteAddress(rt, index, cidr6)
    await deleteAddress(rt, index, `${address}/${prefix}`)
  }
}

/** @returns whether the task has IPv6: its network, its MTU, the host and its own namespace all allow it */
function switchIpv6({ endpoint, network, task }: TaskPort, mtu: number): boolean {
  const isOn = network.subnet6 !== undefined && hasIpv6({ mtu }) && isIpv6Enabled()
    && withNetns(netnsOf(task), () => isIpv6Enabled())
  withNetns(netnsOf(task), () => isOn ? switchIpv6On(endpoint.interface, false) : switchIpv6Off(endpoint.interface))
  for (const device of [vethOf(task), tapOf(task)]) (isOn ? switchIpv6On : switchIpv6Off)(device)
  return isOn
}

/**
 * These devices have no address, so rp_filter is strict on them even if it is loose for the host: the task can send
 * only from its own address, and its TAP accepts only packets for the task. For IPv6, see exposure/rules.ts.
 */
async function setUpOnHost(host: Rtnetlink, link: Link, mac: string, mtu: number): Promise<void> {
  writeSysctl(['ipv4', 'conf', link.name, 'rp_filter'], 1)
  writeSysctl(['ipv4', 'conf', link.name, 'forwarding'], 1)
  await setUp(host, link, mac, mtu)
}

async function setUp(rt: Rtnetlink, link: Link, mac: string, mtu: number): Promise<void> {
  if (!link.up || link.mac !== mac || link.mtu !== mtu) await setLink(rt, link.name, { mac, mtu, up: true })
}

/**
 * Everything goes to the gateway, also the task's own subnet. The default route is set once for each address, and only
 * if the task has none.
 */
async function configureInside(rt: Rtnetlink, { index: device, name }: Link, { address, gateway, subnet }: Addresses,
  gatewayMac: string, applied: Applied): Promise<void> {
  const family = familyOf(address)
  await setAddress(rt, device, address + subnet.slice(subnet.indexOf('/')), { noDad: family === 6 })
  await setNeighbour(rt, device, gateway, gatewayMac)
  const present = await routes(rt, family)
  const wanted = [{ destination: hostPrefix(gateway), gateway: null, metric: 0 },
    { destination: subnet, gateway, metric: family === 4 ? 0 : SUBNET6_METRIC }]
  for (const route of wanted) {
    if (present.some(one => one.destination === route.destination && one.gateway === route.gateway)) continue
    await putRoute(rt, { ...route, device })
  }
  await applied.once(`${name} default${family}`, `${device} ${address}`, async () => {
    const destination = DEFAULT_ROUTES[family]
    if (!present.some(route => route.destination === destination)) await putRoute(rt, { destination, gateway, device })
  })
}
