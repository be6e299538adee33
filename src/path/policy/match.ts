// hot: finds the policy that allows a connection, in a rule set that compile.ts has written
import { HEAD_AT_PEER_INDEX, HEAD_AT_PEERS, HEAD_AT_RULE_SETS, HEAD_RULE_SETS } from '../fib/image.ts'
import type { Tables } from '../fib/tables.ts'
import { hash3 } from '../hash.ts'
import {
  ENTRY_AT_PORTS, ENTRY_EXCEPTIONS, ENTRY_KEY, ENTRY_VALUE, ENTRY_WORDS, EXCEPTION_WORDS, KEY_ANY, KEY_GROUP,
  KEY_LENGTH_MASK, KEY_NETWORK, PEER_ADDRESS, PEER_AT_GROUPS, PEER_GROUPS, PEER_NETWORK, PEER_WORDS, RULE_SET_AT,
  RULE_SET_WORDS, SERVICE_OTHER, SET_AT_PREFIX_KEYS, SET_BUCKETS, SET_MASK, SET_PREFIX_KEYS,
} from './layout.ts'

export const NO_POLICY = 0
export const NO_PEER = 0
/**
 * The lowest service, so that the resumed tables of a release without SCTP ports treat it like SERVICE_OTHER. In
 * layout.ts it would change the version of the snapshot, and an upgrade could not resume those tables.
 */
export const SERVICE_SCTP = -0x10000

/** What rules are matched against. */
export type Query = {
  network: number
  /** The result of findPeer(). */
  peer: number
  /** KEY_IPV4 or KEY_IPV6. */
  family: number
  /** The peer's address as four words. */
  readonly address: Int32Array
  service: number
}

export function hashEntry(seed: number, key: number, a: number, b: number, c: number, d: number): number {
  return hash3(hash3(seed, key, a, b), c, d, 0)
}

/** The offset of the rule set with this number, or 0. */
export function findRuleSet(tables: Tables, id: number): number {
  const { words } = tables
  return id < words[HEAD_RULE_SETS]! ? words[words[HEAD_AT_RULE_SETS]! + id * RULE_SET_WORDS + RULE_SET_AT]! : 0
}

/** The offset of the row of the peer with this IPv4 address, or NO_PEER. */
export function findPeer(tables: Tables, network: number, address: number): number {
  const { words } = tables
  const index = words[HEAD_AT_PEER_INDEX]!
  const mask = words[index]!
  for (let bucket = hash3(tables.seed, network, address, 3) & mask; ; bucket = (bucket + 1) & mask) {
    const row = words[index + 1 + bucket]! - 1
    if (row < 0) return NO_PEER
    const at = words[HEAD_AT_PEERS]! + row * PEER_WORDS
    if (words[at + PEER_ADDRESS] === address && words[at + PEER_NETWORK] === network) return at
  }
}

/** As in its PeerRow, or 0. @param peer the result of findPeer() */
export function peerNumber(tables: Tables, peer: number): number {
  const { words } = tables
  return peer === NO_PEER || words[peer + PEER_GROUPS] === 0 ? 0 : Math.min(0, words[words[peer + PEER_AT_GROUPS]!]!)
}

/** The lowest number of a policy that allows the query, or NO_POLICY. @param set the result of findRuleSet() */
export function matchRules(tables: Tables, set: number, query: Query): number {
  const { words } = tables
  const { address, peer } = query
  let policy = lower(matchKey(tables, set, query, KEY_ANY, 0, 0, 0, 0),
    matchKey(tables, set, query, KEY_NETWORK, query.network, 0, 0, 0))
  const groups = peer === NO_PEER ? 0 : words[peer + PEER_GROUPS]!
  for (let n = 0; n < groups; n++) {
    policy = lower(policy, matchKey(tables, set, query, KEY_GROUP, words[words[peer + PEER_AT_GROUPS]! + n]!, 0, 0, 0))
  }
  const keys = set + words[set + SET_AT_PREFIX_KEYS]!
  for (let n = 0; n < words[set + SET_PREFIX_KEYS]!; n++) {
    const key = words[keys + n]!
    if ((key & ~KEY_LENGTH_MASK) !== query.family) continue
    policy = lower(policy, matchKey(tables, set, query, key, masked(address, key, 0), masked(address, key, 1),
      masked(address, key, 2), masked(address, key, 3)))
  }
  return policy
}

/** The lowest number of a policy that allows anything from anyone, or NO_POLICY. It overwrites the query's service. */
export function matchEverything(tables: Tables, set: number, query: Query): number {
  query.service = SERVICE_OTHER
  return matchKey(tables, set, query, KEY_ANY, 0, 0, 0, 0)
}

function matchKey(tables: Tables, set: number, query: Query, key: number, a: number, b: number, c: number,
  d: number): number {
  const { words } = tables
  const mask = words[set + SET_MASK]!
  let policy = NO_POLICY
  for (let bucket = hashEntry(tables.seed, key, a, b, c, d) & mask; ; bucket = (bucket + 1) & mask) {
    const entry = set + words[set + SET_BUCKETS + bucket]!
    if (entry === set) return policy
    const value = entry + ENTRY_VALUE
    if (words[entry + ENTRY_KEY] === key && words[value] === a && words[value + 1] === b && words[value + 2] === c
      && words[value + 3] === d && !isExcepted(words, entry, query.address)) {
      policy = lower(policy, policyOfService(words, set + words[entry + ENTRY_AT_PORTS]!, query.service))
    }
  }
}

function isExcepted(words: Int32Array, entry: number, address: Int32Array): boolean {
  for (let n = 0; n < words[entry + ENTRY_EXCEPTIONS]!; n++) {
    const at = entry + ENTRY_WORDS + n * EXCEPTION_WORDS
    let word = 0
    while (word < 4 && words[at + ENTRY_VALUE + word] === masked(address, words[at + ENTRY_KEY]!, word)) word += 1
    if (word === 4) return true
  }
  return false
}

/** One word of the address, without the bits beyond the prefix length in `key`. */
function masked(address: Int32Array, key: number, word: number): number {
  const bits = (key & KEY_LENGTH_MASK) - 32 * word
  return bits <= 0 ? 0 : bits >= 32 ? address[word]! : address[word]! & -1 << 32 - bits
}

function policyOfService(words: Int32Array, map: number, service: number): number {
  let low = 0
  for (let high = words[map]! - 1; low < high;) {
    const middle = (low + high + 1) >> 1
    if (words[map + 1 + 2 * middle]! <= service) low = middle
    else high = middle - 1
  }
  return words[map + 2 + 2 * low]!
}

function lower(a: number, b: number): number {
  return a === NO_POLICY || (b !== NO_POLICY && b < a) ? b : a
}
