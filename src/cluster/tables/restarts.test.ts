import test from 'ava'
import type { Restored, TablesOptions } from './events.ts'
import { decodeMessage, LAGGING, type Message } from './codec.ts'
import { EPOCH_GRACE_MS, KEPT_GRACE_MS } from './owners.ts'
import { acquainted, Bench, epochRow, peer, rowOf } from './pair.test-kit.ts'
import { encodeRoots } from './item-codec.ts'
import { ASSUMED_MAX_MS, ASSUMED_MS, RESTART_MAX_MS, RESTARTS_TABLE } from './restarts.ts'
import { ENDPOINTS, TABLE_SPECS } from './simulation.test-kit.ts'

const OPTIONS = { tables: [...TABLE_SPECS, { name: RESTARTS_TABLE, owned: true }], keepsRows: true }
const keeping = (epoch: number) => ({ ...peer('b', 'alive', epoch), keepsRows: true })

/** The machine `a`, which has two endpoints of `b`. */
function withEndpoints(options: Partial<TablesOptions> = {}): Bench {
  const a = acquainted({ ...OPTIONS, ...options })
  a.peers(keeping(100), peer('c'))
  a.get(peer('b'), [rowOf('b', ENDPOINTS, 'b-id/1', 'one'), rowOf('b', ENDPOINTS, 'b-id/2', 'two')])
  return a
}

/** The next boot of `a`, which has not heard from any peer yet. */
function restarted(before: Bench, options: Partial<TablesOptions> = {}): Bench {
  before.step({ type: 'stop' })
  const rows = new Map(before.persisted.flatMap(change => change.rows).map(one => [one.row.table + one.row.key, one]))
  const restored: Restored = { meta: before.persisted.at(-1)!.meta, rows: rows.values() }
  return new Bench('a', { ...OPTIONS, ...options, epoch: 200, restored })
}

test('a start keeps the own rows, in the transaction that makes the old ones void', t => {
  const before = new Bench('a', OPTIONS)
  before.write(ENDPOINTS, 'a-id/1', 'one')
  const after = restarted(before)
  t.is(after.tables.get(ENDPOINTS, 'a-id/1')?.stamp.epoch, 200)
  t.deepEqual(after.persisted.map(({ removed, rows }) => [rows.map(({ row }) => row.key).sort(), removed]),
    [[['a-id/', 'a-id/1'], []]])
  t.true(after.changes.every(({ isShown }) => isShown))
})

test('rows of the previous boot stay until their replacements arrive, but not indefinitely', t => {
  const a = withEndpoints()
  a.peers(keeping(200), peer('c'))
  a.get(keeping(200), [epochRow('b', 200)])
  a.pass(10 * EPOCH_GRACE_MS)
  a.get(keeping(200), [rowOf('b', ENDPOINTS, 'b-id/1', 'again', 1, 200)])
  t.deepEqual([a.text(ENDPOINTS, 'b-id/1'), a.text(ENDPOINTS, 'b-id/2')], ['again', 'two'])
  a.pass(KEPT_GRACE_MS)
  t.deepEqual([a.text(ENDPOINTS, 'b-id/1'), a.text(ENDPOINTS, 'b-id/2')], ['again', null])
})

for (const lagging of ['this node', 'their owner']) {
  test(`rows of the previous boot stay while ${lagging} lags`, t => {
    let isLagging = true
    const a = withEndpoints({ isLagging: () => isLagging && lagging === 'this node' })
    a.peers(keeping(200), peer('c'))
    a.get(keeping(200), [epochRow('b', 200)])
    for (let round = 0; round < 6; round += 1) {
      const flags = lagging === 'their owner' ? LAGGING : 0
      a.step({ type: 'message', from: 'b', octets: a.wrap(keeping(200), new Uint8Array(), flags) })
      a.pass(KEPT_GRACE_MS / 2)
    }
    isLagging = false
    a.pass(KEPT_GRACE_MS / 2)
    t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
    a.pass(2 * KEPT_GRACE_MS)
    t.is(a.text(ENDPOINTS, 'b-id/1'), null)
  })
}

test('a node asks no more often for the rows of twenty restarted peers than for those of one, and less while it lags', t => {
  const requestsFor = (count: number, isLagging: boolean) => {
    const names = Array.from({ length: count }, (_, n) => `n${n}`)
    const a = acquainted({ ...OPTIONS, isLagging: () => isLagging })
    a.peers(...names.map(name => peer(name)))
    for (const name of names) a.get(peer(name), [epochRow(name, 100), rowOf(name, ENDPOINTS, `${name}-id/1`, 'one')])
    a.peers(...names.map(name => ({ ...peer(name, 'alive', 200), keepsRows: true })))
    a.sent = []
    a.pass(10_000)
    return a.sent.filter(({ octets }) => (decodeMessage(octets) as Message).items.length === 0).length
  }
  t.deepEqual([requestsFor(1, false), requestsFor(20, false), requestsFor(20, true)], [50, 50, 10])
})

test('a row that the new boot does not have goes once the tables of both nodes are equal', t => {
  const a = withEndpoints()
  a.peers(keeping(200), peer('c'))
  a.get(keeping(200), [epochRow('b', 200)])
  a.hear(keeping(200), encodeRoots([{ table: ENDPOINTS, high: 0, low: 0, count: 0 }]))
  a.pass(EPOCH_GRACE_MS)
  t.is(a.text(ENDPOINTS, 'b-id/1'), null)
})

test('a peer of a release without the table is not waited for to confirm', t => {
  const a = acquainted(OPTIONS)
  a.step({ type: 'restart', waitMs: 60_000 })
  a.hear(peer('b'), encodeRoots([{ table: ENDPOINTS, high: 0, low: 0, count: 0 }]))
  a.hear(peer('c'), encodeRoots([{ table: RESTARTS_TABLE, high: 0, low: 0, count: 0 }]))
  t.false(a.tables.isRestartKnown)
  a.peers(peer('b'), peer('c', 'failed'))
  t.true(a.tables.isRestartKnown)
})

test('the wait is limited, counts the age of the announcement, and needs a well-formed one', t => {
  const leftAfter = (key: string, value: string | null, ageMs = 0) => {
    const a = withEndpoints()
    a.get(peer('c'), [rowOf('b', RESTARTS_TABLE, key, value)], ageMs)
    return a.tables.restarts(a.nowMs).get('b-id')?.leftMs
  }
  t.is(leftAfter('b-id/60000', null, 20_000), 40_000)
  t.is(leftAfter(`b-id/${'9'.repeat(200)}`, null), RESTART_MAX_MS)
  for (const key of ['b-id/', 'b-id/-5', 'b-id/1e9', 'c-id/60000']) t.is(leftAfter(key, null), undefined, key)
  t.is(leftAfter('b-id/60000', 'value'), undefined)
})

for (const failureDetectionMultiplier of [1, 20]) {
  const options = { failureDetectionMultiplier }

  test(`a start waits for the other nodes, with a multiplier of ${failureDetectionMultiplier}`, t => {
    const a = restarted(withEndpoints(), options)
    a.pass(ASSUMED_MS * failureDetectionMultiplier - 1)
    t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
    a.pass(1)
    t.is(a.text(ENDPOINTS, 'b-id/1'), null)
  })

  test(`the rows of a new boot are waited for, with a multiplier of ${failureDetectionMultiplier}`, t => {
    const a = withEndpoints(options)
    a.peers(keeping(200), peer('c'))
    a.pass(KEPT_GRACE_MS * failureDetectionMultiplier - 1)
    t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
    a.pass(1)
    t.is(a.text(ENDPOINTS, 'b-id/1'), null)
  })
}

test('a start waits for the rest again whenever a node returns from a restart, but not for one that kept running', t => {
  const leftAfter = (epoch: number) => {
    const a = restarted(withEndpoints())
    a.pass(ASSUMED_MS - 1000)
    a.peers(peer('c', 'alive', epoch))
    return a.tables.restarts(a.nowMs).get('b-id')?.leftMs
  }
  t.deepEqual([leftAfter(200), leftAfter(100)], [ASSUMED_MS, 1000])
})

test('nodes that return one after the other extend the wait of a start only up to a limit', t => {
  const names = Array.from('cdefghijkl')
  const before = withEndpoints()
  before.peers(keeping(100), ...names.map(name => peer(name)))
  for (const name of names) before.get(peer(name), [epochRow(name, 100)])
  const a = restarted(before)
  const endMs = a.nowMs + ASSUMED_MAX_MS
  for (let count = 1; a.nowMs + ASSUMED_MS < endMs + 1000; count += 1) {
    a.pass(ASSUMED_MS - 1000)
    a.peers(...names.slice(0, count).map(name => peer(name, 'alive', 200)))
  }
  a.pass(endMs - a.nowMs - 1)
  t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
  a.pass(1)
  t.is(a.text(ENDPOINTS, 'b-id/1'), null)
})

test('a start goes on waiting for a node whose new boot it knows only from the tables', t => {
  const a = restarted(withEndpoints())
  a.peers(peer('c', 'alive', 200))
  a.get(peer('c', 'alive', 200), [epochRow('b', 200)])
  a.pass(ASSUMED_MS - 1)
  t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
})

test('the time in which a starting node is stalled does not count against the others', t => {
  const a = restarted(withEndpoints())
  a.leap(3 * ASSUMED_MS)
  a.pass(ASSUMED_MS / 2)
  t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
  a.pass(ASSUMED_MS)
  t.is(a.text(ENDPOINTS, 'b-id/1'), null)
})

test('a stall extends the wait for the rows of a new boot, but not an announced deadline', t => {
  const a = withEndpoints()
  a.get(peer('c'), [rowOf('c', RESTARTS_TABLE, `c-id/${3 * KEPT_GRACE_MS}`, null)])
  a.peers(keeping(200), peer('c'))
  a.leap(2 * KEPT_GRACE_MS)
  t.is(a.tables.restarts(a.nowMs).get('c-id')?.leftMs, KEPT_GRACE_MS)
  a.pass(KEPT_GRACE_MS / 2)
  t.is(a.text(ENDPOINTS, 'b-id/1'), 'one')
  a.pass(KEPT_GRACE_MS)
  t.is(a.text(ENDPOINTS, 'b-id/1'), null)
})

test('a node that is killed while the rows of a new boot arrive keeps the old ones', t => {
  const before = withEndpoints()
  before.peers(keeping(200), peer('c'))
  before.get(keeping(200), [epochRow('b', 200), rowOf('b', ENDPOINTS, 'b-id/1', 'again', 1, 200)])
  const a = restarted(before)
  a.pass(1000)
  t.deepEqual([a.text(ENDPOINTS, 'b-id/1'), a.text(ENDPOINTS, 'b-id/2')], ['again', 'two'])
  a.peers(keeping(200), peer('c'))
  a.pass(1000)
  t.is(a.text(ENDPOINTS, 'b-id/2'), 'two')
  a.pass(KEPT_GRACE_MS)
  t.deepEqual([a.text(ENDPOINTS, 'b-id/1'), a.text(ENDPOINTS, 'b-id/2')], ['again', null])
})
