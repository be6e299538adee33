// The rules that lead the published ports of containers to their egress addresses. They need neither a cluster nor a
// running daemon. IPv4 only. Pure.
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { BoundPort } from '../../store/container-record.ts'
import { resendReplies, resendRequest } from '../host/bound-clients.ts'
import type { LocalTest } from '../host/local-addresses.ts'
import { HOST_END_PREFIX } from '../host/names.ts'
import { ACCEPT, COUNTED, device, DROP, field, goto, jump, match, type NftTable, PRIORITY_DESTINATION_NAT,
  PRIORITY_SOURCE_NAT } from '../host/nft-rules.ts'

/** `address`: that of the container's egress interface, which may be in a bridge network. */
export type ForwardedPort = BoundPort & Readonly<{ address: string; isInBridge?: boolean }>
/** The host's address in a subnet of egress interfaces. */
export type Gateway = Readonly<{ address: string; subnet: string }>

const LOOPBACK = '127.0.0.0/8'
const IS_TRANSLATED = match('in', { ct: { key: 'status' } }, 'dnat')

/** What clients that are bound to an interface reach through lo. Other addresses of a bridge network are not the host's. */
export function loopedDestinations(ports: readonly ForwardedPort[], { subnet }: Pick<Gateway, 'subnet'>): string[] {
  return [...new Set(ports.map(({ address, isInBridge }) => isInBridge === true ? `${address}/32` : subnet))]
}

/** They go before the other rules of the chain "forward". */
export function containerPortRules(table: NftTable, ports: readonly ForwardedPort[],
  gateway: Gateway, isLocal: LocalTest, bridges: readonly Gateway[] = []): NftCommand[] {
  if (ports.length === 0) return []
  const [fromTask, toTask] = [device('iifname', `${HOST_END_PREFIX}*`), device('oifname', `${HOST_END_PREFIX}*`)]
  const gateways = [gateway, ...bridges]
  return [
    // The host's end has route_localnet for the host's own clients, which would also open the host's loopback services.
    ...(['saddr', 'daddr'] as const).map(name =>
      table.rule('untracked-prerouting', 'drop loopback addresses from tasks', fromTask,
        table.address(name, '==', LOOPBACK), COUNTED, DROP)
    ),
    table.regularChain('looped'),
    table.regularChain('bound-client'),
    table.rule('untracked-prerouting', 'from a client that is bound to an interface', device('iifname', 'lo'),
      table.address('daddr', '==', ...loopedDestinations(ports, gateway)),
      table.address('daddr', '!=', gateway.address), goto('looped')),
    table.rule('looped', 'pass it on', jump('bound-client')),
    table.rule('looped', 'it is not for the host', COUNTED, DROP),
    table.regularChain('container-ports'),
    ...ports.map(({ address, hostIp, protocol, published, target }) =>
      table.rule('container-ports', 'published port', ...hostIp ? [table.address('daddr', '==', hostIp)] : [],
        match('==', field('dport', protocol), published), { dnat: { addr: address, port: target } })
    ),
    ...['prerouting', 'output'].flatMap(hook => [
      table.chain(hook, 'nat', PRIORITY_DESTINATION_NAT, `ports-${hook}`),
      table.rule(`ports-${hook}`, 'ports of containers', isLocal('daddr', '=='),
        ...hook === 'output' ? [] : [table.address('daddr', '!=', LOOPBACK)], goto('container-ports')),
    ]),
    table.rule('forward', 'allow published ports', toTask, IS_TRANSLATED, ACCEPT),
    table.chain('postrouting', 'nat', PRIORITY_SOURCE_NAT, 'ports-postrouting'),
    table.regularChain('local-client'),
    table.rule('ports-postrouting', 'replies to local clients return through the host', IS_TRANSLATED,
      table.address('saddr', '==', LOOPBACK, ...gateways.map(({ subnet }) => subnet)), goto('local-client')),
    ...gateways.map(({ address, subnet }) =>
      table.rule('local-client', 'use the gateway address', table.address('daddr', '==', subnet), {
        snat: { addr: address },
      })
    ),
  ]
}

/** They complete containerPortRules() for clients that are bound to an interface. */
export function boundClientRules(table: NftTable): NftCommand[] {
  const isReply = match('==', { ct: { key: 'direction' } }, 'reply')
  return [
    resendRequest(table, 'bound-client'),
    ...resendReplies(table, device('iifname', `${HOST_END_PREFIX}*`), IS_TRANSLATED, isReply),
  ]
}
