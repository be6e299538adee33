// Parses nftables rules as `nft -j list table` prints them (libnftables-json(5)), for firewall.ts. Anything that is not
// understood evaluates to unknown, and never to drop or accept. Pure.
import {
  all, any, type Answer, type BaseChain, type Condition, type FilterTable, type Hook, HOOKS, not, type Packet,
  packetFamily, type Rule, type Verdict,
} from './firewall.ts'
import { isDevice, isInRange, isInSubnet } from './firewall-values.ts'

/** One entry of the list "nftables". */
export type NftEntry = Readonly<Record<string, unknown>>
type Fields = Readonly<Record<string, unknown>>
/** Whether a field of a packet equals a rule's value. */
type Comparison = (packet: Packet, value: unknown) => Answer

export type NftBase = BaseChain & Readonly<{ family: string; table: string }>

/** Statements that do not affect the verdict. */
const SILENT = ['counter', 'log', 'comment', 'notrack', 'mangle', 'flow', 'ct helper']
const PROTOCOL_NUMBERS: Readonly<Record<number, string>> = { 6: 'tcp', 17: 'udp' }
const FAMILIES = ['ip', 'ip6', 'inet']
/** What nftables calls the header of each address family. */
const HEADERS = { 4: 'ip', 6: 'ip6' } as const

/** Chains of `nft -j list chains` that filter IP packets at one of HOOKS. */
export function nftBases(entries: readonly NftEntry[]): NftBase[] {
  return entries.flatMap(entry => {
    const { family, hook, name, policy, prio, table, type } = fieldsOf(entry['chain'])
    const isAsked = HOOKS.includes(hook as Hook) && type === 'filter'
      && FAMILIES.includes(String(family))
    return isAsked ? [{ name: String(name), hook: hook as Hook, family: String(family), priority: Number(prio),
      table: String(table), policy: policy === 'drop' ? 'drop' as const : 'accept' as const }] : []
  })
}

/** Parses the output of `nft -j list table`. */
export function nftTable(entries: readonly NftEntry[]): FilterTable {
  const sets = new Map<string, unknown>()
  for (const entry of entries) {
    const { elem, name } = fieldsOf(entry['set'] ?? entry['map'])
    if (name !== undefined) sets.set(`@${String(name)}`, { set: elem ?? [] })
  }
  const chains = new Map<string, Rule[]>()
  for (const entry of entries) {
    const { chain, expr, handle } = fieldsOf(entry['rule'])
    if (chain === undefined) continue
    const rules = chains.get(String(chain)) ?? []
    chains.set(String(chain), rules)
    const place = { chain: String(chain), handle: Number(handle) }
    rules.push(...rulesOf(listOf(expr).map(fieldsOf), sets).map(rule => ({ ...rule, place })))
  }
  return { chains, bases: nftBases(entries) }
}

/** Converts one rule. A verdict map becomes one rule for each of its keys. */
function rulesOf(statements: readonly Fields[], sets: ReadonlyMap<string, unknown>): Rule[] {
  const conditions: Condition[] = []
  for (const statement of statements) {
    const [kind = '', value] = Object.entries(statement)[0] ?? []
    if (SILENT.includes(kind)) continue
    if (kind === 'match') {
      const { left, op, right } = fieldsOf(value)
      conditions.push(conditionOf(left, String(op), right, sets))
    } else if (kind === 'vmap') {
      const { data, key } = fieldsOf(value)
      const pairs = listOf(fieldsOf(resolved(data, sets))['set'])
      if (pairs.length === 0 && typeof data === 'string' && !sets.has(data)) {
        return [{ conditions: [...conditions, unknown], verdict: 'unknown' }]
      }
      return pairs.map(pair => {
        const [one, verdict] = listOf(pair)
        return { conditions: [...conditions, conditionOf(key, '==', one, sets)],
          verdict: verdictOf(fieldsOf(verdict)) ?? 'unknown' }
      })
    } else {
      const verdict = verdictOf(statement)
      if (verdict !== null) return [{ conditions, verdict }]
      conditions.push(unknown) // a limit, an iptables extension, or a newer kind of statement
    }
  }
  return [{ conditions, verdict: 'next' }]
}

function verdictOf(statement: Fields): Verdict | null {
  const [kind = '', value] = Object.entries(statement)[0] ?? []
  switch (kind) {
    case 'accept': return 'accept'
    case 'drop': case 'reject': return 'drop'
    case 'return': return 'return'
    case 'continue': return 'next'
    case 'jump': case 'goto':
      return { chain: String(fieldsOf(value)['target']), comesBack: kind === 'jump' }
    case 'queue': case 'fwd': case 'synproxy': return 'unknown'
    default: return null
  }
}

function conditionOf(left: unknown, op: string, right: unknown,
  sets: ReadonlyMap<string, unknown>): Condition {
  const compare = comparisonOf(fieldsOf(left))
  const isPlain = ['==', 'in', '!='].includes(op)
  const { protocol } = fieldsOf(fieldsOf(left)['payload'])
  return packet => {
    const isOne = compare === null || !isPlain ? null : compareAny(packet, right, compare, sets)
    // A header field never matches a packet of another protocol, even if negated.
    return all([hasHeader(packet, protocol), op === '!=' ? not(isOne) : isOne])
  }
}

function hasHeader(packet: Packet, protocol: unknown): Answer {
  if (protocol === undefined || protocol === 'th') return true
  return protocol === 'ip' || protocol === 'ip6' ? protocol === HEADERS[packetFamily(packet)] : isProtocol(packet, protocol)
}

function compareAny(packet: Packet, value: unknown, compare: Comparison,
  sets: ReadonlyMap<string, unknown>): Answer {
  const one = resolved(value, sets)
  if (one === undefined) return null
  if (Array.isArray(one)) return any(one.map(each => compareAny(packet, each, compare, sets)))
  const { elem, set } = fieldsOf(one)
  if (set !== undefined) return compareAny(packet, listOf(set), compare, sets)
  if (elem !== undefined) return compareAny(packet, fieldsOf(elem)['val'], compare, sets)
  return compare(packet, one)
}

/** The set that a name such as "@hosts" refers to; undefined if it does not exist. */
function resolved(value: unknown, sets: ReadonlyMap<string, unknown>): unknown {
  return typeof value === 'string' && value.startsWith('@') ? sets.get(value) : value
}

/** Recognizes `fib saddr . iif oif`, with or without `iif`. */
function isReversePath({ fib }: Fields): boolean {
  const { flags, result } = fieldsOf(fib)
  return [flags].flat().includes('saddr') && (result === 'oif' || result === 'check')
}

function comparisonOf(left: Fields): Comparison | null {
  // The kernel finds no output device for a local address. "missing" is false, or the index 0.
  if (isReversePath(left)) {
    return ({ hasHostSource }, value) => hasHostSource ? value === false || String(value) === '0' : null
  }
  const { key } = fieldsOf(left['meta'])
  const { field } = fieldsOf(left['payload'])
  const { key: tracked } = fieldsOf(left['ct'])
  switch (key ?? field ?? tracked) {
    case 'iif': case 'iifname':
      return ({ input }, value) => isDevice(input, String(value), '*')
    case 'oif': case 'oifname':
      return ({ output }, value) => isDevice(output, String(value), '*')
    case 'l4proto': case 'protocol': case 'nexthdr':
      return key === 'protocol' ? (packet, value) => value === HEADERS[packetFamily(packet)] : isProtocol
    case 'nfproto':
      return (packet, value) => value === `ipv${packetFamily(packet)}`
    case 'saddr':
      return (packet, value) => isAddress(packet, packet.source, value)
    case 'daddr':
      return (packet, value) => isAddress(packet, packet.destination, value)
    case 'dport':
      return ({ port }, value) => isPort(port, value)
    case 'sport':
      return ({ sourcePort }, value) => isPort(sourcePort, value)
    case 'state':
      return ({ state }, value) => value === state
    case 'status':
      return ({ isTranslated = false }, value) => value === 'dnat' ? isTranslated : null
    default:
      return null
  }
}

const unknown: Condition = () => null

function isProtocol({ protocol }: Packet, value: unknown): Answer {
  return protocol === null ? null : protocol === (PROTOCOL_NUMBERS[Number(value)] ?? value)
}

function isAddress(packet: Packet, address: string | null, value: unknown): Answer {
  const family = packetFamily(packet)
  if (typeof value === 'string') return isInSubnet(family, address, value)
  const { addr, len } = fieldsOf(fieldsOf(value)['prefix'])
  return addr === undefined ? null : isInSubnet(family, address, `${String(addr)}/${String(len)}`)
}

function isPort(port: number | null, value: unknown): Answer {
  const [first, last] = listOf(fieldsOf(value)['range'] ?? [value, value])
  return typeof first === 'number' && typeof last === 'number' ? isInRange(port, first, last) : null
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? value as Fields : {}
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}
