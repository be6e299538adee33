// Whose rows are shown as members come, go and restart.
import test from 'ava'
import { LEFT_GRACE_MS, RETURN_HOLD_MS } from './owners.ts'
import { epochRow, peer, rowOf } from './pair.test-kit.ts'
import { partsOf, START_MS } from './parts.test-kit.ts'
import { ENDPOINTS, WALL_START_MS } from './simulation.test-kit.ts'

const ENDPOINT = rowOf('b', ENDPOINTS, 'b-id/e', 'x')
const RESTART = rowOf('b', 'restarts', 'b-id/5000', null)

/** Node b is up and has one endpoint. */
function setUp(b = peer('b')) {
  const node = partsOf()
  node.own.start()
  node.membership.set([b])
  for (const row of [epochRow('b', 100), ENDPOINT]) node.take(row)
  const state = () =>
    node.entryOf(ENDPOINT) === undefined ? 'dropped' : node.entryOf(ENDPOINT).isShown ? 'shown' : 'hidden'
  return { ...node, state, restarts: node.membership.restarts, b: node.replica.owners.get('b-id') }
}

test('only live members with a node ID come and go', t => {
  const { membership, replica } = partsOf()
  const foreign = { ...peer('x'), node: '' }
  t.deepEqual(membership.set([peer('b'), peer('c'), peer('d'), peer('e', 'failed'), foreign]), { came: [...'bcd'],
    went: [] })
  t.deepEqual(membership.set([peer('b'), peer('c', 'failed'), foreign]), { came: [], went: [...'cd'] })
  t.deepEqual([membership.alive(), membership.present(), membership.peer('d')], [['b'], ['b-id'], undefined])
  t.deepEqual(Array.from(replica.owners.all(), ({ node }) => node), ['b-id', 'c-id'])
})

test('a majority counts this node, and no node that has left', t => {
  const { membership, take } = setUp()
  for (const [row, count] of [[epochRow('c', 1), 3], [epochRow('d', 1), 4], [epochRow('d', 1, false), 3],
    [epochRow('b', 100, false), 2]]) {
    take(row)
    t.is(membership.count(), count)
  }
})

test('a member is missing until it has been back for ten minutes, or has left', t => {
  const { membership, pass, take } = setUp()
  for (const [act, isMissing] of [
    [() => pass(RETURN_HOLD_MS - 1), true], [() => pass(1), false],
    [() => membership.set([peer('b', 'alive', 101), peer('c')]), false],
    [() => membership.set([]), true], [() => take(epochRow('b', 101, false)), false],
  ]) {
    act()
    t.is(membership.isMissingAny(), isMissing)
  }
})

test('rows follow the node ID, under whichever name it is alive', t => {
  const { membership, state } = setUp()
  const renamed = { ...peer('b'), name: 'new' }
  for (const [peers, expected] of [[[renamed, peer('b', 'failed')], 'shown'], [[renamed], 'shown'], [[peer('new')],
    'hidden'], [[peer('b')], 'shown'], [[], 'hidden']]) {
    membership.set(peers)
    t.is(state(), expected)
  }
})

for (const [cause, act, ms, during, after] of [
  ['the membership reports a new boot', ({ membership }) => membership.set([peer('b', 'alive', 101)]), 800, 'shown',
    'hidden'],
  ['the tables report a new boot', ({ take }) => take(epochRow('b', 101)), 800, 'shown', 'dropped'],
  ['their owner leaves', ({ membership }) => membership.set([peer('b', 'left')]), LEFT_GRACE_MS, 'hidden', 'dropped'],
]) {
  test(`rows are ${after} ${ms} ms after ${cause}`, t => {
    const node = setUp()
    act(node)
    t.is(node.due('upkeep'), ms)
    for (const [passedMs, state, dueMs] of [[ms - 1, during, 1], [1, after, Infinity]]) {
      node.pass(passedMs)
      t.deepEqual([node.membership.upkeep(new Set()), node.state(), node.due('upkeep')], [[], state, dueMs])
    }
  })
}

test('further boots do not extend a grace, in which the old rows are not replicated', t => {
  const { entryOf, membership, pass, state, take } = setUp()
  take(epochRow('b', 101))
  t.true(entryOf(ENDPOINT).isFaded)
  pass(400)
  take(epochRow('b', 102))
  membership.set([peer('b', 'alive', 103)])
  pass(400)
  membership.stalled(1000)
  membership.upkeep(new Set())
  t.is(state(), 'dropped')
})

test('a failure ends a grace, and a failed owner gets none', t => {
  const { membership, state, take } = setUp()
  for (const now of ['alive', 'failed', 'alive', 'failed']) membership.set([peer('b', now, 101)])
  take(epochRow('b', 101))
  t.is(state(), 'dropped')
})

test('an owner that keeps its rows is asked every 200 ms until they have arrived', t => {
  const { due, membership, take } = setUp({ ...peer('b'), keepsRows: true })
  take(epochRow('b', 101))
  t.deepEqual([due('upkeep'), membership.upkeep(new Set()), due('upkeep')], [200, ['b'], 200])
  take(rowOf('b', ENDPOINTS, 'b-id/e', 'x', 1, 101))
  t.deepEqual([membership.upkeep(new Set()), due('upkeep')], [[], Infinity])
})

test('an announced restart shows the rows until its deadline, and then the node is overdue', t => {
  const { b, due, membership, pass, restarts, state, take } = setUp(peer('b', 'failed'))
  t.false(restarts.takeChange())
  take(RESTART, 1000)
  t.deepEqual([state(), due('restart'), restarts.takeChange()], ['shown', 4000, true])
  membership.set([peer('b')])
  for (const [ms, expected] of [[3999, ['shown', 1, false]], [1, ['hidden', Infinity, true]]]) {
    pass(ms)
    restarts.expire()
    t.deepEqual([state(), due('restart'), restarts.takeChange()], expected)
  }
  t.true(b.isOverdue)
  membership.set([peer('b', 'alive', 101)])
  t.false(b.isOverdue)
})

test('an announcement that arrives at its deadline makes the node overdue at once', t => {
  const { restarts, state, take } = setUp()
  take(RESTART, 5000)
  t.deepEqual([state(), restarts.takeChange()], ['hidden', false])
})

test('a node that is back or has left is not waited for, whenever its announcement arrives', t => {
  for (const end of [node => node.membership.set([peer('b', 'alive', 101)]),
    node => node.membership.set([peer('b', 'left')]), node => node.take(epochRow('b', 100, false))]) {
    for (const acts of [[node => node.take(RESTART), end], [end, node => node.take(RESTART)]]) {
      const node = setUp()
      for (const act of acts) act(node)
      t.deepEqual([node.restarts.awaited.size, node.b.restart], [0, null])
    }
  }
})

test('when the tables show the new boot, the membership has two seconds to follow', t => {
  const { b, pass, restarts, take, timers } = setUp()
  for (const row of [RESTART, epochRow('b', 101)]) take(row)
  t.true(timers.take('restart', START_MS + 2000))
  pass(2000)
  restarts.expire()
  t.like(b, { restart: null, isOverdue: false })
})

test('each own announcement must be confirmed by the peers that keep running', t => {
  const { membership, own, restarts, take } = setUp()
  membership.set([peer('b'), peer('c'), peer('d'), peer('e', 'failed')])
  t.deepEqual(restarts.uninformed(), [])
  restarts.agreed(peer('c'))
  own.announceRestart(1000)
  restarts.agreed(peer('d'))
  take(RESTART)
  t.deepEqual(restarts.uninformed(), ['c'])
})

test('a starting node assumes restarts until its own deadline, or until a peer that kept running corrects it', t => {
  const rows = [...Array.from('abcd', name => epochRow(name, 100)), epochRow('e', 100, false), RESTART,
    rowOf('a', 'restarts', 'a-id/60000', null)]
  const meta = { runMs: 500, wallMs: WALL_START_MS - 1000, present: ['c-id', 'd-id', 'e-id', 'f-id'] }
  const restored = { meta, rows: rows.map(row => ({ row, bornRunMs: 500 })) }
  const { membership, membership: { restarts } } = partsOf({ keepsRows: true, restored })
  const waits = () =>
    Object.fromEntries(Array.from(restarts.awaited, ({ node, restart }) => [node[0], restart.untilMs - START_MS]))
  restarts.agreed(peer('c', 'alive', 101))
  t.deepEqual(waits(), { b: 4000, c: 59_000, d: 59_000 })
  membership.set([peer('c'), peer('d', 'failed')])
  restarts.agreed(peer('c'))
  t.deepEqual(waits(), { b: 4000, d: 2000 })
  t.is(partsOf({ restored }).membership.restarts.awaited.size, 1)
})
