// Single exchanges of state, and the choice of seeds.
import test from 'ava'
import { PROTOCOL_VERSIONS } from './claims.ts'
import { partsOf } from './parts.test-kit.ts'
import { at, dead, pushed } from './swim.test-kit.ts'

const stateOf = (...nodes) => ({ type: 'push-pull', join: false, nodes, userState: new Uint8Array() })

test('a state is refused if a live member cannot talk to the others', t => {
  const { counted, sync } = partsOf()
  const answer = (state, versions) =>
    sync.answer(stateOf({ ...pushed('a', 2, 5, state), versions: { ...PROTOCOL_VERSIONS, ...versions } }))
  t.like(answer('alive', { delegateMin: 1 }), { type: 'error' })
  t.like(answer('alive', { protocolMin: 2 }), { type: 'push-pull', join: false })
  t.like(answer('left', { protocolMin: 3 }), { type: 'push-pull' })
  sync.answer({ ...stateOf(), userState: new Uint8Array(1) })
  t.deepEqual(counted(), { protocolMismatches: 1, pushPullsAnswered: 3, userStatesIgnored: 1, departures: 1 })
})

test('a member joins seeds without checking its name, and counts the failures', t => {
  const { counted, exchanges, sync, take } = partsOf('a')
  sync.join([7, 8, 9].map(at))
  for (const [n, { id }] of take('exchange').entries()) exchanges.exchanged(id, n === 0 ? null : stateOf(), 'refused')
  t.deepEqual([counted(), take('joined').length], [{ seedCalls: 3, pushPulls: 3, pushPullsFailed: 1 }, 2])
})

test('a reply is ignored once the node is leaving', t => {
  for (const names of ['', 'a']) {
    const { context, exchanges, sync, take } = partsOf(names)
    sync.join([at(9)])
    context.phase = 'leaving'
    exchanges.exchanged(take('exchange')[0].id, stateOf(pushed('b', 9, 5, 'alive')), '')
    t.deepEqual(context.effects, [])
  }
})

test('a node does not join while it checks a suspect with its name, or if that one replies', t => {
  for (const replies of [false, true]) {
    const { ack, exchanges, pass, sync, take } = partsOf()
    sync.join([at(8), at(9)])
    const [first, second] = take('exchange')
    t.like(first.message, { join: true, nodes: [] })
    exchanges.exchanged(first.id, stateOf(pushed('self', 7, 5, 'suspect')), '')
    exchanges.exchanged(second.id, stateOf(), '')
    t.deepEqual(take('exchange'), [])
    if (replies) ack(7)
    pass(3000)
    t.is(take('exchange').length, replies ? 0 : 3)
  }
})

test('a node that is alone calls five seeds again, and a member one, from a random start', t => {
  for (const [names, ms, hosts] of [['', 1000, [6, 7, 8, 9, 4]], ['a', 60_000, [6]]]) {
    const { pass, sync, take } = partsOf(names, { random: () => 2 })
    for (let n = 0; n < 2; n += 1) sync.join([4, 5, 6, 7, 8, 9].map(at))
    sync.addSeed(at(9))
    take('exchange')
    pass(ms)
    t.deepEqual(take('exchange').map(({ to }) => to), hosts.map(at))
  }
})

test('periodic exchanges start at random times, and one in each interval goes to a dead member', t => {
  for (const [chance, reconnects] of [[300, 2], [301, 0], [302, 0]]) {
    const { counters, membership, pass, sync, take } = partsOf('abc', { random: () => chance })
    membership.dead(dead('a', 5, 'b'), null)
    sync.start()
    pass(chance - 1)
    t.deepEqual(take('exchange'), [])
    pass(1001)
    t.deepEqual(take('exchange').map(({ message }) => message.join), [false, ...Array(reconnects).fill(true)])
    t.is(counters.reconnects, reconnects)
  }
})
