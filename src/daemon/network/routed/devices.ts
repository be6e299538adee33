// The devices of a routed task: a veth pair from the task to its host, and the task's TAP on the host.
//
//   task eth0 <-> tmr… (host: routing and NAT) tmt… <-> packet worker
//
// Each step can be repeated, and none lists the host's devices or routes, so its cost is independent of other tasks.
import { macOf, parsePrefix } from '../../../base/ip.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { closeTap, makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { openNetns, withNetns } from '../../../kernel/namespace/netns.ts'
import { addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, type Link, linkByName, setLink, setNoArp } from '../../../kernel/netlink/link.ts'
import { setNeighbour } from '../../../kernel/netlink/neighbour.ts'
import { putRoute, routes } from '../../../kernel/netlink/route.ts'
import { openRtnetlink, type Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { makeVeth } from '../../../kernel/netlink/veth.ts'
import { ROUTER_MAC } from '../../../path/router.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../../store/state.ts'
import { netnsOf, withRtnetlink } from '../networks/endpoints.ts'
import { tapOf, vethOf } from './names.ts'
import { addTaskRules, deleteTaskRules, routeToTap, routeToTask } from './routing.ts'

const DEFAULT_ROUTE = '0.0.0.0/0'

/** `network` has the MTU that is in use. */
export type Routed = Readonly<{ task: TaskRecord; endpoint: EndpointRecord; network: NetworkRecord }>

/** Opens the task's TAP, new or kept from before, and configures everything around it. */
export async function openRouted(state: NodeState, routed: Routed, kind: TapKind): Promise<Tap> {
  await withHost(host => addTaskRules(host, routed.task, routed.endpoint)) // first: sweepRouted() finds devices by them
  const tap = makeTap({ ...kind, name: tapOf(routed.task), offload: tapOffload(kind.offload) })
  try {
    await configureRouted(state, routed)
    return tap
  } catch (error) {
    closeTap(tap)
    throw error
  }
}

/** Also applies a new address or MTU. An intact veth pair is kept, with what chained CNI plugins added to it. */
export async function configureRouted(state: NodeState, routed: Routed): Promise<void> {
  const { endpoint, network, task } = routed
  await withHost(host => withRtnetlink(netnsOf(task), async rt => {
    await addTaskRules(host, task, endpoint)
    const tap = await linkByName(host, tapOf(task))
    const ends = await findPair(host, rt, routed) ?? await makePair(host, rt, routed)
    if (tap === null || ends === null) return // deleted just now; the reconciler creates it again
    const [near, far] = ends
    if (tap.mac !== endpoint.mac) await forgetAddress(host, rt, near, far, tap.mac)
    // A chained plugin may have lowered the MTU in the task.
    const mtu = far.mtu < near.mtu ? Math.min(far.mtu, network.mtu) : network.mtu
    withNetns(netnsOf(task), () => switchIpv6Off(far.name))
    await setUp(rt, far, endpoint.mac, mtu)
    await setUpOnHost(host, near, macOf(network.gateway), network.mtu)
    await setNeighbour(host, near.index, endpoint.address, endpoint.mac)
    await configureInside(rt, far, routed)
    if (!tap.up) await setNoArp(host, tap) // the host must not reply to ARP requests in the task's name
    await setUpOnHost(host, tap, endpoint.mac, network.mtu)
    await setNeighbour(host, tap.index, network.gateway, ROUTER_MAC)
    await routeToTap(host, tap.index, endpoint, network)
    await routeToTask(host, near.index, endpoint, state.exposures.get(network.id)?.address)
  }))
}

/** Removes whatever exists. The task's end of the pair disappears with the host's. */
export async function removeRouted(state: NodeState, task: TaskRecord): Promise<void> {
  const isLast = !state.tasks.list().some(one => one !== task && one.routed === true && one.endpoints.length > 0)
  await withHost(async host => {
    await deleteLink(host, vethOf(task))
    await deleteLink(host, tapOf(task))
    for (const endpoint of task.endpoints) await deleteTaskRules(host, task, endpoint, isLast)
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

async function findPair(host: Rtnetlink, rt: Rtnetlink, { endpoint, task }: Routed): Promise<[Link, Link] | null> {
  const [near, far] = [await linkByName(host, vethOf(task)), await linkByName(rt, endpoint.interface)]
  return near === null || far === null ? null : [near, far]
}

/** @throws KernelError EEXIST if another device in the task has the name */
async function makePair(host: Rtnetlink, rt: Rtnetlink, routed: Routed): Promise<[Link, Link] | null> {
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
async function forgetAddress(host: Rtnetlink, rt: Rtnetlink, near: Link, far: Link, mac: string | null): Promise<void> {
  for (const { address, index, prefix } of near.up ? await addresses(rt) : []) {
    if (index !== far.index || address.includes(':') || macOf(address) !== mac) continue
    await setLink(host, near.name, { up: false }) // removes its route and its neighbor
    await setLink(host, near.name, { up: true })
    await deleteAddress(rt, index, `${address}/${prefix}`)
  }
}

/**
 * These devices have no address, so rp_filter is strict on them even if it is loose for the host: the task can send
 * only from its own address, and its TAP accepts only packets for the task.
 */
async function setUpOnHost(host: Rtnetlink, link: Link, mac: string, mtu: number): Promise<void> {
  switchIpv6Off(link.name)
  writeSysctl(['ipv4', 'conf', link.name, 'rp_filter'], 1)
  writeSysctl(['ipv4', 'conf', link.name, 'forwarding'], 1)
  await setUp(host, link, mac, mtu)
}

async function setUp(rt: Rtnetlink, link: Link, mac: string, mtu: number): Promise<void> {
  if (!link.up || link.mac !== mac || link.mtu !== mtu) await setLink(rt, link.name, { mac, mtu, up: true })
}

/** Everything goes to the gateway, also the task's own subnet. Another interface's default route is left alone. */
async function configureInside(rt: Rtnetlink, { index: device }: Link, { endpoint, network }: Routed): Promise<void> {
  const { gateway, subnet } = network
  await setAddress(rt, device, `${endpoint.address}/${parsePrefix(subnet).length}`)
  await setNeighbour(rt, device, gateway, macOf(gateway))
  const present = await routes(rt)
  const wanted = [{ destination: `${gateway}/32`, gateway: null }, { destination: subnet, gateway }]
  if (!present.some(({ destination }) => destination === DEFAULT_ROUTE)) {
    wanted.push({ destination: DEFAULT_ROUTE, gateway })
  }
  for (const route of wanted) {
    if (present.some(one => one.destination === route.destination && one.gateway === route.gateway)) continue
    await putRoute(rt, { ...route, device })
  }
}
