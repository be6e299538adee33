// Tests whether a packet has one of the host's own addresses. Pure.
//
// With nftables' fib expression the kernel decides, also while the daemon is dead or frozen. Without its module, the
// rule lists the addresses, and the reconciler writes it again when they change.
import { type Family, familyOf } from '../../../base/ip.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { type HostFacts, isLinkLocal6 } from './facts.ts'
import { field, match } from './nft-rules.ts'

export type LocalTest = (name: 'saddr' | 'daddr', op: '==' | '!=') => NftCommand

type Host = Pick<HostFacts, 'addresses' | 'leased' | 'missingModules'>

const LOOPBACK = { 4: { prefix: { addr: '127.0.0.0', len: 8 } }, 6: '::1' } as const

export const askKernel: LocalTest = (name, op) => match(op, { fib: { result: 'type', flags: [name] } }, 'local')

/** For a table of one family. */
export function localTest(host: Host, family: Family): LocalTest {
  return host.missingModules.has(`fib${family}`) ? listedTest(host, family) : askKernel
}

export function listedTest(host: Host, family: Family): LocalTest {
  const others = [...host.addresses.map(({ address }) => address), ...host.leased].filter(address =>
    familyOf(address) === family && !address.startsWith('127.') && address !== '::1' && !isLinkLocal6(address)
  )
  const set = [LOOPBACK[family], ...new Set(others.sort())]
  return (name, op) => match(op, field(name, family === 4 ? 'ip' : 'ip6'), { set })
}
