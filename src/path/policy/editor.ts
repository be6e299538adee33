// Edits the rule sets and peers of the forwarding tables. A port's guard is part of its own row.
import { assert } from '../../base/assert.ts'
import type { WordHeap } from '../fib/heap.ts'
import { HEAD_AT_PEER_INDEX, HEAD_AT_PEERS, HEAD_AT_RULE_SETS, HEAD_RULE_SETS, HEAD_SEED } from '../fib/image.ts'
import { powerOfTwoAbove, RowTable } from '../fib/row-table.ts'
import { compileRuleSet } from './compile.ts'
import {
  PEER_ADDRESS, PEER_AT_GROUPS, PEER_GROUPS, PEER_NETWORK, PEER_WORDS, RULE_SET_AT, RULE_SET_SIZE, RULE_SET_WORDS,
} from './layout.ts'
import type { PeerRow, RuleSetRow } from './rows.ts'

/** Each method takes null to remove a row. Writing a row again changes nothing. */
export class PolicyEditor {
  readonly #heap: WordHeap
  readonly #ruleSets: RowTable
  readonly #peers: RowTable

  constructor(heap: WordHeap) {
    const peers = new RowTable(heap, HEAD_AT_PEERS, PEER_WORDS)
    peers.index(HEAD_AT_PEER_INDEX, row => [peers.word(row, PEER_NETWORK), peers.word(row, PEER_ADDRESS), 3])
    this.#heap = heap
    this.#peers = peers
    this.#ruleSets = new RowTable(heap, HEAD_AT_RULE_SETS, RULE_SET_WORDS)
  }

  /** @param id a row number from 1 on, so reuse those that are free */
  setRuleSet(id: number, row: RuleSetRow | null): void {
    assert(id > 0, 'rule set 0 means no restriction')
    const sets = this.#ruleSets
    if (row === null && !sets.has(id)) return
    const words = row === null ? [] : compileRuleSet(row, this.#heap.get(HEAD_SEED))
    sets.put(id, [this.#rewrite(sets.word(id, RULE_SET_AT), sets.word(id, RULE_SET_SIZE), words), words.length])
    this.#heap.set(HEAD_RULE_SETS, sets.count)
  }

  /** If several keys claim an address, the lowest key gets it. */
  setPeer(key: string, row: PeerRow | null): void {
    const peers = this.#peers
    const before = peers.rowOf(key)
    const groups = row?.number === undefined ? row?.groups ?? [] : [row.number, ...row.groups]
    const at = before < 0 ? this.#rewrite(0, 0, groups)
      : this.#rewrite(peers.word(before, PEER_AT_GROUPS), peers.word(before, PEER_GROUPS), groups)
    if (row === null) peers.delete(key)
    else peers.set(key, [row.network, row.address, at, groups.length], key)
  }

  /** Replaces the `count` words at `at`, and returns the offset of the new ones. */
  #rewrite(at: number, count: number, words: readonly number[]): number {
    const [from, to] = [rangeSize(count), rangeSize(words.length)]
    if (from !== to) this.#heap.release(at, from)
    const target = to === 0 ? 0 : from === to ? at : this.#heap.allocate(to)
    words.forEach((word, n) => this.#heap.set(target + n, word))
    return target
  }
}

function rangeSize(words: number): number {
  return words === 0 ? 0 : powerOfTwoAbove(words)
}
