// Which evidence moves a replica to which state, with tables that are only data.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { MANAGER, putNode, recordsOf } from '../records/records.test-kit.ts'
import { Replica } from './replica.ts'
import { permits, REPLICA_STATES } from './state.ts'

/** The replica of n1. The other nodes are up and complete, and have not been compared. */
function setUp(nodes, state = 'intact') {
  const clock = new FakeClock(1000)
  const records = recordsOf(...nodes)
  const peers = [...records.nodes].slice(1).map(([node, { name }]) => ({ node, name, state: 'alive', isComplete: true,
    isEqual: null, allEqualMs: -Infinity, sharedEqualMs: -Infinity })
  )
  const [steps, marks, changes, saves, restarts] = [[], [], [], [], new Map()]
  const tables = { peers: () => peers, restarts: () => restarts, hasStaleRows: false, wasAway: false,
    isOutdated: false }
  const history = { state, complete: () => history.state = 'intact', save: hasPeers => marks.push(hasPeers) }
  const replica = new Replica({ clock, nodeId: 'n1', history, records, tables, peerIds: () => [],
    step: event => steps.push(event), onChange: () => changes.push(replica.state),
    save: () => saves[saves.push(Promise.withResolvers()) - 1].promise })
  /** The state after a change of these peers. */
  const after = (fields = {}, ...indexes) => {
    clock.leap(1)
    for (const n of indexes) Object.assign(peers[n], fields)
    replica.follow(true)
    return replica.state
  }
  const equal = (...indexes) => after({ allEqualMs: clock.nowMs() + 1, sharedEqualMs: clock.nowMs() + 1 }, ...indexes)
  after()
  return { after, changes, clock, equal, history, marks, records, replica, restarts, saves, steps, tables }
}

test('a manager needs the rows of every running manager, and asks those that it has not seen', t => {
  const { after, changes, clock, equal, steps } = setUp([MANAGER, MANAGER, MANAGER, {}])
  clock.advance(0)
  t.is(equal(0, 2), 'unconfirmed')
  clock.advance(199)
  t.is(steps.length, 1)
  clock.advance(1)
  t.deepEqual(steps.map(({ peers }) => peers), [['node2', 'node3'], ['node3']])
  after()
  t.is(equal(1), 'current')
  clock.advance(1000)
  t.deepEqual([steps.length, changes], [2, ['unconfirmed', 'current']])
})

test('a worker needs one source, and asks two at a time in turn', t => {
  const { after, clock, equal, steps } = setUp([{}, MANAGER, MANAGER, {}, {}])
  clock.advance(0)
  after({ isComplete: false }, 2)
  clock.advance(200)
  t.deepEqual(steps.map(({ peers }) => peers), [['node2', 'node3'], ['node3', 'node5']])
  t.is(after({ sharedEqualMs: clock.nowMs() }, 3), 'comparing')
  t.is(equal(3), 'current')
})

for (const [what, change, isMissing] of [
  ['a manager joins', records => putNode(records, 'n4', MANAGER), false],
  ['a manager fails', records => putNode(records, 'n3', { ...MANAGER, hidden: true }), true],
  ['a manager restarts', records => records.setRestarting(new Set(['n3'])), true],
  ['the disk of a manager fails', records => records.setSuspended(['n3'], 'n1'), true],
  ['its own disk fails', records => records.setSuspended(['n1'], 'n1'), false],
]) {
  test(`equal tables no longer count when ${what}`, t => {
    const { clock, equal, records, replica } = setUp([MANAGER, MANAGER, MANAGER])
    equal(0, 1)
    clock.leap(1)
    change(records)
    replica.follow(false)
    t.is(replica.state, 'unconfirmed')
    t.is(equal(0, 1), 'current')
    t.is(replica.may('prune used volumes'), !isMissing)
  })
}

test('the only manager needs no rows of others, unless there has been another one', t => {
  const { after, records } = setUp([MANAGER, {}])
  t.is(after(), 'comparing')
  for (const role of ['manager', 'worker']) {
    putNode(records, 'n2', { role })
    t.is(after(), 'unconfirmed')
  }
  t.is(setUp([{}, {}]).after(), 'unconfirmed')
  t.is(setUp([MANAGER]).after(), 'current')
})

test('a node without a source is isolated, and compares again when one returns', t => {
  const { after, equal, records, restarts } = setUp([MANAGER, {}])
  equal(0)
  t.is(after({ state: 'failed', allEqualMs: -Infinity }, 0), 'isolated')
  restarts.set('n2', { isAssumed: true })
  t.is(after(), 'comparing', 'a node that may be about to reply')
  restarts.clear()
  t.is(after({ state: 'alive' }, 0), 'comparing')
  records.setSuspended(['n2'], 'n1')
  t.is(after(), 'isolated')
})

for (const [field, state] of [['hasStaleRows', 'stale'], ['wasAway', 'stale']]) {
  test(`a current replica notices ${field} without a change of the members`, t => {
    const { equal, replica, tables } = setUp([MANAGER, {}])
    equal(0)
    tables[field] = true
    replica.follow(false)
    t.is(replica.state, state)
  })
}

test('an incomplete copy is completed by a source, by all other nodes together, or by force', t => {
  t.is(setUp([MANAGER, {}, {}], 'restored').equal(0), 'current')
  const { after, steps, tables } = setUp([MANAGER, {}, {}], 'restored')
  t.is(after({ isEqual: true }, 0, 1), 'restored', 'a source must match in all tables')
  after({ isComplete: false, isEqual: false }, 0, 1)
  t.is(after({ isEqual: true }, 0), 'restored')
  tables.isOutdated = true
  t.is(after({ isEqual: true }, 1), 'restored')
  tables.isOutdated = false
  t.deepEqual([after(), after(), steps], ['isolated', 'isolated', [{ type: 'settle' }]])
  const alone = setUp([MANAGER], 'fetching')
  t.is(alone.after(), 'fetching')
  alone.replica.trust()
  t.deepEqual([alone.steps, alone.after()], [[{ type: 'trust' }], 'current'])
})

test('a copy is marked complete only when its rows are on disk, but its first peer is marked at once', async t => {
  const { after, marks, records, saves } = setUp([MANAGER])
  saves[0].reject(new Error('EIO'))
  await nextTurn()
  after()
  t.deepEqual([marks, saves.length], [[], 2])
  saves[1].resolve()
  await nextTurn()
  after()
  putNode(records, 'n2')
  after()
  t.deepEqual([marks, saves.length], [[false, true], 2])
  t.deepEqual(setUp([MANAGER, {}], 'fetching').saves, [])
})

test('a closed replica ends its waits, and neither asks nor marks anything', async t => {
  const { clock, equal, marks, replica, saves, steps } = setUp([MANAGER, MANAGER])
  const wait = replica.until('allocate', 1000)
  replica.close()
  t.false(await wait)
  saves[0].resolve()
  await nextTurn()
  clock.advance(1000)
  t.deepEqual([equal(0), marks, steps], ['unconfirmed', [], []])
})

test('a wait ends with the permission, and a timeout grants none', async t => {
  const { clock, equal, replica } = setUp([MANAGER, MANAGER])
  const [short, long] = [replica.until('allocate', 10), replica.until('allocate', 1000)]
  clock.advance(10)
  t.false(await short)
  equal(0)
  t.deepEqual([await long, await replica.until('allocate', 10)], [true, true])
})

test('only the permissions to judge outlast the state that gave them', t => {
  const purposes = ['judge slots', 'judge jobs and owned slots', 'adopt tasks', 'rotate keys']
  t.deepEqual(purposes.map(purpose => permits('isolated', purpose, false, new Set(REPLICA_STATES))),
    [true, true, false, false])
})
