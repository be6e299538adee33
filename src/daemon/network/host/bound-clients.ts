// Lets a client on the host that is bound to an interface (SO_BINDTODEVICE) reach a published port. Pure.
//
// The kernel gives such a client only the routes of its interface, and only the packets that arrive there. So a route of
// type local on each interface loops its requests through lo, where a rule sends a copy that belongs to no socket.
// A reply that finds no socket is copied through lo too, and then counts as received on the interface of its address.
import { type Family, familyOf } from '../../../base/ip.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { RouteSpec } from '../../../kernel/netlink/route.ts'
import { type HostFacts, type HostRoute, isLinkLocal6 } from './facts.ts'
import { isOwnDevice } from './names.ts'
import { ACCEPT, DROP, field, goto, match, type NftTable, PRIORITY_SOURCE_NAT } from './nft-rules.ts'

/** Where requests for published ports are routed to. The table keeps no other such routes. */
export type LoopPlan = Readonly<{ destinations: readonly string[]; table: number }>

/** Plus the index of the interface. Other clients take the route with the lowest metric. */
const METRIC = 1_000_000

/** For each interface with an address. */
export function loopRoutes(host: HostFacts, family: Family, { destinations, table }: LoopPlan): RouteSpec[] {
  const names = new Set(host.addresses.filter(({ address }) => familyOf(address) === family && !isLinkLocal6(address))
    .map(({ device }) => device))
  return [...host.links.values()].filter(({ name, up }) => up && names.has(name) && !isOwnDevice(name))
    .flatMap(({ index }) =>
      destinations.map(destination => ({ destination, table, device: index, metric: METRIC + index, isLocal: true }))
    )
}

export function isLoopRoute({ device, isLocal, metric }: HostRoute): boolean {
  return isLocal === true && metric === METRIC + (device ?? 0)
}

/** Whether the kernel has the modules for resendRequest() and resendReplies(). */
export function canResend({ missingModules }: Pick<HostFacts, 'missingModules'>, family: Family): boolean {
  return !missingModules.has('socket') && !missingModules.has(`dup${family}`)
}

/** For a request that has arrived on lo. Each copy has a lower TTL, so it cannot loop forever if its route is missing. */
export function resendRequest(table: NftTable, chain: string): NftCommand {
  const ttl = field(table.family === 'ip' ? 'ttl' : 'hoplimit', table.family)
  return table.rule(chain, 'send it again without its socket', match('>', ttl, 1), ...resend(table))
}

/** @param isReply selects the replies of published ports, after NAT has restored their addresses */
export function resendReplies(table: NftTable, ...isReply: NftCommand[]): NftCommand[] {
  return [
    table.regularChain('local-reply'),
    table.chain('input', 'filter', PRIORITY_SOURCE_NAT + 1, 'after-nat'),
    table.rule('after-nat', 'replies to clients on this host', ...isReply, goto('local-reply')),
    table.rule('local-reply', 'it has a socket', match('<=', { socket: { key: 'transparent' } }, 1), ACCEPT),
    table.rule('local-reply', 'its socket may be bound to an interface', ...resend(table)),
  ]
}

function resend(table: NftTable): NftCommand[] {
  return [{ dup: { addr: field('daddr', table.family) } }, DROP]
}
