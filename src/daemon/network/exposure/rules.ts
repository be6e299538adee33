// The nftables tables that limit what the host forwards into and out of exposed networks, one for each family. Pure.
import type { Family } from '../../../base/ip.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import {
  EXPOSURE_PREFIX, HOST_END_PREFIX, HOST_NAME_SERVER, HOST_REPLY_MARK, INGRESS_DEVICE, OVERLAY_PREFIXES, POD_TAP_PREFIX, POD_VETH_PREFIX,
} from '../host/names.ts'
import {
  ACCEPT, COUNTED, device, DROP, field, IS_KNOWN, IS_SPOOFED, MASQUERADE, masqueradeFromOtherPort, match, meta, NftTable,
  otherDevice, PRIORITY_DESTINATION_NAT, PRIORITY_FILTER, PRIORITY_RAW, PRIORITY_SOURCE_NAT,
} from '../host/nft-rules.ts'

export const EXPOSURE_TABLE = 'tapmesh_host'
export const EXPOSURE_TABLES = { 4: new NftTable(4, EXPOSURE_TABLE), 6: new NftTable(6, EXPOSURE_TABLE) } as const

/** With the address and subnet of one family. */
export type ExposedNetwork = Readonly<{
  interface: string
  address: string
  subnet: string
  internal: boolean
  route: boolean
  isBridge?: boolean
}>

const HOSTS = `${EXPOSURE_PREFIX}*`
const VETHS = `${POD_VETH_PREFIX}*`
const TAPS = `${POD_TAP_PREFIX}*`
const OVERLAY = OVERLAY_PREFIXES.map(prefix => `${prefix}*`)
const LINK_LOCAL6 = 'fe80::/10'
const MARK = { mangle: { key: meta('mark'), value: { '|': [meta('mark'), HOST_REPLY_MARK] } } }
const IS_DNAT = match('in', { ct: { key: 'status' } }, 'dnat')

/**
 * Replaces the table. The host never routes new connections for the tasks of an exposed network: they could reach
 * other networks, or leave an internal one.
 * @param resolverPort where the host's resolver listens, so that port 53 stays free; null if it does not
 * @param ownPorts the node's tunnel and gossip ports
 * @param hasFib the kernel has nftables' fib expression for this family
 */
export function exposureRules(family: Family, networks: readonly ExposedNetwork[], resolverPort: number | null,
  ownPorts: readonly number[], hasFib = true): NftCommand[] {
  const table = EXPOSURE_TABLES[family]
  return table.replacement([
    ...family === 6 ? reversePathRules(table, hasFib) : [],
    ...bridgeSourceRules(table, networks.filter(({ isBridge }) => isBridge), hasFib),

    table.chain('input', 'filter', PRIORITY_FILTER),
    table.rule('input', 'allow known connections', IS_KNOWN, ACCEPT),
    table.rule('input', 'allow mapped ports', IS_DNAT, ACCEPT),
    table.rule('input', 'drop traffic that was sent to a pod', device('iifname', TAPS), COUNTED, DROP),
    ...family === 6 ? [table.rule('input', 'allow neighbor discovery', device('iifname', HOSTS),
      match('==', field('type', 'icmpv6'), { set: ['nd-neighbor-solicit', 'nd-neighbor-advert'] }), ACCEPT)] : [],
    ...networks.map(one => table.rule('input', 'drop traffic to other addresses of the host',
      device('iifname', one.interface), table.address('daddr', '!=', one.subnet), COUNTED, DROP)),

    table.chain('forward', 'filter', PRIORITY_FILTER),
    table.rule('forward', 'allow known connections', IS_KNOWN, ACCEPT),
    table.rule('forward', 'allow mapped ports', IS_DNAT, ACCEPT),
    table.rule('forward', 'allow published ports', device('oifname', INGRESS_DEVICE), ACCEPT),
    table.rule('forward', 'allow replies of published ports', device('iifname', INGRESS_DEVICE), ACCEPT),
    table.rule('forward', 'do not route for tasks', device('iifname', HOSTS), COUNTED, DROP),
    ...networks.flatMap(one => forwardRules(table, one)),
    ...OVERLAY.flatMap(name => (['iifname', 'oifname'] as const).map(key =>
      table.rule('forward', 'drop other overlay traffic', device(key, name), COUNTED, DROP))),

    table.chain('prerouting', 'filter', PRIORITY_FILTER),
    table.rule('prerouting', 'route replies of mapped ports like those of the host', device('iifname', VETHS), IS_DNAT,
      match('==', { ct: { key: 'direction' } }, 'reply'),
      MARK),

    ...hostAccessRules(table, networks.filter(carriesEgress)),

    // The first NAT rule wins. kube-proxy would masquerade a pod's connections to node ports, which its TAP refuses.
    table.chain('postrouting', 'nat', PRIORITY_SOURCE_NAT - 1, 'pod-sources'),
    table.rule('pod-sources', 'keep the addresses of pods', device('oifname', TAPS),
      { snat: { addr: field('saddr', table.family) } }),

    table.chain('postrouting', 'nat', PRIORITY_SOURCE_NAT),
    table.rule('postrouting', 'masquerade egress of pods from cluster ports', device('iifname', VETHS),
      ...otherDevice('oifname', [...OVERLAY, INGRESS_DEVICE]), ...masqueradeFromOtherPort(ownPorts)),
    ...networks.flatMap(one => sourceNatRules(table, one)),

    ...resolverPort === null ? [] : [table.chain('output', 'nat', PRIORITY_DESTINATION_NAT),
      ...['udp', 'tcp'].map(protocol => table.rule('output', 'resolver', table.address('daddr', '==', HOST_NAME_SERVER),
        match('==', field('dport', protocol), 53), { dnat: { addr: HOST_NAME_SERVER, port: resolverPort } }))],
  ])
}

/**
 * What rp_filter does for IPv4: a pod sends only from its own address, and its TAP accepts only packets for pods.
 * Without fib, pods have no IPv6.
 */
function reversePathRules(table: NftTable, hasFib: boolean): NftCommand[] {
  const isSpoofed = hasFib ? [IS_SPOOFED] : []
  const isNotForPod = hasFib ? [match('!=', { fib: { result: 'oifname', flags: ['daddr'] } }, VETHS)] : []
  return [
    table.chain('prerouting', 'filter', PRIORITY_RAW, 'sources'),
    table.rule('sources', 'drop spoofed source addresses', device('iifname', VETHS), ...isSpoofed, COUNTED, DROP),
    table.rule('sources', 'drop traffic that is not for a pod', device('iifname', TAPS), ...isNotForPod, COUNTED, DROP),
  ]
}

/**
 * A container of a bridge network may use any source, so it could pose as another host or as a client of one. Without
 * fib, a source in another subnet is dropped even if the host routes that subnet to the network.
 */
function bridgeSourceRules(table: NftTable, bridges: readonly ExposedNetwork[], hasFib: boolean): NftCommand[] {
  const isNotOnLink = table.family === 'ip6' ? [table.address('saddr', '!=', LINK_LOCAL6)] : []
  const isSpoofed = hasFib ? [IS_SPOOFED] : isNotOnLink
  return bridges.length === 0 ? [] : [
    table.chain('prerouting', 'filter', PRIORITY_RAW, 'bridge-sources'),
    ...bridges.map(one => table.rule('bridge-sources', 'drop spoofed source addresses',
      device('iifname', one.interface), table.address('saddr', '!=', one.subnet), ...isSpoofed, COUNTED, DROP)),
  ]
}

export const carriesEgress = ({ internal, isBridge }: Pick<ExposedNetwork, 'internal' | 'isBridge'>): boolean =>
  isBridge === true && !internal

/** The host also has a route to each container's egress interface, which must carry only egress and mapped ports. */
function hostAccessRules(table: NftTable, bridges: readonly ExposedNetwork[]): NftCommand[] {
  if (bridges.length === 0) return []
  const isRequest = [table.address('daddr', '==', ...bridges.map(({ subnet }) => subnet)),
    match('==', { ct: { key: 'direction' } }, 'original'), match('==', { '&': [{ ct: { key: 'status' } }, 'dnat'] }, 0)]
  return [
    table.chain('output', 'route', PRIORITY_FILTER, 'host-access'),
    table.rule('host-access', 'from the address of the host', table.address('saddr', '==', ...bridges.map(one => one.address)),
      match('==', { '&': [{ ct: { key: 'status' } }, 'dnat'] }, 0), MARK),
    ...['host-access', 'prerouting'].map(chain => table.rule(chain, 'connections into a bridge network', ...isRequest, MARK)),
  ]
}

function forwardRules(table: NftTable, { interface: name, internal, route, subnet }: ExposedNetwork): NftCommand[] {
  const [from, to] = [table.address('saddr', '==', subnet), table.address('daddr', '==', subnet)]
  const fromPod = device('iifname', VETHS)
  return [
    table.rule('forward', 'allow traffic from pods', fromPod, from, to, ACCEPT),
    table.rule('forward', 'allow traffic to pods', device('iifname', TAPS), device('oifname', VETHS), from, to, ACCEPT),
    ...internal ? [] : [
      table.rule('forward', 'allow egress of pods', fromPod, from, ...otherDevice('oifname', OVERLAY), ACCEPT)],
    ...route ? [table.rule('forward', `route into ${name}`,
      ...otherDevice('iifname', [...OVERLAY, `${HOST_END_PREFIX}*`]), to, ACCEPT)] : [],
  ]
}

function sourceNatRules(table: NftTable, { address, interface: name, isBridge, subnet }: ExposedNetwork): NftCommand[] {
  const notFromHost = table.address('saddr', '!=', address)
  return [
    // The data plane accepts only the host's own address from its port.
    table.rule('postrouting', 'masquerade traffic into the network', device('oifname', name), notFromHost, MASQUERADE),
    table.rule('postrouting', 'masquerade egress of pods', table.address('saddr', '==', subnet), notFromHost,
      table.address('daddr', '!=', subnet), ...otherDevice('oifname', [...OVERLAY, INGRESS_DEVICE]),
      ...isBridge === true ? [device('iifname', VETHS)] : [], MASQUERADE),
  ]
}
