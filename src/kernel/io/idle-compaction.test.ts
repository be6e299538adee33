// When a packet worker compacts its heap, and that V8 does it.
// alone: it sets a flag of V8, and collects the heap
import { setImmediate as nextTurn } from 'node:timers/promises'
import { cachedDataVersionTag } from 'node:v8'
import test from 'ava'
import { IdleCompaction, makeHeapCompact, QUIET_MS } from './idle-compaction.ts'

const MIB = 1 << 20

function start() {
  const worker = { bytes: 12 * MIB, frames: 0, canCollect: true }
  const nowMs = new Float64Array(1)
  let collections = 0
  const collect = (): boolean => {
    collections += 1
    if (worker.canCollect) worker.bytes = 8 * MIB
    return worker.canCollect
  }
  const compaction = new IdleCompaction(collect, () => worker.bytes)
  function collectionsIn(durationMs: number, frameIntervalMs = Infinity): number {
    collections = 0
    for (let elapsedMs = 1000; elapsedMs <= durationMs; elapsedMs += 1000) {
      nowMs[0]! += 1000
      if (elapsedMs % frameIntervalMs === 0) worker.frames += 1
      compaction.update(nowMs, worker.frames)
    }
    return collections
  }
  return { collectionsIn, worker }
}

test('an idle worker collects once, and again only after its heap has grown', t => {
  const { collectionsIn, worker } = start()
  t.is(collectionsIn(QUIET_MS), 0)
  t.is(collectionsIn(10 * QUIET_MS), 1)
  worker.bytes += MIB
  t.is(collectionsIn(10 * QUIET_MS), 0)
  worker.bytes += MIB
  t.is(collectionsIn(10 * QUIET_MS), 1)
})

test('a single frame a minute prevents it', t => {
  const { collectionsIn } = start()
  t.is(collectionsIn(100 * QUIET_MS, QUIET_MS), 0)
  t.is(collectionsIn(QUIET_MS), 0)
  t.is(collectionsIn(QUIET_MS), 1)
})

test('a collection that did not run is tried again', t => {
  const { collectionsIn, worker } = start()
  worker.canCollect = false
  t.is(collectionsIn(2 * QUIET_MS), 1)
  worker.canCollect = true
  t.is(collectionsIn(10 * QUIET_MS), 1)
})

test('this Node collects at once, and still accepts its cached bytecode', async t => {
  const garbage = new WeakRef({})
  await nextTurn()
  const tag = cachedDataVersionTag()
  t.true(makeHeapCompact())
  t.is(garbage.deref(), undefined)
  t.is(cachedDataVersionTag(), tag)
})
