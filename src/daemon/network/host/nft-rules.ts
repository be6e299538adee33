// Builds the commands for tapmesh's own nftables tables, in the format of libnftables-json(5). Pure.
import type { Family } from '../../../base/ip.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'

/** linux/netfilter_ipv4.h; IPv6 has the same. */
export const PRIORITY_RAW = -300
export const PRIORITY_DESTINATION_NAT = -100
export const PRIORITY_FILTER = 0
export const PRIORITY_SOURCE_NAT = 100

export const COUNTED: NftCommand = { counter: null }
export const DROP: NftCommand = { drop: null }
export const ACCEPT: NftCommand = { accept: null }
export const MASQUERADE: NftCommand = { masquerade: null }
export const IS_KNOWN = match('in', { ct: { key: 'state' } }, ['established', 'related'])
/** The route back to the source uses another interface. IPv6 has no rp_filter. */
export const IS_SPOOFED = match('==', { fib: { result: 'oif', flags: ['saddr', 'iif'] } }, false)

/** The default of net.ipv4.ip_local_port_range. */
const EPHEMERAL_PORTS = [32_768, 60_999]

export class NftTable {
  readonly family: 'ip' | 'ip6' | 'inet'
  readonly name: string

  constructor(family: Family | 'inet', name: string) {
    this.family = family === 4 ? 'ip' : family === 6 ? 'ip6' : family
    this.name = name
  }

  /** As nft prints it: "ip tapmesh". */
  get label(): string {
    return `${this.family} ${this.name}`
  }

  /** Removes the table, whether it exists or not. */
  removal(): NftCommand[] {
    const table = { family: this.family, name: this.name }
    return [{ add: { table } }, { delete: { table } }]
  }

  /** Replaces the table in one transaction. */
  replacement(contents: readonly NftCommand[]): NftCommand[] {
    return [...this.removal(), { add: { table: { family: this.family, name: this.name } } }, ...contents]
  }

  /** Creates the table, or removes all its rules. */
  flush(): NftCommand[] {
    const table = { family: this.family, name: this.name }
    return [{ add: { table } }, { flush: { table } }]
  }

  /** A chain that only other chains lead to. */
  regularChain(name: string): NftCommand {
    return { add: { chain: { family: this.family, table: this.name, name } } }
  }

  chain(hook: string, type: 'filter' | 'nat' | 'route', prio: number, name = hook): NftCommand {
    return { add: { chain: { family: this.family, table: this.name, name, type, hook, prio, policy: 'accept' } } }
  }

  rule(chain: string, comment: string, ...expr: NftCommand[]): NftCommand {
    return { add: { rule: { family: this.family, table: this.name, chain, comment, expr } } }
  }

  /** @param values addresses or subnets that do not overlap */
  address(name: 'saddr' | 'daddr', op: '==' | '!=', ...values: readonly string[]): NftCommand {
    const set = values.map(value => value.split('/'))
      .map(([addr, len]) => len === undefined ? addr : { prefix: { addr, len: Number(len) } })
    return match(op, field(name, this.family), set.length === 1 ? set[0] : { set })
  }
}

/** Masquerades UDP that has one of the node's own source ports from another port: the reply could reach the node's. */
export function masqueradeFromOtherPort(ownPorts: readonly number[]): NftCommand[] {
  return [match('==', field('sport', 'udp'), { set: [...ownPorts] }), { masquerade: { port: { range: EPHEMERAL_PORTS } } }]
}

export function device(key: 'iifname' | 'oifname', name: string): NftCommand {
  return match('==', meta(key), name)
}

export function otherDevice(key: 'iifname' | 'oifname', names: readonly string[]): NftCommand[] {
  return names.map(name => match('!=', meta(key), name))
}

export function match(op: string, left: object, right: unknown): NftCommand {
  return { match: { op, left, right } }
}

export function goto(target: string): NftCommand {
  return { goto: { target } }
}

export function jump(target: string): NftCommand {
  return { jump: { target } }
}

export function meta(key: string): object {
  return { meta: { key } }
}

export function field(name: string, protocol: string): object {
  return { payload: { protocol, field: name } }
}
