// Reads the host's firewalls, and finds the traffic of tapmesh that they drop.
import type { Family } from '../../../base/ip.ts'
import { listOrEmpty } from '../../../base/read-file.ts'
import { hasLegacyFilter, type IptablesKind, savedFilter } from '../../../kernel/firewall/iptables.ts'
import { listNft, nftRule } from '../../../kernel/firewall/nft.ts'
import { type HostFilter, isDropped, type Packet, packetFamily, traceOf } from './firewall.ts'
import { iptablesTable } from './firewall-iptables.ts'
import { nftBases, nftTable } from './firewall-nft.ts'
import { type Blocked, chainTitle, fixFor, type Neighbors } from './fixes.ts'
import { FIREWALLD_TABLE } from './fixes-firewalld.ts'
import type { Allowance, Need } from './needs.ts'
import type { ObstacleView } from './views.ts'

/** tapmesh's own tables, and the one with which firewalld blocks new connections while it reloads. */
const IGNORED_TABLES = /^(tapmesh(_.+)?|firewalld_policy_drop)$/
const IPTABLES = { 4: 'iptables', 6: 'ip6tables' } as const

/** @throws as listNft */
export async function nftFilters(): Promise<HostFilter[]> {
  const bases = nftBases(await listNft('chains')).filter(({ table }) => !IGNORED_TABLES.test(table))
  const filters: HostFilter[] = []
  for (const name of new Set(bases.map(({ family, table }) => `${family} ${table}`))) {
    const family = name.startsWith('ip ') ? 4 : name.startsWith('ip6 ') ? 6 : undefined
    const ofIptables = family !== undefined && name.endsWith(' filter') ? await iptablesFilters(family, 'nft') : []
    filters.push(...ofIptables)
    if (ofIptables.length > 0) continue
    const table = nftTable(await listNft('table', ...name.split(' ')))
    filters.push(...table.bases.map(base => ({ table, base, family, syntax: 'nft', name } as const)))
  }
  return filters
}

/** The filters of iptables-legacy, which nftables does not show. */
export async function legacyFilters(): Promise<HostFilter[]> {
  const families = ([4, 6] as const).filter(family => hasLegacyFilter(family))
  return (await Promise.all(families.map(family => iptablesFilters(family, 'legacy')))).flat()
}

/** One entry for each chain, address family and affected feature. */
export function filteredOut(filters: readonly HostFilter[],
  needs: readonly (Need & Readonly<{ family: Family }>)[]): ObstacleView[] {
  return filters.flatMap(filter =>
    ([4, 6] as const).filter(family => family === (filter.family ?? family))
      .flatMap(family => obstaclesIn(filters, filter, family, needs.filter(need => need.family === family)))
  )
}

function obstaclesIn(all: readonly HostFilter[], filter: HostFilter, family: Family,
  needs: readonly Need[]): ObstacleView[] {
  const { base, table } = filter
  const seen = needs.filter(({ hook, priorityMax = Infinity }) => hook === base.hook && base.priority <= priorityMax)
  const blocked = seen.flatMap(({ allowanceFor, cases, hinders }) => {
    const dropped = cases.filter(({ packets }) => packets.every(one => isDropped(table, base, { ...one, family })))
    const packet = dropped[0]?.packets[0]
    if (packet === undefined) return []
    return [{ hinders, family, allowance: allowanceFor(dropped), trace: traceOf(table, base, { ...packet, family }) }]
  })
  return [...Map.groupBy(blocked, ({ hinders }) => hinders)].map(([hinders, group]) => {
    const { commands, firewall } = fixFor(filter, group, neighborsOf(all))
    const what = group.map(({ allowance }) => allowance.what).join(' and ')
    return {
      hinders,
      ...family === 6 && { ipv6: true as const },
      reason: `${firewall} drops ${what}${family === 6 ? ' over IPv6' : ''}`,
      help: commands,
    }
  })
}

/** The rule that drops an incoming packet which is known to be lost, and the fix; null if no rule does. */
export async function whatDrops(filters: readonly HostFilter[], packet: Packet,
  allowance: Allowance): Promise<Readonly<{ rule: string; help: readonly string[] }> | null> {
  const family = packetFamily(packet)
  for (const filter of filters) {
    if (filter.base.hook !== 'input' || family !== (filter.family ?? family)) continue
    const blocked: Blocked = { allowance, family, trace: traceOf(filter.table, filter.base, packet) }
    const rule = blocked.trace.droppedBy
    if (rule === null) continue
    const text = rule === 'policy' ? null
      : rule.text ?? (rule.place === undefined ? null : await nftRule(filter.name, rule.place.chain, rule.place.handle))
    return {
      rule: `${text === null ? 'the policy' : `rule "${text}"`} of ${chainTitle(filter)}`,
      help: fixFor(filter, [blocked], neighborsOf(filters)).commands,
    }
  }
  return null
}

function neighborsOf(filters: readonly HostFilter[]): Neighbors {
  return {
    hasFirewalld: filters.some(({ name }) => name === FIREWALLD_TABLE),
    // systemd keeps this link while the unit runs.
    hasDockerUnit: listOrEmpty('/run/systemd/units').includes('invocation:docker.service'),
  }
}

async function iptablesFilters(family: Family, variant: 'nft' | 'legacy'): Promise<HostFilter[]> {
  const name: IptablesKind = `${IPTABLES[family]}-${variant}`
  const text = await savedFilter(name)
  if (text === null) return []
  const table = iptablesTable(text)
  return table.bases.map(base => ({ table, base, family, syntax: 'iptables', name }))
}
