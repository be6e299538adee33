// The nftables table that limits what the host forwards into and out of exposed networks. Pure.
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { HOST_NAME_SERVER } from '../dns/resolv-conf.ts'
import { ACCEPT, COUNTED, device, DROP, field, HOST_END_PREFIX, match, meta, prefixOf } from '../egress/rules.ts'
import { INGRESS_DEVICE } from '../ingress/device.ts'
import { HOST_REPLY_MARK } from '../routed/names.ts'
import { EXPOSURE_PREFIX, OVERLAY_PREFIXES, POD_TAP_PREFIX, POD_VETH_PREFIX } from './names.ts'

export const EXPOSURE_TABLE = 'tapmesh_host'
const TABLE = { family: 'ip', name: EXPOSURE_TABLE }
/** linux/netfilter_ipv4.h */
const PRIORITY_DESTINATION_NAT = -100
const PRIORITY_FILTER = 0
const PRIORITY_SOURCE_NAT = 100

export type ExposedNetwork = Readonly<{
  interface: string
  address: string
  subnet: string
  internal: boolean
  route: boolean
}>

const HOSTS = `${EXPOSURE_PREFIX}*`
const VETHS = `${POD_VETH_PREFIX}*`
const TAPS = `${POD_TAP_PREFIX}*`
const OVERLAY = OVERLAY_PREFIXES.map(prefix => `${prefix}*`)
const IS_KNOWN = match('in', { ct: { key: 'state' } }, ['established', 'related'])
const IS_DNAT = match('in', { ct: { key: 'status' } }, 'dnat')
const MASQUERADE = { masquerade: null }

/**
 * Replaces the table. The host never routes new connections for the tasks of an exposed network: they could reach
 * other networks, or leave an internal one.
 * @param resolverPort where the host's resolver listens, so that port 53 stays free; null if it does not
 */
export function exposureRules(networks: readonly ExposedNetwork[], resolverPort: number | null): NftCommand[] {
  const removal = [{ add: { table: TABLE } }, { delete: { table: TABLE } }]
  if (networks.length === 0) return removal
  return [
    ...removal,
    { add: { table: TABLE } },
    chain('input', 'filter', PRIORITY_FILTER),
    rule('input', 'allow known connections', IS_KNOWN, ACCEPT),
    rule('input', 'allow mapped ports', IS_DNAT, ACCEPT),
    rule('input', 'drop traffic that was sent to a pod', device('iifname', TAPS), COUNTED, DROP),
    ...networks.map(one => rule('input', 'drop traffic to other addresses of the host',
      device('iifname', one.interface), match('!=', field('daddr'), prefixOf(one.subnet)), COUNTED, DROP)),

    chain('forward', 'filter', PRIORITY_FILTER),
    rule('forward', 'allow known connections', IS_KNOWN, ACCEPT),
    rule('forward', 'allow mapped ports', IS_DNAT, ACCEPT),
    rule('forward', 'allow published ports', device('oifname', INGRESS_DEVICE), ACCEPT),
    rule('forward', 'allow replies of published ports', device('iifname', INGRESS_DEVICE), ACCEPT),
    rule('forward', 'do not route for tasks', device('iifname', HOSTS), COUNTED, DROP),
    ...networks.flatMap(forwardRules),
    ...OVERLAY.flatMap(name => (['iifname', 'oifname'] as const).map(key =>
      rule('forward', 'drop other overlay traffic', device(key, name), COUNTED, DROP))),

    chain('prerouting', 'filter', PRIORITY_FILTER),
    rule('prerouting', 'route replies of mapped ports like those of the host', device('iifname', VETHS), IS_DNAT,
      match('==', { ct: { key: 'direction' } }, 'reply'),
      { mangle: { key: meta('mark'), value: { '|': [meta('mark'), HOST_REPLY_MARK] } } }),

    // The first NAT rule wins. kube-proxy would masquerade a pod's connections to node ports, which its TAP refuses.
    chain('postrouting', 'nat', PRIORITY_SOURCE_NAT - 1, 'pod-sources'),
    rule('pod-sources', 'keep the addresses of pods', device('oifname', TAPS), { snat: { addr: field('saddr') } }),

    chain('postrouting', 'nat', PRIORITY_SOURCE_NAT),
    ...networks.flatMap(sourceNatRules),

    ...resolverPort === null ? [] : [chain('output', 'nat', PRIORITY_DESTINATION_NAT),
      ...['udp', 'tcp'].map(protocol => rule('output', 'resolver', match('==', field('daddr'), HOST_NAME_SERVER),
        match('==', field('dport', protocol), 53), { dnat: { addr: HOST_NAME_SERVER, port: resolverPort } }))],
  ]
}

function forwardRules({ interface: name, internal, route, subnet }: ExposedNetwork): NftCommand[] {
  const from = match('==', field('saddr'), prefixOf(subnet))
  const to = match('==', field('daddr'), prefixOf(subnet))
  const fromOutside = [...outside('iifname'), match('!=', meta('iifname'), `${HOST_END_PREFIX}*`)]
  return [
    rule('forward', 'allow traffic from pods', device('iifname', VETHS), from, to, ACCEPT),
    rule('forward', 'allow traffic to pods', device('iifname', TAPS), device('oifname', VETHS), from, to, ACCEPT),
    ...internal ? [] : [rule('forward', 'allow egress of pods', device('iifname', VETHS), from,
      ...outside('oifname'), ACCEPT)],
    ...route ? [rule('forward', `route into ${name}`, ...fromOutside, to, ACCEPT)] : [],
  ]
}

function sourceNatRules({ address, interface: name, subnet }: ExposedNetwork): NftCommand[] {
  return [
    // The data plane accepts only the host's own address from its port.
    rule('postrouting', 'masquerade traffic into the network', device('oifname', name),
      match('!=', field('saddr'), address), MASQUERADE),
    rule('postrouting', 'masquerade egress of pods', match('==', field('saddr'), prefixOf(subnet)),
      match('!=', field('saddr'), address), match('!=', field('daddr'), prefixOf(subnet)), ...outside('oifname'),
      match('!=', meta('oifname'), INGRESS_DEVICE), MASQUERADE),
  ]
}

function outside(key: 'iifname' | 'oifname'): NftCommand[] {
  return OVERLAY.map(name => match('!=', meta(key), name))
}

function chain(hook: string, type: 'filter' | 'nat', prio: number, name = hook): NftCommand {
  return { add: { chain: { family: TABLE.family, table: TABLE.name, name, type, hook, prio, policy: 'accept' } } }
}

function rule(inChain: string, comment: string, ...expr: NftCommand[]): NftCommand {
  return { add: { rule: { family: TABLE.family, table: TABLE.name, chain: inChain, comment, expr } } }
}
