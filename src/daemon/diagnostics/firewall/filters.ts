// Firewalls of this host, beside the table of our own: what they drop of that which tapmesh needs,
// and the words that let it through.
import type { Family } from '../../../base/ip.ts'
import { hasLegacyFilter, type IptablesKind, savedFilter } from '../../../kernel/firewall/iptables.ts'
import { listNft, nftRule, type NftCommand } from '../../../kernel/firewall/nft.ts'
import {
  type BaseChain, droppingRule, type FilterTable, type Hook, isDropped, type Packet, packetFamily,
} from './firewall.ts'
import { iptablesTable } from './firewall-iptables.ts'
import { nftBases, nftTable } from './firewall-nft.ts'
import type { ObstacleView } from './views.ts'

/** Packets that have to get through one hook. */
export type Need = Readonly<{
  hinders: ObstacleView['hinders']
  hook: Hook
  /** Absent: IPv4. */
  family?: Family
  /** One for each port that matters, or a single one without. */
  cases: readonly Readonly<{
    port: number | null
    /** Ways that such a packet may take: one that is open is enough. */
    packets: readonly Packet[]
  }>[]
  /** How to speak of these ports. */
  wordsFor: (ports: readonly number[]) => NeedWords
}>

export type NeedWords = Readonly<{
  /** To end a sentence with: "what tasks send out". */
  what: string
  /** The rule that lets it through, as each command has it. */
  nft: string
  iptables: string
}>

export type HostFilter = Readonly<{
  table: FilterTable
  base: BaseChain
  /** The only address family that it filters; absent: both. */
  family?: Family | undefined
  /** "chain FORWARD of iptables-nft" */
  title: string
  /** Of nftables: "inet filter" */
  name?: string
  /** The command that lets it through. */
  helpFor: (words: NeedWords) => string
}>

/** Docker asks this chain first, and leaves it to people. */
const DOCKER_CHAIN = 'DOCKER-USER'
const IPTABLES = { 4: 'iptables', 6: 'ip6tables' } as const

/**
 * Those of nftables.
 * @param own names of our tables
 * @throws as listNft
 */
export async function nftFilters(...own: string[]): Promise<HostFilter[]> {
  const bases = nftBases(await listNft('chains')).filter(({ table }) => !own.includes(table))
  const tables = new Set(bases.map(({ family, table }) => `${family} ${table}`))
  const filters: HostFilter[] = []
  for (const name of tables) {
    const family = name.startsWith('ip ') ? 4 : name.startsWith('ip6 ') ? 6 : undefined
    const kept = family !== undefined && name.endsWith(' filter') ? await iptablesFilters(family, 'nft') : []
    filters.push(...kept.length > 0 ? kept : filtersOf(name, family, await listNft('table', ...name.split(' '))))
  }
  return filters
}

/** Those of the older iptables, which nftables does not show. */
export async function legacyFilters(): Promise<HostFilter[]> {
  const families = ([4, 6] as const).filter(family => hasLegacyFilter(family))
  return (await Promise.all(families.map(family => iptablesFilters(family, 'legacy')))).flat()
}

/** What these filters keep from getting through, one entry for each chain and what it hinders. */
export function filteredOut(filters: readonly HostFilter[], needs: readonly Need[],
): ObstacleView[] {
  return filters.flatMap(filter => ([4, 6] as const).filter(family => family === (filter.family ?? family))
    .flatMap(family => obstaclesIn(filter, family, needs.filter(need => family === (need.family ?? 4)))))
}

function obstaclesIn({ base, helpFor, table, title }: HostFilter, family: Family, needs: readonly Need[],
): ObstacleView[] {
  const dropped = needs.filter(({ hook }) => hook === base.hook).flatMap(need => {
    const cases = need.cases.filter(({ packets }) =>
      packets.every(packet => isDropped(table, base, { ...packet, family })))
    const ports = cases.flatMap(({ port }) => port ?? [])
    return cases.length === 0 ? [] : [{ hinders: need.hinders, words: need.wordsFor(ports) }]
  })
  return [...Map.groupBy(dropped, ({ hinders }) => hinders)].map(([hinders, group]) => ({
    hinders,
    ...family === 6 && { ipv6: true as const },
    reason: `${title} drops ${group.map(({ words }) => words.what).join(' and ')}${family === 6 ? ' over IPv6' : ''}`,
    help: group.map(({ words }) => helpFor(words)),
  }))
}

/**
 * Which rule drops a packet that came in and is known to be dropped, and what lets it through; null: none
 * of these.
 */
export async function whatDrops(filters: readonly HostFilter[], packet: Packet, words: NeedWords,
): Promise<Readonly<{ rule: string; help: string }> | null> {
  for (const { base, family, helpFor, name = '', table, title } of filters) {
    if (family !== undefined && family !== packetFamily(packet)) continue
    const found = base.hook === 'input' ? droppingRule(table, base, packet) : null
    if (found === null) continue
    const text = found === 'policy' ? null
      : found.text ?? (found.place === undefined ? null : await nftRule(name, found.place.chain, found.place.handle))
    return { rule: text === null ? `the policy of ${title}` : `rule "${text}" of ${title}`, help: helpFor(words) }
  }
  return null
}

function filtersOf(name: string, family: Family | undefined, entries: readonly NftCommand[]): HostFilter[] {
  const table = nftTable(entries)
  return table.bases.map(base => ({
    table, base, family, name, title: `chain ${base.name} of nftables table ${name}`,
    helpFor: ({ nft }) => `nft insert rule ${name} ${base.name} ${nft}`,
  }))
}

async function iptablesFilters(family: Family, variant: 'nft' | 'legacy'): Promise<HostFilter[]> {
  const kind: IptablesKind = `${IPTABLES[family]}-${variant}`
  const text = await savedFilter(kind)
  if (text === null) return []
  const table = iptablesTable(text)
  return table.bases.map(base => {
    const chain = base.hook === 'forward' && table.chains.has(DOCKER_CHAIN) ? DOCKER_CHAIN
      : base.name
    return {
      table, base, family, title: `chain ${base.name} of ${kind}`,
      helpFor: ({ iptables }) => `${kind} -I ${chain} ${iptables}`,
    }
  })
}
