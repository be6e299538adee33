// Compiles a rule set into the words that match.ts searches. The cost of a lookup depends on the peer's groups and on
// the number of distinct prefix lengths, not on the number of rules.
import type { Prefix } from '../../base/ip.ts'
import { powerOfTwoAbove } from '../fib/row-table.ts'
import {
  KEY_ANY, KEY_GROUP, KEY_IPV4, KEY_IPV6, KEY_NETWORK, SERVICE_END, SERVICE_ICMP, SERVICE_TCP,
  SERVICE_UDP, SET_AT_PREFIX_KEYS, SET_BUCKETS, SET_IS_AUDIT, SET_MASK, SET_POLICY, SET_PREFIX_KEYS,
} from './layout.ts'
import { hashEntry, SERVICE_SCTP } from './match.ts'
import type { RulePeer, RulePort, RuleRow, RuleSetRow } from './rows.ts'

/** ENTRY_KEY and ENTRY_VALUE. */
type Key = readonly [number, number, number, number, number]
type Entry = { key: Key; exceptions: Key[]; rules: number[] }
/** `end` is not included. */
type ServiceRange = readonly [first: number, end: number]

export function compileRuleSet({ isAudit, policy, rules }: RuleSetRow, seed: number): number[] {
  const entries = entriesOf(rules)
  const mask = powerOfTwoAbove(2 * entries.length) - 1
  const words = Array.from({ length: SET_BUCKETS + mask + 1 }, () => 0)
  const append = (more: readonly number[]): number => {
    for (const word of more) words.push(word)
    return words.length - more.length
  }
  const prefixKeys = [...new Set(entries.map(({ key }) => key[0]).filter(key => key >= KEY_IPV4))]
  words[SET_IS_AUDIT] = +isAudit
  words[SET_POLICY] = policy
  words[SET_AT_PREFIX_KEYS] = append(prefixKeys)
  words[SET_PREFIX_KEYS] = prefixKeys.length
  words[SET_MASK] = mask
  const portMaps = new Map<string, number>()
  for (const entry of entries) {
    const name = entry.rules.join()
    if (!portMaps.has(name)) portMaps.set(name, append(portMapOf(entry.rules.map(n => rules[n]!))))
    let bucket = hashEntry(seed, ...entry.key) & mask
    while (words[SET_BUCKETS + bucket] !== 0) bucket = (bucket + 1) & mask
    words[SET_BUCKETS + bucket] = append([...entry.key, portMaps.get(name)!, entry.exceptions.length,
      ...entry.exceptions.flat()])
  }
  return words
}

/** The distinct peers, each with the indexes of the rules that name it. */
function entriesOf(rules: readonly RuleRow[]): Entry[] {
  const entries = new Map<string, Entry>()
  rules.forEach(({ peers }, n) => {
    for (const peer of peers) {
      const key = keyOf(peer)
      const exceptions = peer.kind !== 'cidr' ? []
        : peer.except.filter(prefix => prefix.overlaps(peer.cidr)).map(prefixKey)
      const name = [key, ...exceptions].join()
      if (!entries.has(name)) entries.set(name, { key, exceptions, rules: [] })
      entries.get(name)!.rules.push(n)
    }
  })
  return [...entries.values()]
}

function keyOf(peer: RulePeer): Key {
  if (peer.kind === 'cidr') return prefixKey(peer.cidr)
  if (peer.kind === 'group') return [KEY_GROUP, peer.group | 0, 0, 0, 0]
  return peer.kind === 'network' ? [KEY_NETWORK, peer.network, 0, 0, 0] : [KEY_ANY, 0, 0, 0, 0]
}

function prefixKey({ first: { family, value }, length }: Prefix): Key {
  const word = (shift: bigint): number => Number(BigInt.asIntN(32, value >> shift))
  return family === 4 ? [KEY_IPV4 | length, word(0n), 0, 0, 0]
    : [KEY_IPV6 | length, word(96n), word(64n), word(32n), word(0n)]
}

/** See ENTRY_AT_PORTS. Where rules overlap, the lowest policy number wins. */
function portMapOf(rules: readonly RuleRow[]): number[] {
  const ranges = rules.toSorted((a, b) => a.policy - b.policy).flatMap(({ policy, ports }) =>
    (ports.length === 0 ? [[SERVICE_SCTP, SERVICE_END] as const] : ports.map(rangeOf)).map(range => ({ policy, range })))
  const starts = [...new Set([SERVICE_SCTP, SERVICE_END, ...ranges.flatMap(({ range }) => range)])].sort((a, b) => a - b)
  const indexes = new Map(starts.map((start, n) => [start, n]))
  const policies = starts.map(() => 0)
  /** For an interval that has its policy, a later interval that may have none. */
  const next = starts.map((_, n) => n + 1)
  for (const { policy, range: [first, end] } of ranges) {
    const last = indexes.get(end)!
    for (let n = indexes.get(first)!; n < last;) {
      const following = next[n]!
      policies[n] ||= policy
      next[n] = Math.max(following, last)
      n = following
    }
  }
  const pairs = starts.flatMap((start, n) => policies[n] === policies[n - 1] ? [] : [start, policies[n]!])
  return [pairs.length / 2].concat(pairs)
}

function rangeOf(port: RulePort): ServiceRange {
  if (port.protocol === 'icmp') return [SERVICE_ICMP, SERVICE_ICMP + 1]
  const base = { tcp: SERVICE_TCP, udp: SERVICE_UDP, sctp: SERVICE_SCTP }[port.protocol]
  return [base + port.first, base + port.last + 1]
}
