// The flow table across processes: what is kept, after kill -9 at any write, and with a damaged file.
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync, statSync, truncateSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { makeRandom } from '../../base/prng.ts'
import { SHARED_CHUNK_BYTES } from '../../kernel/io/shared-file.ts'
import { makeCounters } from '../../path/counters.ts'
import { foldIpv6, storeAddresses } from '../../path/conntrack/addresses.ts'
import { ageFlows } from '../../path/conntrack/ageing.ts'
import { isUsedDirectly, noteDirect } from '../../path/conntrack/direct.ts'
import {
  addressesOffset, CHUNK_ROWS, DATAGRAMS_SECONDS, ESTABLISHED_SECONDS, FLOW_MARK, FLOW_SHIFT, FLOWS_DEFAULT, KIND_IPV6,
  KIND_TRANSLATED, PHASE_DATAGRAMS, ROWS_OFFSET,
} from '../../path/conntrack/memory.ts'
import { flowsInUse, flowsOfBackend, makeFlowRows } from '../../path/conntrack/rows.ts'
import { openFlowStore, type FlowStoreSpec } from './flow-store.ts'
import {
  enterFlow, findForward, findForward6, findReply, findReply6, type Flows, flowWord, makeFlows, NO_FLOW, removeFlow,
  ROW_MASK, takeRow,
} from '../../path/conntrack/table.ts'
import { STATE_IN_MIDDLE, touchFlow } from '../../path/conntrack/tracking.ts'

const [TCP, UDP] = [6 << 24 | 4097, 17 << 24 | 4097]
const range = (count: number): number[] => [...Array(count).keys()]

function directoryFor(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-flows-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

let seed = 0
/** As a new process does, each with another seed. */
function open(directory: string, over: Partial<FlowStoreSpec> = {}) {
  const warnings: string[] = []
  const clock = new FakeClock()
  const store = openFlowStore({ directory, workers: 1, senders: 4, flowsMax: 64, seed: ++seed, nowMs: 0,
    monotonicOffsetMs: 0, clock, onWarning: (_, message) => warnings.push(message), ...over })
  const tables = store.memories.map((_, mine) => makeFlows(seed, makeCounters(), { ...store, mine }))
  return { ...store, tables, flows: tables[0]!, warnings, clock }
}

/** Odd flows are UDP. */
const kindOf = (n: number): number => n % 2 === 0 ? TCP : UDP
function put(t: Flows, n: number, nowSeconds = 0): void {
  const row = takeRow(t)
  const words = [kindOf(n), n, 1000, n << 16 | 80, 2000, 3000, 80 << 16 | n, 256 + n]
  words.forEach((word, which) => { t.own.rows[(row << FLOW_SHIFT) + which] = word })
  enterFlow(t, row, kindOf(n) === TCP ? STATE_IN_MIDDLE : PHASE_DATAGRAMS, 3, nowSeconds)
}

const find = (t: Flows, n: number): number => findForward(t, kindOf(n), n, 1000, n << 16 | 80)
/** Those below `count` that both keys lead to. */
const known = (t: Flows, count: number): number[] => range(count).filter(n => find(t, n) !== NO_FLOW
  && find(t, n) === findReply(t, kindOf(n), 2000, 3000, 80 << 16 | n) && flowWord(t, find(t, n), FLOW_MARK) === 256 + n)

/** It does not return if a chain or a list has a cycle. */
function usedAfterExpiry({ shards, tables }: ReturnType<typeof open>): number {
  for (const table of tables) ageFlows(table, 2 * ESTABLISHED_SECONDS, 1e6)
  return flowsInUse(shards).used
}

test('flows, counts and cursors are kept, and the time without a daemon counts as idle', t => {
  const directory = directoryFor(t)
  const first = open(directory, { monotonicOffsetMs: 1_000_000 })
  for (const n of range(6)) put(first.flows, n, 100 - 10 * n)
  first.flows.own.cursors[5] = 2
  first.flows.own.cursorMarks[5] = 256
  first.close()
  const next = open(directory, { monotonicOffsetMs: 1_350_000, nowMs: 5000 })
  t.deepEqual(known(next.flows, 6), [0, 1, 2, 3, 4], 'the oldest UDP flow has expired')
  t.deepEqual(makeFlowRows(next.shards, () => true, 9).map(row => row.idleSeconds), [295, 285, 275, 265, 255])
  t.deepEqual(flowsOfBackend(next.shards, 3), { active: 3, inactive: 2 })
  t.deepEqual([next.flows.own.cursors[5], next.flows.own.cursorMarks[5], next.warnings], [2, 256, []])
  ageFlows(next.flows, 5 + DATAGRAMS_SECONDS - 285, 9)
  t.deepEqual(known(next.flows, 6), [0, 1, 2, 4])
  t.deepEqual(readdirSync(directory), ['flows'])
})

test('flows are kept when the workers or the capacity change, the newest if not all fit', t => {
  const directory = directoryFor(t)
  const first = open(directory)
  for (const n of range(40)) put(first.flows, n, n)
  for (const workers of [4, 2, 1]) {
    const next = open(directory, { workers, flowsMax: 200, nowMs: 40_000 })
    t.deepEqual(known(next.flows, 40), range(40))
    t.true(next.shards.every(shard => flowsInUse([shard]).used > 0))
  }
  t.deepEqual(known(open(directory, { flowsMax: 21, nowMs: 40_000 }).flows, 40),
    range(40).filter(n => n % 2 === 0 || n === 39))
})

test('the ports of direct conversations are kept, also when the number of workers changes', t => {
  const directory = directoryFor(t)
  noteDirect(open(directory, { workers: 2 }).flows, 1, 2, 3, 4, 0)
  for (const workers of [3, 1]) {
    const { flows } = open(directory, { workers })
    t.deepEqual([4, 5].map(ports => isUsedDirectly(flows, 1, 2, 3, ports)), [true, false])
  }
})

test('the file takes space only for rows that were used, and rows that do not fit stay in memory', t => {
  const directory = directoryFor(t)
  const first = open(directory, { flowsMax: FLOWS_DEFAULT })
  t.true(statSync(`${directory}/flows`).blocks * 512 < 4 << 20)
  for (const n of range(2 * CHUNK_ROWS - 1)) put(first.flows, n)
  first.clock.advance(60_000)
  t.deepEqual(first.warnings, [])
  first.memories[0]!.kept.fd = -1 // reservations fail from now on
  put(first.flows, 5000)
  first.clock.advance(60_000)
  t.deepEqual([known(first.flows, 5001).length, first.warnings.length], [2 * CHUNK_ROWS, 1])
  t.deepEqual(known(open(directory, { flowsMax: FLOWS_DEFAULT }).flows, 5001), range(2 * CHUNK_ROWS - 1))
})

test('without a usable directory, flows are tracked in memory, with a warning', t => {
  const { flows, warnings } = open(`${directoryFor(t)}/missing`)
  put(flows, 1)
  t.deepEqual(known(flows, 2), [1])
  t.regex(warnings.join(), /^cannot save the flow table[^,]*$/)
})

test('a process that is killed at any write loses at most the flow that it was changing', t => {
  const directory = directoryFor(t)
  let isKilled = true
  for (let writes = 0; isKilled; writes++) {
    rmSync(`${directory}/flows`, { force: true })
    const first = open(directory, { flowsMax: 6 })
    for (const n of range(6)) put(first.flows, n)
    let left = writes
    const mortal = (words: Int32Array): Int32Array => new Proxy(words, {
      set: (target, at, word) => left-- > 0 && Reflect.set(target, at, word), // false throws
    })
    const own = { ...first.flows.own, head: mortal(first.flows.own.head), rows: mortal(first.flows.own.rows) }
    const dying = { ...first.flows, own, shards: [own] }
    const { store } = Atomics
    Atomics.store = (words, at, word) => words[at] = word
    try {
      touchFlow(dying, find(dying, 3), 1)
      removeFlow(dying, find(dying, 2) & ROW_MASK)
      put(dying, 7) // into the same row
      isKilled = false
    } catch (error) {
      t.regex((error as Error).message, /trap returned falsish/)
    } finally {
      Atomics.store = store
    }
    first.close()
    const next = open(directory, { nowMs: 1000 })
    const found = known(next.flows, 8)
    t.deepEqual(found.filter(n => n !== 2 && n !== 7), [0, 1, 3, 4, 5])
    t.deepEqual([flowsInUse(next.shards).used, next.warnings, usedAfterExpiry(next)], [found.length, [], 0])
    if (!isKilled) t.true(found.includes(7) && writes > 30)
    next.close()
  }
})

function overwrite(path: string, offset: number, bytes: Uint8Array): void {
  const fd = openSync(path, 'r+')
  writeSync(fd, bytes, 0, bytes.length, offset)
  closeSync(fd)
}

test('a file of another version or size is discarded, and a damaged row alone, with one warning', t => {
  const directory = directoryFor(t)
  const path = `${directory}/flows`
  for (const [damage, warning, left] of [
    [() => overwrite(path, 0, Buffer.from('tapmesh 9')), 'saved flow table discarded', []],
    [() => truncateSync(path, 100_000), 'saved flow table discarded', []],
    [() => overwrite(path, SHARED_CHUNK_BYTES + ROWS_OFFSET + 68, Buffer.of(9)), 'damaged flows discarded', [1]],
  ] as const) {
    const first = open(directory)
    for (const n of range(2)) put(first.flows, n)
    first.close()
    damage()
    const next = open(directory)
    t.deepEqual([next.warnings, known(next.flows, 10)], [[warning], left])
  }
})

test('a file of version 1, which has no IPv6 addresses, is read', t => {
  const directory = directoryFor(t)
  const first = open(directory)
  for (const n of range(4)) put(first.flows, n)
  first.close()
  overwrite(`${directory}/flows`, 0, Buffer.from('tapmesh 1'))
  truncateSync(`${directory}/flows`, SHARED_CHUNK_BYTES + addressesOffset(first.capacity))
  const next = open(directory)
  t.deepEqual([next.warnings, known(next.flows, 4)], [[], range(4)])
})

test('flows of IPv6 clients are kept and found by their full address, unless it is damaged', t => {
  const directory = directoryFor(t)
  const first = open(directory)
  /** The client 2001:db8::n, then the address that it called. */
  const ends = (n: number): DataView =>
    new DataView(Uint8Array.of(0x20, 1, 0x0d, 0xb8, ...new Uint8Array(11), n, 0xfd, ...new Uint8Array(14), 1).buffer)
  // All clients have the same 32-bit key and ports. The last flow is translated.
  const key = foldIpv6(ends(0), 0)
  for (const n of range(4)) {
    const row = takeRow(first.flows)
    storeAddresses(first.flows.own, row, ends(n), 0, 16)
    first.flows.own.rows.set([UDP | (n < 3 ? KIND_IPV6 : KIND_TRANSLATED), key, 1000, 53, 2000, n < 3 ? key : 3000,
      53 << 16, 256 + n], row << FLOW_SHIFT)
    enterFlow(first.flows, row, PHASE_DATAGRAMS, 3, 0)
  }
  first.close()
  overwrite(`${directory}/flows`, SHARED_CHUNK_BYTES + addressesOffset(first.capacity) + 32, Buffer.of(9))
  const next = open(directory, { workers: 2 })
  const markOf = (flow: number): number => flow === NO_FLOW ? 0 : flowWord(next.flows, flow, FLOW_MARK)
  t.deepEqual(next.warnings, ['damaged flows discarded'])
  t.deepEqual(range(5).map(n => markOf(findForward6(next.flows, UDP | KIND_IPV6, ends(n), 0, 16, 53))),
    [0, 257, 258, 259, 0])
  t.deepEqual(range(4).map(n => markOf(findReply6(next.flows, UDP | KIND_IPV6, 2000, key, ends(n), 0, 53 << 16))),
    [0, 257, 258, 0])
  t.is(markOf(findReply(next.flows, UDP, 2000, 3000, 53 << 16)), 259)
  t.deepEqual(makeFlowRows(next.shards, mark => mark === 259, 1)[0]!.ipv6,
    { client: 0x20010db8n << 96n | 3n, virtual: 0xfdn << 120n | 1n, isTranslated: true })
  t.is(usedAfterExpiry(next), 0)
})

test('fuzz: a damaged file yields only flows that were in it, in a table that works', t => {
  const directory = directoryFor(t)
  const random = makeRandom(30)
  const regions = [[0, 16], [SHARED_CHUNK_BYTES, 100], [SHARED_CHUNK_BYTES + ROWS_OFFSET, 21 * 64]] as const
  let kept = 0
  for (let run = 0; run < 150; run++) {
    rmSync(`${directory}/flows`, { force: true })
    const first = open(directory, { workers: 2 })
    for (const n of range(40)) put(first.tables[n >> 1 & 1]!, n)
    first.close()
    for (let count = 1 + random() % 6; count > 0; count--) {
      const [offset, bytes] = regions[Math.min(2, random() % 12)]!
      overwrite(`${directory}/flows`, offset + random() % bytes, Uint8Array.from(range(1 + random() % 9), random))
    }
    const next = open(directory, { workers: 1 + random() % 2 })
    const found = known(next.flows, 40).length
    t.deepEqual([flowsInUse(next.shards).used, usedAfterExpiry(next)], [found, 0], `run ${run}`)
    kept += found
    next.close()
  }
  t.true(kept > 150 * 10 && kept < 150 * 39)
})
