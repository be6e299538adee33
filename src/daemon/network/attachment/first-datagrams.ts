// Lets a task start a conversation from a published UDP port on which it sees its clients' addresses.
//
// ingress-routes.ts routes everything from such a port to the ingress network, which carries only replies. Conntrack in
// the task's namespace distinguishes the other datagrams from those, and they become ordinary egress from the published
// port.
import { familyOf, parseIpPrefix } from '../../../base/ip.ts'
import { INGRESS_SUBNET6 } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { writeSysctl } from '../../../kernel/device/sysctl.ts'
import { deleteFlows, type Flow } from '../../../kernel/firewall/conntrack.ts'
import { changeNft, type NftCommand } from '../../../kernel/firewall/nft.ts'
import { startIn, withNetns } from '../../../kernel/namespace/netns.ts'
import { setLink } from '../../../kernel/netlink/link.ts'
import { MAIN_TABLE } from '../../../kernel/netlink/route.ts'
import { addRule, deleteRule, rules } from '../../../kernel/netlink/rule.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import { PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import type { TaskRecord } from '../../store/state.ts'
import { device, field, MASQUERADE, match, meta, PRIORITY_FILTER } from '../host/nft-rules.ts'
import { gateway6Of, gatewayOf } from '../networks/gateway-subnet.ts'
import type { Needs } from '../parts.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import { type DatagramPort, datagramPorts, EGRESS_GROUP, isDatagramRule,
  KNOWN_ROUTES } from '../endpoints/ingress-routes.ts'
import { PORT_NAT, publishedSourceRules, writePortNat } from './port-nat.ts'

/** It precedes the rules of ingress-routes.ts. Neither wg-quick nor Tailscale uses this bit. */
const EGRESS_RULE = { priority: 98, table: MAIN_TABLE, withMark: 0x1000_0000 }
const RP_FILTER_LOOSE = 2

/** Call it after the task has its egress interface, and before routeDatagrams(). */
export async function divertFirstDatagrams({ log, state }: Needs<'log' | 'state'>, task: TaskRecord,
  hasIpv6: boolean): Promise<void> {
  const endpoint = task.endpoints.find(({ network }) => state.networks.get(network)?.vni === VNI_INGRESS)
  const [netns, plug, ports] = [netnsOf(task), task.wayOut, datagramPorts(state, task)]
  if (endpoint === undefined || plug === null || plug.ingress !== undefined || ports === null || state.wayOut === null)
    return
  const gateways = [gatewayOf(state.wayOut), ...hasIpv6 ? [gateway6Of(state.wayOut)] : []]
  const wanted = gateways.flatMap(({ address, subnet }) => [
    { ...EGRESS_RULE, family: familyOf(address) },
    // The host can call the task's egress address directly. Another task must get no reply until the host masquerades
    // it, or its address would change during the conversation: see egress/stale-flows.ts.
    { priority: KNOWN_ROUTES.priority, table: MAIN_TABLE, family: familyOf(address),
      destination: String(parseIpPrefix(subnet).first), destinationLength: parseIpPrefix(subnet).length },
  ])
  try {
    await withRtnetlink(netns, async rt => {
      const present = await rules(rt)
      const isDiverted = present.some(({ priority, table }) =>
        priority === EGRESS_RULE.priority && table === MAIN_TABLE
      )
      // A task of an earlier release has clients that conntrack has not seen. Its replies to them would be diverted.
      if (!isDiverted && (ports.length === 0 || present.some(isDatagramRule))) return
      if (ports.length === 0) {
        await startIn(netns, () => changeNft(PORT_NAT.removal()))
        for (const rule of wanted) await deleteRule(rt, rule)
        return
      }
      for (const rule of wanted) await addRule(rt, rule)
      await setLink(rt, plug.interface, { group: EGRESS_GROUP })
      // Responses arrive here for the ingress address, whose routes use the other interface.
      withNetns(netns, () => writeSysctl(['ipv4', 'conf', plug.interface, 'rp_filter'], RP_FILTER_LOOSE))
      const hasChanged = await writePortNat(netns, plug, diversionRules(ports, endpoint.interface, plug.interface))
      if (hasChanged && task.complete) await startIn(netns, () => deleteFlows(flow => lacksNat(flow, endpoint.address)))
    })
  } catch (err) {
    log.warn({ err, task: task.name },
      'failed to set up NAT in the task; it can only reply from its published UDP ports')
  }
}

/** A conversation that the task started while the table was missing. Its retries would keep the entry alive. */
function lacksNat({ hasReply, protocol, reply: { destination } }: Flow, ingressAddress: string): boolean {
  return protocol === PROTOCOL_UDP && !hasReply
    && (String(destination) === ingressAddress || parseIpPrefix(INGRESS_SUBNET6).contains(destination))
}

function diversionRules(ports: readonly DatagramPort[], ingress: string, egress: string): NftCommand[] {
  const isFromPort = match('==', field('sport', 'udp'), { set: ports.map(({ target }) => target) })
  const isOwn = [device('oifname', ingress), match('==', { ct: { key: 'direction' } }, 'original')]
  const divert = { mangle: { key: meta('mark'), value: { '|': [meta('mark'), EGRESS_RULE.withMark] } } }
  return [
    ...PORT_NAT.flush(),
    PORT_NAT.chain('output', 'route', PRIORITY_FILTER),
    PORT_NAT.rule('output', 'conversations that the task starts', ...isOwn, isFromPort, divert),
    PORT_NAT.rule('output', 'ICMP errors about them', ...isOwn, match('in', { ct: { key: 'status' } }, 'snat'), divert),
    ...publishedSourceRules(ports, egress),
    PORT_NAT.rule('postrouting', 'use the egress address', device('oifname', egress), isFromPort, MASQUERADE),
  ]
}
