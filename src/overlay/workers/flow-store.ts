// The flows of all workers, in a file that outlives the process. Each process copies its predecessor's flows into a new
// file and then renames it, so kill -9 leaves one of the two, and the number of workers and the capacity may change.
// Flows of another cluster need no check here: their marks match no backend, so the workers remove them.
import { renameSync, rmSync } from 'node:fs'
import type { Clock } from '../../base/clock.ts'
import { preferHugePages } from '../../kernel/io/huge-pages.ts'
import { openSharedFile, reserveShared, SHARED_CHUNK_BYTES } from '../../kernel/io/shared-file.ts'
import { makeCounters } from '../../path/counters.ts'
import { hash3 } from '../../path/hash.ts'
import { workerOf } from '../../path/steering.ts'
import {
  ADDRESS_CLIENT, ADDRESS_VIRTUAL, CURSORS, ESTABLISHED_SECONDS, FLOW_CLIENT, FLOW_FILE_VERSION, FLOW_KIND, FLOW_PORTS,
  FLOW_SEEN_SECONDS, FLOW_VIRTUAL, type FlowMemory, keptBytes, KIND_IPV6_CLIENT, makeFlowMemory, protocolOf,
  ROWS_OFFSET, type Shard, SHARD_CAPACITY, SHARD_CLOCK_BASE, SHARD_DIRECT_SECONDS, SHARD_IS_PARTIAL, SHARD_NOW_SECONDS,
} from '../../path/conntrack/memory.ts'
import { readSavedFlows, type SavedShard } from './saved-flows.ts'
import { addressesAt, enterCopy, type Flows, makeFlows } from '../../path/conntrack/table.ts'

export type FlowStoreSpec = Readonly<{
  /** null: private memory. No other process may be forwarding from it. */
  directory: string | null
  workers: number
  /** The number of sending sockets; see workerOf(). */
  senders: number
  flowsMax: number
  /** As the workers get it. */
  seed: number
  /** The workers' clock, and how far CLOCK_MONOTONIC is ahead of it. */
  nowMs: number
  monotonicOffsetMs: number
  clock: Pick<Clock, 'every'>
  onWarning: (facts: object, message: string) => void
}>

export type FlowStore = Readonly<{
  memories: readonly FlowMemory[]
  /** Of each worker. */
  capacity: number
  shards: readonly Shard[]
  /** Call it after the workers have stopped. The file stays. */
  close: () => void
}>

const CHECK_MS = 10_000
const FULL = 'the file system is full'
const NOT_SAVED = 'cannot save the flow table; a restart will reset balanced connections'

/** File system errors and damage are reported to `onWarning`, never thrown. */
export function openFlowStore(spec: FlowStoreSpec): FlowStore {
  const { directory, onWarning, workers } = spec
  const path = directory === null ? undefined : `${directory}/flows`
  const capacity = Math.ceil(spec.flowsMax / workers)
  const bytes = keptBytes(capacity)
  const options = { version: FLOW_FILE_VERSION, bytes: workers * bytes, reservedBytes: 0, fresh: true }
  let file = openSharedFile(path && `${path}.new`, options)
  const { memory } = file
  const offsets = Array.from({ length: workers }, (_, worker) => worker * bytes)
  if (!offsets.every(offset => reserveShared(memory, offset, ROWS_OFFSET + SHARED_CHUNK_BYTES))) {
    file.close()
    file = { ...openSharedFile(undefined, options), reason: FULL }
  }
  if (file.memory instanceof SharedArrayBuffer) preferHugePages(file.memory)
  const memories = offsets.map(offset => makeFlowMemory(capacity, file.memory, offset))
  const counters = makeCounters()
  const tables = memories.map((_, mine) => makeFlows(spec.seed, counters, { memories, mine, capacity }))
  const nowSeconds = Math.floor(spec.nowMs / 1000)
  const clockBase = Math.round(spec.monotonicOffsetMs / 1000)
  for (const { own } of tables) {
    preferHugePages(own.memory.derived)
    own.head[SHARD_CAPACITY] = capacity
    own.head[SHARD_CLOCK_BASE] = clockBase
    own.head[SHARD_NOW_SECONDS] = nowSeconds
    own.head[SHARD_DIRECT_SECONDS] = nowSeconds
  }
  if (path !== undefined) {
    restore(tables, load(path, clockBase + nowSeconds, onWarning), spec.senders, nowSeconds)
    let { reason } = file
    try {
      if (file.origin === 'created') renameSync(`${path}.new`, path)
      else for (const stale of [path, `${path}.new`]) rmSync(stale, { force: true })
    } catch (error) {
      reason ??= (error as Error).message
    }
    if (reason !== undefined) onWarning({ path, reason }, NOT_SAVED)
  }
  const { shards } = tables[0]!
  const cancel = spec.clock.every(CHECK_MS, () => {
    if (shards.every(({ head }) => head[SHARD_IS_PARTIAL] === 0)) return
    cancel()
    onWarning({ path, reason: FULL }, NOT_SAVED)
  })
  return {
    memories, capacity, shards,
    close() {
      cancel()
      file.close()
    },
  }
}

function load(path: string, nowSeconds: number, onWarning: FlowStoreSpec['onWarning']): SavedShard[] {
  try {
    const saved = readSavedFlows(path, nowSeconds)
    const flows = saved.reduce((sum, { damaged }) => sum + damaged, 0)
    if (flows > 0) onWarning({ path, flows }, 'damaged flows discarded')
    return saved
  } catch (error) {
    onWarning({ path, reason: (error as Error).message }, 'saved flow table discarded')
    return []
  }
}

/** Enters the oldest flows first, which orders the lists. A table that is too small evicts as usual. */
function restore(tables: readonly Flows[], saved: readonly SavedShard[], senders: number, nowSeconds: number): void {
  const isResharded = saved.length !== tables.length
  const positions = saved.map(() => 0)
  for (let age = ESTABLISHED_SECONDS - 1; age >= 0; age--) {
    for (let worker = 0; worker < saved.length; worker++) {
      const shard = saved[worker]!
      const { order, rows } = shard
      let n = positions[worker]!
      for (; n < order.length && rows[order[n]! + FLOW_SEEN_SECONDS] === age; n++) {
        const owner = isResharded ? workerOf(clientHash(shard, order[n]!), tables.length, senders) : worker
        enterCopy(tables[owner]!, shard, order[n]!, nowSeconds - age)
      }
      positions[worker] = n
    }
  }
  saved.forEach(({ addresses, cursors, direct, rows }, worker) => {
    const marks = tables[worker % tables.length]!.own.direct
    for (let n = 0; n < direct.length; n++) marks[n]! |= direct[n]!
    for (const { buffer } of [rows, addresses]) buffer.transfer(0) // frees the memory now
    tables[worker]?.own.cursors.set(cursors.subarray(0, CURSORS))
    tables[worker]?.own.cursorMarks.set(cursors.subarray(CURSORS))
  })
}

/** flowHash() of the client's packets. */
function clientHash({ addresses, rows }: SavedShard, at: number): number {
  const kind = rows[at + FLOW_KIND]!
  const isIpv6 = (kind & KIND_IPV6_CLIENT) !== 0
  const client = isIpv6 ? xorWords(addresses, addressesAt(at) + ADDRESS_CLIENT) : rows[at + FLOW_CLIENT]!
  const virtual = isIpv6 ? xorWords(addresses, addressesAt(at) + ADDRESS_VIRTUAL) : rows[at + FLOW_VIRTUAL]!
  return hash3(protocolOf(kind), client, virtual, rows[at + FLOW_PORTS]!)
}

function xorWords(addresses: Int32Array, at: number): number {
  return addresses[at]! ^ addresses[at + 1]! ^ addresses[at + 2]! ^ addresses[at + 3]!
}
