// Anti-entropy: finds what two nodes' tables differ in, and sends only that. Once a second a node
// tells one peer the hash of each table. Where they differ, the peer answers with the hashes of 64
// parts, the node with those of the parts of a part, down to lists of the few rows that a part
// holds. Who gets a list sends what the other lacks and asks for what it lacks itself. No message
// needs the one before it: whatever is lost or doubled, the next exchange finds what is left.
import { TokenBucket } from '../../base/token-bucket.ts'
import { Bodies, type Body, encodeRow } from './bodies.ts'
import type { Bulk } from './bulk.ts'
import type { TablesCounters } from './counters.ts'
import { compareVersions, listedEntry } from './epochs.ts'
import type { Held } from './held.ts'
import {
  encodeList, encodeRoots, encodeSums, encodeWant, type Item, type Listed, type Root,
} from './item-codec.ts'
import { BRANCHES, DEPTH_MAX, type Entry, lastOf, partOf, type Sums } from './merkle-tree.ts'
import type { Post } from './post.ts'
import type { Replica, Table } from './replica.ts'
import type { AgedRow } from './row-codec.ts'
import { LARGE_VALUE_OCTETS_MAX, NO_OCTETS, type Row } from './rows.ts'
import type { StaleRows } from './stale-rows.ts'

/** What one peer gets in answers, at most: octets a second, saved up for one second. */
const ANSWER_OCTETS_PER_SECOND = 524_288

/** A stretch with no more rows than this is listed, a larger one divided further. */
const LIST_ROWS = 16
/** Rows that are sent in answer to one message; more of them become a bulk, or wait. */
const PUSH_ROWS_MAX = 128
/** The same in bytes. */
const PUSH_OCTETS_MAX = LARGE_VALUE_OCTETS_MAX
/** Keys that are asked for in one answer. */
const WANT_KEYS_MAX = 512
/** Rows of one list, also where so many lie so near each other that nothing divides them. */
const CROWD_ROWS_MAX = 128
/** Keys are asked for in items of about this size. */
const WANT_OCTETS = 1000
/** Answers with more than this go over a stream. */
const DATAGRAMS_OCTETS_MAX = 8 * 1024

type AntiEntropyParts = Readonly<{
  replica: Replica
  held: Held
  stale: StaleRows
  counters: TablesCounters
  /** of a tombstone */
  ageMs: (row: Row) => number
  post: Post
  bulk: Bulk
}>

export class AntiEntropy {
  readonly #parts: AntiEntropyParts
  readonly #allowances = new Map<string, TokenBucket>()

  constructor(parts: AntiEntropyParts) {
    this.#parts = parts
  }

  /** Tell `to` the hashes of all tables. */
  begin(nowMs: number, to: string, wantsBulk: boolean, watermarks: Root): void {
    const { counters, post, replica } = this.#parts
    counters.exchanges += 1
    const roots: Root[] = []
    for (const { name, tree } of replica.tables()) {
      roots.push({ table: name, high: tree.high, low: tree.low, count: tree.size })
    }
    post.send(nowMs, to, { octets: encodeRoots([...roots, watermarks]), isReliable: false }, wantsBulk)
  }

  /** Asks `to` for its digest. */
  hail(nowMs: number, to: string): void {
    this.#parts.post.send(nowMs, to, { octets: NO_OCTETS, isReliable: false })
  }

  /** Whether the peer has the same rows in all tables that both know. */
  isEqual(roots: readonly Root[]): boolean {
    return roots.every(root => {
      const tree = this.#parts.replica.table(root.table)?.tree
      return tree === undefined || (tree.high === root.high && tree.low === root.low)
    })
  }

  forget(peer: string): void {
    this.#allowances.delete(peer)
    this.#parts.bulk.stop(peer)
  }

  /**
   * Answer the items of one message that are not news.
   * @param wantsBulk   the peer may be sent any number of rows
   * @param mayBulk     and so may we
   */
  answer(nowMs: number, from: string, items: readonly Item[], wantsBulk: boolean,
    mayBulk: () => boolean): void {
    const { bulk, counters, post } = this.#parts
    const answer = new Answer(this.#parts)
    for (const item of items) answer.to(item)
    if (answer.isEmpty) return
    if (bulk.isBusy(from)) {
      counters.throttled += 1
      return
    }
    const isOurTurn = mayBulk()
    const bodies = answer.bodies(rows => wantsBulk && this.#startBulk(nowMs, from, rows))
    for (const body of bodies) {
      if (!this.#allows(nowMs, from, body.octets.length)) {
        counters.throttled += 1
        return
      }
      post.send(nowMs, from, body, isOurTurn)
    }
  }

  #startBulk(nowMs: number, to: string, rows: readonly Entry[]): boolean {
    const keys = rows.map(({ row }) => ({ table: row.table, key: row.key }))
    const isStarted = this.#parts.bulk.start(nowMs, to, keys)
    if (!isStarted) this.#parts.counters.bulkRefused += 1
    return isStarted
  }

  #allows(nowMs: number, to: string, octets: number): boolean {
    let allowance = this.#allowances.get(to)
    if (allowance === undefined) {
      allowance = new TokenBucket(ANSWER_OCTETS_PER_SECOND, ANSWER_OCTETS_PER_SECOND)
      this.#allowances.set(to, allowance)
    }
    return allowance.take(nowMs, octets)
  }
}

/**
 * The answer to one message: what to tell about which stretches, which rows to send and which to
 * ask for.
 */
class Answer {
  readonly #parts: AntiEntropyParts
  readonly #items: Uint8Array[] = []
  readonly #push = new Set<Entry>()
  readonly #wants: { table: string; keys: string[]; octets: number }[] = []
  #wanted = 0

  constructor(parts: AntiEntropyParts) {
    this.#parts = parts
  }

  get isEmpty(): boolean {
    return this.#items.length === 0 && this.#wanted === 0 && this.#push.size === 0
  }

  to(item: Item): void {
    if (item.kind === 'roots') {
      for (const root of item.roots) this.#toRoot(root)
      return
    }
    if (item.kind === 'rows') return this.#toRows(item.rows)
    const table = this.#parts.replica.table(item.table)
    if (table === undefined) return
    if (item.kind === 'sums') this.#toSums(table, item.depth, item.first, item.sums)
    else if (item.kind === 'list') this.#toList(table, item.first, item.last, item.listed)
    else this.#toWant(table, item.keys)
  }

  /** @param startBulk takes rows that are too many; false when it does not */
  bodies(startBulk: (rows: readonly Entry[]) => boolean): Body[] {
    for (const { table, keys } of this.#wants) this.#items.push(encodeWant(table, keys))
    let octets = 0
    for (const item of this.#items) octets += item.length
    const bodies = new Bodies(false, octets > DATAGRAMS_OCTETS_MAX)
    for (const item of this.#items) bodies.addItem(item)
    const rows = [...this.#push]
    let pushed = 0
    const some = rows.slice(0, PUSH_ROWS_MAX)
      .filter(({ row }) => (pushed += row.value?.length ?? 0) <= PUSH_OCTETS_MAX)
    if (some.length < rows.length) {
      if (startBulk(rows)) return bodies.done()
      this.#parts.counters.throttled += 1
    }
    for (const { row } of some) bodies.add(row.table, encodeRow(row, this.#parts.ageMs(row)))
    return bodies.done()
  }

  #toRoot(root: Root): void {
    const table = this.#parts.replica.table(root.table)
    if (table === undefined) return
    const { tree } = table
    if (tree.high === root.high && tree.low === root.low && tree.size === root.count) return
    if (tree.size <= LIST_ROWS) this.#list(table, 0, lastOf(0, 0))
    else this.#items.push(encodeSums(table.name, 0, 0, tree.sums(0, 0)))
  }

  /** Parts that differ: neighbours with few rows go into one list, large ones are divided. */
  #toSums(table: Table, depth: number, first: number, theirs: Sums): void {
    const ours = table.tree.sums(depth, first)
    let from = -1
    let rows = 0
    const close = (index: number): void => {
      if (from >= 0) this.#list(table, partOf(depth, first, from), partOf(depth, first, index) - 1)
      from = -1
      rows = 0
    }
    for (let i = 0; i < BRANCHES; i += 1) {
      const count = ours.counts[i]!
      const isEqual = ours.high[i] === theirs.high[i] && ours.low[i] === theirs.low[i]
        && (count > 0) === (theirs.counts[i]! > 0)
      const isLarge = count > LIST_ROWS && depth + 1 < DEPTH_MAX
      if (isEqual || isLarge || rows + count > LIST_ROWS) close(i)
      if (isEqual) continue
      const start = partOf(depth, first, i)
      if (isLarge) {
        const sums = table.tree.sums(depth + 1, start)
        this.#items.push(encodeSums(table.name, depth + 1, start, sums))
      } else {
        from = from < 0 ? i : from
        rows += count
      }
    }
    close(BRANCHES)
  }

  #list(table: Table, first: number, last: number): void {
    const listed: Listed[] = []
    for (const entry of table.tree.entries(first, last)) {
      const { isFaded, row } = entry
      if (isFaded) continue
      const held = this.#parts.held.get(row.table, row.key)
      const own = listedEntry(entry)
      listed.push(held !== undefined && compareListed(held, own) > 0 ? held : own)
    }
    for (const held of this.#parts.held.inside(table.name, first, last)) {
      if (table.tree.get(held.key) === undefined) listed.push(held)
    }
    if (listed.length > CROWD_ROWS_MAX) this.#parts.counters.crowded += 1
    listed.length = Math.min(listed.length, CROWD_ROWS_MAX)
    this.#items.push(encodeList(table.name, first, last, listed))
  }

  #toList(table: Table, first: number, last: number, listed: readonly Listed[]): void {
    const theirs = new Map(listed.map(entry => [entry.key, entry]))
    for (const entry of table.tree.entries(first, last)) {
      const their = theirs.get(entry.row.key)
      theirs.delete(entry.row.key)
      if (their === undefined) {
        if (!entry.isFaded) this.#push.add(entry)
        continue
      }
      const own = listedEntry(entry)
      const order = compareListed(own, their)
      // With the same time and another hash only the whole rows can tell which of the two wins.
      const isOther = order === 0 && own.hash !== their.hash
      if (order > 0 || isOther) this.#push.add(entry)
      // What is too old to be told here is younger there: its age comes with the row.
      const isYounger = order === 0 && entry.isFaded
      if (order < 0 || isOther || isYounger || this.#parts.stale.has(entry)) this.#want(table, their)
    }
    for (const their of theirs.values()) this.#want(table, their)
  }

  #want(table: Table, { key, ms, counter }: Listed): void {
    const held = this.#parts.held.get(table.name, key)
    if (held !== undefined && (held.ms - ms || held.counter - counter) >= 0) return
    if (this.#wanted >= WANT_KEYS_MAX) {
      this.#parts.counters.throttled += 1
      return
    }
    this.#wanted += 1
    let want = this.#wants.at(-1)
    if (want === undefined || want.table !== table.name || want.octets > WANT_OCTETS - key.length) {
      want = { table: table.name, keys: [], octets: 0 }
      this.#wants.push(want)
    }
    want.keys.push(key)
    want.octets += key.length + 1
  }

  /** Who sends a row that is older than ours has missed something. */
  #toRows(rows: readonly AgedRow[]): void {
    for (const { row } of rows) {
      const entry = this.#parts.replica.get(row.table, row.key)
      if (entry !== undefined && compareVersions(entry.row, row) > 0) this.#push.add(entry)
    }
  }

  #toWant(table: Table, keys: readonly string[]): void {
    for (const key of keys) {
      const entry = table.tree.get(key)
      if (entry !== undefined) this.#push.add(entry)
    }
  }
}

/** Below 0 when `a` is older than `b`, 0 when their time is the same. */
function compareListed(a: Listed, b: Listed): number {
  return a.ms - b.ms || a.counter - b.counter
}
