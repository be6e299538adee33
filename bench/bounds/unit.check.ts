// Speed bounds of code that needs no lab. Its unit tests check the results and count operations.
import tap from 'tap'
import fc from '../../src/base/fast-check.test-kit.ts'
import { OWN_HOST, unusedPort } from '../../src/base/own-address.test-kit.ts'
import { readQuery } from '../../src/cluster/dns/message.ts'
import { damagedQueries } from '../../src/cluster/dns/queries.test-kit.ts'
import { REACH_TIMEOUT_MS, ReachCaller, ReachListener } from '../../src/cluster/identity/reach.ts'
import { FIRST_SEED, fuzzRound } from '../../src/cluster/mesh/fuzz.test-kit.ts'
import { StreamReader } from '../../src/cluster/mesh/stream.ts'
import { makeArena } from '../../src/kernel/io/arena.ts'
import { Epoll } from '../../src/kernel/io/epoll.ts'
import { buildTables } from '../../src/path/fib/image.test-kit.ts'
import { largestRows } from '../../src/path/fib/rows.test-kit.ts'
import { encodeStreamMessage } from '../../src/wire/memberlist/encode.ts'
import type { PushedNode } from '../../src/wire/memberlist/messages.ts'
import { checkBound, durationMs } from './bound.ts'

tap.setTimeout(600_000)

function slowestMs(count: number, run: (index: number) => unknown): number {
  let slowest = 0
  for (let index = 0; index < count; index += 1) {
    const startMs = performance.now()
    run(index)
    slowest = Math.max(slowest, performance.now() - startMs)
  }
  return slowest
}

tap.test('forwarding tables', async t => {
  const rows = largestRows()
  checkBound(t, 'building the largest forwarding tables', await durationMs(() => buildTables(rows)),
    { unit: 'ms', max: 1000 })
})

tap.test('epoll', async t => {
  const epoll = new Epoll(makeArena(), 30_000)
  checkBound(t, 'an idle wait with a spin of 30 ms', slowestMs(3, () => epoll.wait(1)), { unit: 'ms', max: 10_000 })
  epoll.close()
})

tap.test('DNS parser', async t => {
  const queries = fc.sample(damagedQueries(), 20_000)
  checkBound(t, 'the slowest of 20,000 damaged DNS queries', slowestMs(queries.length, n => readQuery(queries[n]!)),
    { unit: 'ms', max: 100 })
})

tap.test('reachability check of a joining node', async t => {
  const [port, word] = [unusedPort(), '0'.repeat(32)]
  const listener = await ReachListener.open({ host: OWN_HOST, port }, word)
  const caller: ReachCaller = new ReachCaller((_, bytes) => caller.hear(bytes), () => OWN_HOST)
  t.equal((await caller.reach({ address: OWN_HOST, port, tunnelPort: unusedPort(), word })).stream, 'reached')
  checkBound(t, 'closing the listener after a call', await durationMs(() => listener.close()),
    { unit: 'ms', max: REACH_TIMEOUT_MS / 2 })
})

tap.test('gossip stream reader', async t => {
  const versions = {
    protocolMin: 1, protocolMax: 5, protocol: 2, delegateMin: 0, delegateMax: 0, delegate: 0,
  }
  const nodes = Array.from({ length: 20_000 }, (_, n): PushedNode => ({
    node: `node${n}`, address: Uint8Array.of(10, 99, 0, 1), port: 7946, meta: Uint8Array.of(1), incarnation: 1,
    state: 'alive', versions,
  }))
  const stream = encodeStreamMessage({ type: 'push-pull', join: true, nodes, userState: new Uint8Array(3) })
  const reader = new StreamReader({ label: '', keys: [], side: 'caller' })
  const tookMs = await durationMs(() => {
    for (let at = 0; at < stream.length; at += 512) reader.push(stream.subarray(at, at + 512))
  })
  t.ok('message' in reader.end())
  checkBound(t, 'a push/pull of 20,000 nodes in pieces of 512 bytes', tookMs, { unit: 'ms', max: 5000 })
})

tap.test('gossip decoder', async t => {
  const before = process.cpuUsage()
  const slowest = slowestMs(1_000_000, round => fuzzRound(FIRST_SEED + round))
  const { system, user } = process.cpuUsage(before)
  checkBound(t, 'the slowest of a million damaged gossip messages', slowest, { unit: 'ms', max: 1000 })
  checkBound(t, 'CPU time of a million damaged gossip messages', (system + user) / 1e6, { unit: 's', max: 180 })
})
