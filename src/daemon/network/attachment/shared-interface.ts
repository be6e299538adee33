// An interface that carries both a task's egress and one of its endpoints. It is a veth pair to the host, which has the
// endpoint's TAP, as for a routed pod. But frames pass between the two unchanged, so broadcast and second addresses work:
//
//   task eth0 <-> tmg… -+- egress: the host routes it
//                       +- the endpoint's frames: tmt… <-> packet worker
//
// In a bridge network, egress is what the task sends to the gateway. The ingress network is invisible to the task: NAT
// in its namespace turns its ingress address into its egress address, and so marks the replies.
import { macOf } from '../../../base/ip.ts'
import { INGRESS_SUBNET6, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { switchIpv6Off } from '../../../kernel/device/sysctl.ts'
import { makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { type Link, linkByName, setLink, setNoArp } from '../../../kernel/netlink/link.ts'
import { macOctets } from '../../../kernel/netlink/message.ts'
import { setNeighbour } from '../../../kernel/netlink/neighbour.ts'
import { type FrameRule, setFrameRules } from '../../../kernel/netlink/redirect.ts'
import { deviceTowards, setRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { addRule } from '../../../kernel/netlink/rule.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import { ETHERTYPE_ARP, ETHERTYPE_IPV4, ETHERTYPE_IPV6 } from '../../../wire/ether.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { TaskRecord } from '../../store/state.ts'
import { bothEnds, makePair, settingOf } from '../egress/devices.ts'
import { releaseRoutes } from '../egress/routes.ts'
import { plugAddresses, type PlugAddresses } from '../networks/plugs.ts'
import type { Applied } from '../endpoints/applied.ts'
import { configureEndpoint, hasIpv6, isInSubnet, netnsOf, type TaskPort } from '../endpoints/endpoints.ts'
import { INGRESS_TABLE, SOURCE_PRIORITY } from '../endpoints/ingress-routes.ts'
import { tapOf } from '../host/names.ts'
import { withHost } from '../routed/devices.ts'
import { translateIngress } from './port-nat.ts'

/** From the end of the Ethernet header. */
const AT = { destinationMac: -14, etherType: -2, arpTarget: 24, source4: 12, source6: 8 } as const

export function openShared(task: TaskRecord, kind: TapKind): Tap {
  return makeTap({ ...kind, name: tapOf(task), offload: tapOffload(kind.offload) })
}

/** Creates or repairs all but the routes, which Egress sets. Until the host has one to the task, it drops its packets. */
export async function configureShared(state: NodeState, port: TaskPort, applied: Applied): Promise<void> {
  const { endpoint, network, task } = port
  const [netns, plug, addresses] = [netnsOf(task), task.wayOut!, plugAddresses(state, task)!]
  const isBridge = plug.bridge !== undefined
  if (!isInSubnet(endpoint, network)) return
  if (isBridge && !hasIpv6(network)) { // the kernel removes IPv6 from an interface with this MTU
    await releaseRoutes(netns, plug.interface, { family: 6, gateway: addresses[6].gateway.address }, applied)
    applied.forget(settingOf(plug, 6))
  }
  await withHost(host => withRtnetlink(netns, async rt => {
    let [near, far] = await bothEnds(host, rt, plug)
    // The task has renamed its end, or has moved it to another namespace.
    if (near !== null && far === null && applied.get(`${plug.interface} ipv4`) !== undefined) return
    if (near === null || far === null) {
      await makePair(host, rt, netns, { ...plug, mac: endpoint.mac }, addresses[4].gateway, network.mtu)
      if (!isBridge) withNetns(netns, () => switchIpv6Off(plug.interface))
      ;[near, far] = await bothEnds(host, rt, plug)
    }
    const tap = await linkByName(host, tapOf(task))
    if (near === null || far === null || tap === null) return // deleted just now; the reconciler creates it again
    await setFrameRules(host, near.index, (isBridge ? bridgeRules : ingressRules)(port, tap.index))
    await setFrameRules(host, tap.index, [{ keys: [], to: near.index }])
    if (!tap.up) {
      switchIpv6Off(tap.name) // the host must send nothing of its own there
      await setNoArp(host, tap)
      await setLink(host, tap.name, { up: true })
    }
    if (!isBridge) return followIngressMac(host, rt, [near, far], endpoint.mac, addresses)
    const mac = addresses[4].gateway.mac
    if (near.up && near.mtu === network.mtu && near.mac === mac) return
    await setLink(host, near.name, { mac, mtu: network.mtu, up: true })
  }))
  await (isBridge ? configureEndpoint(netns, endpoint, network, applied) : translateIngress(state, task))
}

/**
 * A client's address can lie in the subnet of another network of the task, whose route would get the replies. Call it
 * after the task has its egress address.
 */
export async function routeRepliesPastNetworks(state: NodeState, task: TaskRecord): Promise<void> {
  const [plug, addresses] = [task.wayOut, plugAddresses(state, task)]
  if (plug?.ingress === undefined || addresses === null) return
  const subnets = task.endpoints.filter(({ network }) => network !== plug.ingress)
    .flatMap(({ network }) => state.networks.get(network)?.subnet ?? [])
  if (subnets.length === 0) return
  const gateway = addresses[4].gateway.address
  await withRtnetlink(netnsOf(task), async rt => {
    const device = (await linkByName(rt, plug.interface))?.index
    if (device === undefined || await deviceTowards(rt, gateway) !== device) return // the task has changed it
    for (const destination of subnets) await setRoute(rt, { destination, device, gateway, table: INGRESS_TABLE })
    await addRule(rt, { family: 4, priority: SOURCE_PRIORITY, table: INGRESS_TABLE, source: plug.address })
  })
}

/** The task knows the gateway's MAC, but loses that entry when it takes its interface down. */
function bridgeRules({ network: { gateway } }: TaskPort, tap: number): FrameRule[] {
  return [
    { keys: [[AT.destinationMac, macOctets(macOf(gateway))]], to: null },
    { keys: [typeKey(ETHERTYPE_ARP), [AT.arpTarget, octetsOfIp(gateway)]], to: null },
    { keys: [], to: tap },
  ]
}

function ingressRules({ endpoint: { address }, network: { subnet } }: TaskPort, tap: number): FrameRule[] {
  const address6 = ipv6Of({ subnet, subnet6: INGRESS_SUBNET6 }, address)!
  return [
    { keys: [typeKey(ETHERTYPE_IPV4), [AT.source4, octetsOfIp(address)]], to: tap },
    { keys: [typeKey(ETHERTYPE_IPV6), [AT.source6, octetsOfIp(address6)]], to: tap },
  ]
}

const typeKey = (type: number): FrameRule['keys'][number] => [AT.etherType, Uint8Array.of(type >> 8, type & 0xff)]

/** The packet workers know the task by the MAC of its ingress address, which can change while it runs. */
async function followIngressMac(host: Rtnetlink, rt: Rtnetlink, [near, far]: readonly [Link, Link], mac: string,
  addresses: PlugAddresses): Promise<void> {
  if (far.mac === mac) return
  await setLink(rt, far.name, { mac }) // removes its neighbors
  for (const { address, gateway } of isIpv6Enabled(near.name) ? Object.values(addresses) : [addresses[4]]) {
    await setNeighbour(host, near.index, address, mac)
    await setNeighbour(rt, far.index, gateway.address, gateway.mac)
  }
}
