// When the main thread's heap is compacted, and that the request reaches V8.
// alone: it sets a flag of V8
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { bindCollector, START_DELAY_MS, startHeapCompaction } from './heap-compaction.ts'

const MIB = 1 << 20

function start({ isBusy = false } = {}) {
  const clock = new FakeClock()
  const heap = { bytes: 30 * MIB, isBusy }
  let [collections, activeMs] = [0, 0]
  const stop = startHeapCompaction({
    clock,
    collect: () => void collections++,
    readHeap: () => ({ residentBytes: heap.bytes, usedBytes: heap.bytes, activeMs, nowMs: clock.nowMs() }),
  })
  function collectionsIn(seconds: number): number {
    collections = 0
    for (let second = 0; second < seconds; second++) {
      if (heap.isBusy) activeMs += 1000
      clock.advance(1000)
    }
    return collections
  }
  const early = collectionsIn(START_DELAY_MS / 1000 - 1)
  return { early, heap, stop, collectionsInMinute: () => collectionsIn(60) }
}

test('a new daemon keeps its bytecode', t => {
  t.is(start().early, 0)
})

test('seven collections follow the start, and then one follows each growth', t => {
  const { collectionsInMinute, heap, stop } = start()
  t.is(collectionsInMinute(), 7)
  heap.bytes += 2 * MIB
  t.is(collectionsInMinute(), 0)
  heap.bytes += 2 * MIB
  t.is(collectionsInMinute(), 1, 'not repeated, although it freed nothing')
  stop()
  heap.bytes += 4 * MIB
  t.is(collectionsInMinute(), 0)
})

test('collections wait until the process is idle', t => {
  const { collectionsInMinute, heap } = start({ isBusy: true })
  t.is(collectionsInMinute(), 0)
  heap.isBusy = false
  t.is(collectionsInMinute(), 7)
})

test('a large heap is left to V8', t => {
  const { collectionsInMinute, heap } = start()
  heap.bytes = 100 * MIB
  t.is(collectionsInMinute(), 0)
  heap.bytes *= 2
  t.is(collectionsInMinute(), 0)
})

test('this Node collects on request', async t => {
  const garbage = new WeakRef({})
  await delay(1)
  bindCollector()!()
  // Reading the reference keeps its target alive during a collection that is in progress, so it is requested again.
  for (let tries = 0; tries < 10; tries++) {
    await delay(500)
    if (garbage.deref() === undefined) break
    bindCollector()!()
  }
  t.is(garbage.deref(), undefined)
})
