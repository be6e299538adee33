// Evaluates a host firewall's rules for a packet. A rule may depend on something unknown, so the logic has three values
// (true, false and unknown), and a packet counts as dropped only if no path through the rules accepts it. Pure;
// firewall-nft.ts and firewall-iptables.ts parse the rules.
import type { Family } from '../../../base/ip.ts'

/** What is known of a packet. A null field may have any value. */
export type Packet = Readonly<{
  /** Absent: that of its addresses, or else IPv4. */
  family?: Family
  /** The input device; '' if the host itself sends the packet. */
  input: string
  /** The output device; '' if the packet is for the host itself. */
  output: string
  protocol: 'tcp' | 'udp' | null
  port: number | null
  sourcePort: number | null
  source: string | null
  destination: string | null
  /** The conntrack state of its connection. */
  state: 'new' | 'established' | 'untracked'
  /** It comes in with an address of this host as its source, so it fails every reverse path filter. */
  hasHostSource?: true
  /** Its destination was changed by DNAT. */
  isTranslated?: true
}>

/** null: it depends on something that is not known. */
export type Answer = boolean | null
export type Condition = (packet: Packet) => Answer

export type Verdict = 'accept' | 'drop' | 'return' | 'next' | 'unknown'
  | Readonly<{ chain: string; comesBack: boolean }>

export type Rule = Readonly<{
  conditions: readonly Condition[]
  verdict: Verdict
  /** The rule as its command prints it, or for nftables, the chain and handle with which to fetch that text. */
  text?: string
  place?: Readonly<{ chain: string; handle: number }>
}>

export const HOOKS = ['prerouting', 'input', 'forward', 'output'] as const
export type Hook = typeof HOOKS[number]

/** A chain that is attached to a netfilter hook. */
export type BaseChain = Readonly<{ name: string; hook: Hook; policy: 'accept' | 'drop'; priority: number }>

/** One table of a packet filter. */
export type FilterTable = Readonly<{
  chains: ReadonlyMap<string, readonly Rule[]>
  bases: readonly BaseChain[]
}>

/** One base chain of the host's firewalls. */
export type HostFilter = Readonly<{
  table: FilterTable
  base: BaseChain
  /** The only address family that it filters; absent: both. */
  family?: Family | undefined
  syntax: 'nft' | 'iptables'
  /** The table, such as "inet filter", or the program, such as "ip6tables-nft". */
  name: string
}>

/** The chains that a packet enters, in order, and what drops it. */
export type Trace = Readonly<{ chains: readonly string[]; droppedBy: Rule | 'policy' | null }>

/** The possible outcomes for a packet. */
type Fate = { accepted: boolean; dropped: boolean; returned: boolean; passed: boolean }

/** Whether the chain drops every such packet, whatever its unknown fields are. */
export function isDropped(table: FilterTable, base: BaseChain, packet: Packet): boolean {
  const { accepted, dropped, returned } = fateIn(table, base.name, packet, new Map())
  if (accepted || (returned && base.policy === 'accept')) return false
  return dropped || returned
}

/** For a packet that is known to be dropped: it skips the rules that depend on something unknown. */
export function traceOf(table: FilterTable, base: BaseChain, packet: Packet): Trace {
  const chains: string[] = []
  const found = dropIn(table, base.name, packet, chains)
  const byPolicy = base.policy === 'drop' ? 'policy' : null
  return { chains, droppedBy: found === 'accept' ? null : found === 'return' ? byPolicy : found }
}

function dropIn(table: FilterTable, chain: string, packet: Packet, entered: string[]): Rule | 'accept' | 'return' {
  entered.push(chain)
  for (const rule of table.chains.get(chain) ?? []) {
    if (all(rule.conditions.map(condition => condition(packet))) !== true) continue
    const { verdict } = rule
    if (verdict === 'drop') return rule
    if (verdict === 'accept' || verdict === 'return') return verdict
    if (typeof verdict !== 'object') continue
    const found = dropIn(table, verdict.chain, packet, entered)
    if (found !== 'return' || !verdict.comesBack) return found
  }
  return 'return'
}

export function packetFamily({ destination, family, source }: Packet): Family {
  return family ?? ((source ?? destination)?.includes(':') === true ? 6 : 4)
}

export function not(answer: Answer): Answer {
  return answer === null ? null : !answer
}

/** Whether all are true. */
export function all(answers: readonly Answer[]): Answer {
  return answers.includes(false) ? false : answers.includes(null) ? null : true
}

/** Whether one is true. */
export function any(answers: readonly Answer[]): Answer {
  return answers.includes(true) ? true : answers.includes(null) ? null : false
}

/** @param known the results of chains that were already evaluated; the kernel allows no cycle among chains */
function fateIn(table: FilterTable, chain: string, packet: Packet, known: Map<string, Fate>): Fate {
  const before = known.get(chain)
  if (before !== undefined) return before
  const fate = { accepted: false, dropped: false, returned: false, passed: false }
  known.set(chain, fate)
  for (const { conditions, verdict } of table.chains.get(chain) ?? []) {
    const applies = all(conditions.map(condition => condition(packet)))
    if (applies === false) continue
    const { accepted, dropped, returned, passed } = fateBy(verdict, table, packet, known)
    fate.accepted ||= accepted
    fate.dropped ||= dropped
    fate.returned ||= returned
    if (applies === true && !passed) return fate
  }
  fate.returned = true
  return fate
}

function fateBy(verdict: Verdict, table: FilterTable, packet: Packet, known: Map<string, Fate>,
): Fate {
  if (typeof verdict === 'object') {
    const { accepted, dropped, returned } = fateIn(table, verdict.chain, packet, known)
    return { accepted, dropped, returned: returned && !verdict.comesBack,
      passed: returned && verdict.comesBack }
  }
  const isUnknown = verdict === 'unknown'
  return {
    accepted: isUnknown || verdict === 'accept',
    dropped: isUnknown || verdict === 'drop',
    returned: verdict === 'return',
    passed: isUnknown || verdict === 'next',
  }
}
