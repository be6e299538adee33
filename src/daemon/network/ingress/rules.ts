// The nftables tables that send the packets for published ports to the ingress device, one for each family. Pure.
//
// The last chain before routing replaces the destination with its alias, and the first chain after routing restores
// it. So conntrack and the host's firewall see only the real address, and no rule needs state.
import { type Family, parseIp, parseIpPrefix } from '../../../base/ip.ts'
import { mergeRanges } from '../../../base/ranges.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { canResend, resendReplies, resendRequest } from '../host/bound-clients.ts'
import type { HostFacts } from '../host/facts.ts'
import { localTest } from '../host/local-addresses.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import { ACCEPT, COUNTED, device, DROP, field, goto, jump, match, meta, NftTable, otherDevice, PRIORITY_FILTER,
  PRIORITY_RAW } from '../host/nft-rules.ts'
import { ALIAS_RANGES, LOOPBACK } from './aliases.ts'
import type { SteeredRange } from './steered-ports.ts'

export const PORT_TABLES = { 4: new NftTable(4, 'tapmesh_ports'), 6: new NftTable(6, 'tapmesh_ports') } as const

const PRIORITY_LAST = 30_000
const PRIORITY_FIRST = -30_000
const PRIORITY_AFTER_CONNTRACK = -199
/** Where an ICMP error quotes the destination of its cause, in bits from the ICMP header. */
const QUOTED_DESTINATION = { 4: (8 + 16) * 8, 6: (8 + 24) * 8 } as const
const ERRORS = {
  4: match('==', field('type', 'icmp'), { set: ['destination-unreachable', 'time-exceeded'] }),
  6: match('==', field('type', 'icmpv6'), { set: ['destination-unreachable', 'packet-too-big', 'time-exceeded'] }),
} as const
const IS_FRAGMENT = {
  4: match('!=', { '&': [field('frag-off', 'ip'), 0x3fff] }, 0),
  6: match('==', { exthdr: { name: 'frag' } }, true),
} as const

/** The floating addresses of a family. `closed` ones are being handed over. */
export type FloatingRules = Readonly<{ addresses: readonly string[]; closed: readonly string[] }>

const IS_SYN = match('==', { '&': [field('flags', 'tcp'), { '|': ['syn', 'ack'] }] }, 'syn')
const IS_BARE_RESET = match('==', { '&': [field('flags', 'tcp'), { '|': ['rst', 'ack'] }] }, 'rst')

/**
 * Replaces the rules. The chains stay, because a packet could pass between a deleted hook and its successor.
 * @param aliases by address, without those of IPv4 loopback
 * @param bridges those that have one of these addresses
 */
export function portRules(
  family: Family,
  ports: readonly SteeredRange[],
  aliases: ReadonlyMap<string, string>,
  bridges: readonly string[],
  floating: FloatingRules,
  host: HostFacts,
): NftCommand[] {
  const table = PORT_TABLES[family]
  const daddr = field('daddr', table.family)
  const isAlias = table.address('daddr', '==', ALIAS_RANGES[family])
  const isReply = device('iifname', INGRESS_DEVICE)
  const pairs = [...aliases]
  const reversed = pairs.map(([address, alias]) => [alias, address])
  const translate = (name: 'saddr' | 'daddr', set: readonly (readonly string[])[]): NftCommand => {
    const key = field(name, table.family)
    return { mangle: { key, value: { map: { key, data: { set } } } } }
  }
  const ifAny = (...commands: NftCommand[]): NftCommand[] => aliases.size === 0 ? [] : commands
  const flipLoopback = (chain: string, range: string, verdict = ACCEPT): NftCommand[] =>
    family === 6 ? [] : [
      table.rule(chain, 'loopback', table.address('daddr', '==', range), {
        mangle: { key: daddr, value: { '^': [daddr, LOOPBACK.difference] } },
      }, verdict),
    ]
  const steer = (hook: string, target: string): NftCommand[] =>
    portTests(table, ports, 'd').map(tests => table.rule(hook, 'published', ...tests, goto(target)))

  const ifNotHeld = (chain: string, name: 'saddr' | 'daddr', ...rest: NftCommand[]): NftCommand[] =>
    floating.addresses.length === 0 ? [] : [table.rule(chain, 'a floating address that this node does not hold',
      match('==', field(name, table.family), { set: floating.addresses }),
      localTest(host, family)(name, '!='), ...rest)]

  const commands = [
    ...table.flush(),
    ...['from-this-host', 'alias', 'restore', 'errors', 'other-route', 'for-alias', 'bound-client']
      .map(name => table.regularChain(name)),
    table.chain('prerouting', 'filter', PRIORITY_LAST),
    table.chain('output', 'route', PRIORITY_LAST),
    table.chain('forward', 'filter', PRIORITY_FIRST),
    table.chain('postrouting', 'filter', PRIORITY_FIRST),

    // A reply has an address of this host as its source, which fails a reverse path filter such as firewalld's. IPv4 has
    // accept_local for that.
    ...family === 4 ? [] : ifAny(
      table.chain('prerouting', 'filter', PRIORITY_AFTER_CONNTRACK, 'replies'),
      table.rule('replies', 'the route back leads to the ingress device', isReply, translate('saddr', pairs)),
      table.rule('prerouting', 'restore the source', isReply, translate('saddr', reversed)),
    ),
    ...ifNotHeld('prerouting', 'saddr', isReply, COUNTED, DROP),
    table.rule('prerouting', 'for an alias', match('==', daddr, { range: usable(family) }), goto('for-alias')),
    table.rule('for-alias', 'from a client that is bound to an interface', device('iifname', 'lo'),
      jump('bound-client')),
    table.rule('for-alias', 'aliases are not for other hosts', COUNTED, DROP),
    ...steer('prerouting', 'alias'),
    ...steer('output', 'from-this-host'),
    table.rule('output', 'errors from routing', ERRORS[family], goto('errors')),
    ...flipLoopback('from-this-host', LOOPBACK.addresses),
    table.rule('from-this-host', 'other addresses', goto('alias')),
    table.rule('alias', 'already routed', device('iifname', 'lo'), ACCEPT),
    table.rule('alias', 'the host reassembles fragments for itself', IS_FRAGMENT[family], ACCEPT),
    // With br_netfilter, this hook also sees bridged frames. The kernel would try to route them on that bridge.
    table.rule('alias', 'only bridged', match('==', meta('iifkind'), 'bridge'), ...otherDevice('iifname', bridges),
      ACCEPT),
    ...ifNotHeld('alias', 'daddr', ACCEPT),
    ...floating.closed.map(address =>
      table.rule('alias', 'the client will try again at the next holder',
        table.address('daddr', '==', address), IS_SYN, COUNTED, DROP)
    ),
    ...ifAny(table.rule('alias', 'route it to the ingress device', translate('daddr', pairs))),

    ...['forward', 'postrouting'].map(hook => table.rule(hook, 'routed', isAlias, goto('restore'))),
    table.rule('restore', 'not routed to the ingress device', ...otherDevice('oifname', [INGRESS_DEVICE]),
      goto('other-route')),
    table.rule('other-route', 'from a client that is bound to an interface', device('oifname', 'lo'), ACCEPT),
    table.rule('other-route', 'the route is missing', COUNTED, DROP),
    ...ifAny(table.rule('restore', 'restore the address', translate('daddr', reversed), ACCEPT)),
    ...flipLoopback('restore', LOOPBACK.aliases),
    ...pairs.map(([address, alias]) =>
      table.rule('errors', `quote ${address}`, ...replaceQuoted(family, alias, address), ACCEPT)
    ),
  ]
  const boundClients = [
    ...ifAny(table.rule('bound-client', 'restore the address', translate('daddr', reversed))),
    ...flipLoopback('bound-client', LOOPBACK.aliases, { continue: null }),
    resendRequest(table, 'bound-client'),
    ...resendReplies(table, isReply),
  ]
  const reassembles = ports.some(({ protocol }) => protocol === 'udp') && !host.missingModules.has('tproxy')
  return [...commands, ...canResend(host, family) ? boundClients : [], ...reassembles ? reassemblyRules(table) : []]
}

/**
 * Only a whole datagram can be routed by its port. The kernel reassembles before routing while a tproxy statement exists,
 * even in a chain that no packet reaches. A ct expression would also make it track every connection of the host.
 */
function reassemblyRules(table: NftTable): NftCommand[] {
  return [
    table.regularChain('reassembly'),
    table.rule('reassembly', 'never reached; enables the reassembly of fragments',
      match('==', field('dport', 'udp'), 0),
      { tproxy: { port: 1 } }),
  ]
}

/**
 * For the time after a stop. The host refuses new connections, and resets no open one, so that it can continue with the
 * next daemon. A program that takes one of the ports is not affected, unless the kernel lacks nft_socket.
 */
export function holdingRules(family: Family, ports: readonly SteeredRange[], host: HostFacts): NftCommand[] {
  const table = PORT_TABLES[family]
  if (host.missingModules.has('socket')) return resetRules(table, ports)
  return table.replacement([
    table.regularChain('hold'),
    table.chain('input', 'filter', PRIORITY_FILTER),
    ...portTests(table, ports, 'd')
      .map(tests => table.rule('input', 'published until the stop', ...tests, goto('hold'))),
    table.rule('hold', 'another program has the port', match('<=', { socket: { key: 'transparent' } }, 1), ACCEPT),
    table.rule('hold', 'open connections', match('==', { '&': [field('flags', 'tcp'), 'syn'] }, 0), COUNTED, DROP),
  ])
}

/**
 * Only the reset for a segment without a connection lacks ACK (RFC 9293, section 3.5.2). It is dropped before conntrack
 * sees it, even if another program has taken the port and lost that connection.
 */
function resetRules(table: NftTable, ports: readonly SteeredRange[]): NftCommand[] {
  return table.replacement([
    table.chain('output', 'filter', PRIORITY_RAW, 'resets'),
    ...portTests(table, ports, 's').map(tests =>
      table.rule('resets', 'keep the connections that were open at the stop', ...tests, IS_BARE_RESET, COUNTED, DROP)
    ),
  ])
}

/** Alternatives, one for each protocol and host address. @param side the packet's source or destination */
function portTests(table: NftTable, ports: readonly SteeredRange[], side: 's' | 'd'): NftCommand[][] {
  return [...Map.groupBy(ports, ({ hostIp, protocol }) => `${protocol} ${hostIp}`).values()].map(group => {
    const { hostIp, protocol } = group[0]!
    const set = mergeRanges(group.map(({ first, last }) => ({ first: BigInt(first), last: BigInt(last) })))
      .map(({ first, last }) => first === last ? Number(first) : { range: [Number(first), Number(last)] })
    const address = hostIp === undefined ? [] : [table.address(`${side}addr`, '==', hostIp)]
    return [...address, match('==', field(`${side}port`, protocol), { set })]
  })
}

/** Without 0.0.0.0, which is an old form of broadcast. */
function usable(family: Family): string[] {
  const { first, last } = parseIpPrefix(ALIAS_RANGES[family])
  return [first.plus(1).toString(), last.toString()]
}

/** In words of 32 bits, because JSON has no larger numbers. */
function replaceQuoted(family: Family, from: string, to: string): NftCommand[] {
  const count = family === 4 ? 1 : 4
  const words = (address: string): [key: object, value: number][] =>
    Array.from({ length: count }, (_, n) => [
      { payload: { base: 'th', offset: QUOTED_DESTINATION[family] + n * 32, len: 32 } },
      Number(parseIp(address).value >> BigInt((count - 1 - n) * 32) & 0xffffffffn),
    ])
  return [
    ...words(from).map(([key, value]) => match('==', key, value)),
    ...words(to).map(([key, value]) => ({ mangle: { key, value } })),
  ]
}
