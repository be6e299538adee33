// The storage of flows: its layout, the reuse and checksum of rows, and their lists and copies.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { openSharedFile, SHARED_CHUNK_BYTES } from '../../kernel/io/shared-file.ts'
import { COUNT_FLOWS_MADE, makeCounters } from '../counters.ts'
import { copyFlows } from './copy.ts'
import { isUsedDirectly, noteDirect } from './direct.ts'
import { add, byReply, byRequest, FLOW, listed, makeAddresses, twoWorkers } from './flows.test-kit.ts'
import * as layout from './memory.ts'
import { flowsInUse, flowsOfBackend, makeFlowRows } from './rows.ts'
import { checkOf, enterCopy, flowWord, makeFlows, NO_FLOW, removeFlow, ROW_MASK } from './table.ts'

const FLOW6 = { ...FLOW, kind: FLOW.kind | layout.KIND_IPV6, addresses: makeAddresses() }

test('the layout of the flow file changes only with its version', t => {
  t.like({ ...layout }, { FLOW_FILE_VERSION: 2, SHARD_HOLD_SECONDS: 20, SHARD_IS_PARTIAL: 21, SHARD_CAPACITY: 22,
    SHARD_CLOCK_BASE: 23, SHARD_DIRECT_SECONDS: 24 })
  t.deepEqual([1023, 1024, 2047, 2048].map(capacity => layout.keptBytes(capacity) / 65_536), [5, 6, 6, 8])
  const memory = layout.makeFlowMemory(1024, new SharedArrayBuffer(7 * 65_536), 65_536)
  const { head, direct, cursors, cursorMarks, rows, addresses } = layout.openFlowMemory(memory, 1024)
  t.deepEqual(
    [head, direct, cursors, cursorMarks, rows, addresses].map(part => [part.byteOffset - 65_536, part.length]),
    [[0, 64], [256, 12_288], [0x10000, 16_384], [0x20000, 16_384], [0x30000, 1025 * 16], [0x50000, 1025 * 8]],
  )
})

test('counts and hash chains fill their memory without overlap, with two chains for each row', t => {
  const { active, inactive, forward, reply, reserved, mask, memory } = twoWorkers(2048).owner.own
  let end = 0
  for (const part of [active, inactive, forward, reply, reserved]) {
    t.is(part.byteOffset, end)
    end += part.byteLength
  }
  t.deepEqual([end, forward.length, mask], [memory.derived.byteLength, 4096, 4095])
})

test('space for IPv6 addresses is reserved only near the rows that have them', t => {
  const { owner } = twoWorkers(4096)
  for (let ports = 1; ports < layout.CHUNK_ADDRESS_ROWS; ports++) add(owner, { ports })
  add(owner, FLOW6)
  t.deepEqual([...owner.own.reserved], [0, 1, 0])
  t.is(owner.own.head[layout.SHARD_IS_PARTIAL], 0)
})

test('rows are reused in the order in which they were freed, after all unused ones', t => {
  const { owner } = twoWorkers(4)
  const rowOf = (ports: number) => add(owner, { ports }) & ROW_MASK
  t.deepEqual([1, 2, 3].map(rowOf), [1, 2, 3])
  for (const row of [2, 3, 1]) removeFlow(owner, row)
  t.deepEqual([4, 5, 6, 7].map(rowOf), [4, 2, 3, 1])
  t.is(listed(owner).length, 4)
  t.is(owner.counters[COUNT_FLOWS_MADE], 7)
})

test('the checksum of a row covers its key, mark and IPv6 addresses, and is cleared on removal', t => {
  const { owner } = twoWorkers()
  const flow = add(owner, FLOW6)
  const isValid = () => checkOf(owner.own, layout.FLOW_WORDS) === flowWord(owner, flow, layout.FLOW_CHECK)
  for (const words of [owner.own.rows.subarray(layout.FLOW_WORDS),
    owner.own.addresses.subarray(layout.ADDRESSES_WORDS)]) {
    for (let n = 0; n < 8; n++) {
      words[n]! ^= 1
      t.false(isValid(), `word ${n}`)
      words[n]! ^= 1
    }
  }
  t.true(isValid())
  removeFlow(owner, flow & ROW_MASK)
  t.is(flowWord(owner, flow, layout.FLOW_CHECK), 0)
})

test('the list and the totals cover all workers and both families', t => {
  const { other, owner } = twoWorkers()
  removeFlow(other, add(other))
  add(other, { nowSeconds: 5 })
  add(owner, { ...FLOW6, nowSeconds: 3, mark: 257 })
  add(owner, { ...FLOW6, kind: 17 << 24 | 9 | layout.KIND_TRANSLATED, state: layout.PHASE_DATAGRAMS })
  owner.own.head[layout.SHARD_NOW_SECONDS] = 10
  const row = {
    protocol: 6,
    vni: 4097,
    client: FLOW.client,
    clientPort: 5000,
    virtual: FLOW.virtual,
    virtualPort: 8080,
    backend: FLOW.backend,
    backendPort: 80,
    sourcePort: 6000,
    mark: 256,
    phase: layout.PHASE_ESTABLISHED,
    idleSeconds: 0,
  }
  const ipv6 = { client: 0x808182838485868788898a8b8c8d8e8fn, virtual: 0x909192939495969798999a9b9c9d9e9fn }
  const rows = [
    row,
    { ...row, mark: 257, idleSeconds: 7, ipv6: { ...ipv6, isTranslated: false } },
    { ...row, protocol: 17, vni: 9, phase: layout.PHASE_DATAGRAMS, idleSeconds: 10,
      ipv6: { ...ipv6, isTranslated: true } },
  ]
  t.deepEqual(listed(owner), rows)
  t.deepEqual(makeFlowRows(owner.shards, () => true, 2), rows.slice(0, 2))
  t.deepEqual(makeFlowRows(owner.shards, mark => mark === 257, 9), [rows[1]])
  t.deepEqual(flowsInUse(owner.shards), { used: 3, capacity: 16 })
  t.deepEqual(flowsOfBackend(owner.shards, FLOW.backendId), { active: 2, inactive: 1 })
})

test('restored rows are found by both keys, counted, and given the new time', t => {
  const saved = twoWorkers(64).owner
  const { owner } = twoWorkers(64)
  const keys = Array.from({ length: 64 }, (_, n) => ({ ...n < 32 ? FLOW : FLOW6, ports: n, replyPorts: n }))
  const flows = keys.map(key => add(saved, key))
  for (const [n, flow] of flows.entries()) {
    enterCopy(owner, saved.own, (flow & ROW_MASK) << layout.FLOW_SHIFT, 42)
    t.deepEqual([flowWord(owner, flow, layout.FLOW_SEEN_SECONDS), owner.own.reserved[0]], [42, n < 32 ? 0 : 1])
    t.is(flowWord(owner, flow + 1, layout.FLOW_KIND) ?? 0, 0, 'the next row is still free')
  }
  for (const find of [byRequest, byReply]) t.deepEqual(keys.map(key => find(owner, key)), flows)
  t.deepEqual([flowsInUse(owner.shards).used, flowsOfBackend(owner.shards, FLOW.backendId).active], [64, 64])
})

test('a copy for a simulation has the flows of the selected addresses, and the state of the schedulers', t => {
  const { owner } = twoWorkers(128)
  add(owner)
  add(owner, { state: layout.PHASE_OPENING })
  removeFlow(owner, add(owner, { client: 7 }) & ROW_MASK)
  for (let ports = 0; ports < 20; ports++) {
    for (const end of ['client', 'virtual', 'backend', 'source'])
      add(owner, { ...FLOW6, ports, [end]: 7, nowSeconds: 9 })
  }
  noteDirect(owner, 1, 2, 3, 4, 400)
  const { cursorMarks, cursors, head } = owner.own
  cursors[1] = 2
  cursorMarks[1] = 256
  head[layout.SHARD_NOW_SECONDS] = 410
  head[layout.SHARD_HOLD_SECONDS] = 420
  const copy = makeFlows(5, makeCounters(), copyFlows(owner.shards, 5, 1, new Set([7])))
  t.deepEqual(listed(copy), listed(owner).slice(2))
  t.not(byRequest(copy, { ...FLOW6, ports: 0 }), NO_FLOW)
  t.true(isUsedDirectly(copy, 1, 2, 3, 4))
  t.deepEqual(flowsOfBackend(copy.shards, FLOW.backendId), { active: 81, inactive: 1 })
  t.deepEqual([copy.own.cursors[1], copy.own.cursorMarks[1]], [2, 256])
  t.deepEqual([copy.own.head[layout.SHARD_HOLD_SECONDS], copy.own.head[layout.SHARD_DIRECT_SECONDS]], [420, 400])
})

for (const [name, flow, count] of [['rows', FLOW, 1024], ['addresses', FLOW6, 2]] as const) {
  test(`${name} that get no space in the file stay in memory, and the file is marked as partial`, t => {
    const directory = mkdtempSync(`${tmpdir()}/tapmesh-flows-`)
    const capacity = 1024
    const file = openSharedFile(`${directory}/flows`, { version: 1, bytes: layout.keptBytes(capacity) })
    t.teardown(() => {
      file.close()
      rmSync(directory, { recursive: true })
    })
    // With an invalid descriptor every reservation fails, as on a full file system.
    const memories = [layout.makeFlowMemory(capacity, { ...file.memory, fd: -1 })]
    const flows = makeFlows(77, makeCounters(), { memories, mine: 0, capacity })
    const keys = Array.from({ length: count }, (_, ports) => ({ ...flow, ports }))
    t.deepEqual(keys.map(key => add(flows, key)), keys.map(key => byRequest(flows, key)))
    t.is(flows.own.head[layout.SHARD_IS_PARTIAL], 1)
    const rows = readFileSync(`${directory}/flows`).subarray(SHARED_CHUNK_BYTES + layout.ROWS_OFFSET)
    t.is(rows.readInt32LE(layout.FLOW_WORDS * 4), flow.kind)
    t.false(rows.subarray(SHARED_CHUNK_BYTES).some(byte => byte !== 0), 'only the first chunk of rows is written')
  })
}
