// Two addresses for one name: a node that has moved, or two nodes.
import test from 'ava'
import { partsOf } from './parts.test-kit.ts'
import { alive, at, Bench, dead } from './swim.test-kit.ts'

for (const [name, incarnation, acks, host, counts] of [
  ['moves if only the new address replies', 6, [[9]], 9, { addressesMoved: 1 }],
  ['stays if the claim is not newer', 5, [[9]], 2],
  ['stays if the reply comes from elsewhere', 6, [[9, 8]], 2],
  ['stays if both addresses reply, and each learns of the other', 6, [[9], [2]], 2, { conflicts: 1 }],
]) {
  test(`a member ${name}`, t => {
    const { ack, contests, counted, members, pass, sent, take } = partsOf('a')
    contests.open(alive('a', 9, incarnation), members.get('a'))
    t.like(take('contest'), [{ address: at(9) }])
    pass(1)
    for (const hosts of acks) ack(...hosts)
    pass(999)
    t.deepEqual([members.get('a').address, counted()], [at(host), { contests: 1, ...counts }])
    if (acks.length === 2) t.deepEqual(sent(), ['ping 9', 'ping 2', 'alive 9', 'alive 2'])
  })
}

test('a member that leaves during the contest returns at the new address', t => {
  const { ack, contests, members, membership, pass } = partsOf('a')
  contests.open(alive('a', 9, 6), members.get('a'))
  pass(1)
  for (const host of [2, 9]) ack(host)
  membership.dead(dead('a', 5, 'a'), null)
  pass(999)
  t.like(members.get('a'), { state: 'alive', address: at(9) })
})

test('further claims for a name wait, and then the last one is checked', t => {
  const { contests, members, membership, pass, take, timers } = partsOf('a')
  membership.onElsewhere = (claim, held) => contests.open(claim, held)
  for (const host of [7, 8, 9]) contests.open(alive('a', host, 6), members.get('a'))
  pass(3999)
  t.like(take('contest'), [{ address: at(7) }])
  pass(4001)
  t.like(take('contest'), [{ address: at(9) }])
  t.is(timers.nextMs(), Infinity)
})

test('at most 64 names are contested at once', t => {
  const { contests, counted, members } = partsOf('a')
  for (let n = 0; n < 67; n += 1) contests.open(alive(`n${n % 65}`, 9, 6), members.get('a'))
  t.deepEqual(counted(), { contests: 64, contestsFull: 1 })
})

test('of two nodes with one name the newer one waits, or that with the higher address', t => {
  for (const [host, incarnation, waits] of [[9, 4, true], [0, 6, false], [0, 5, true], [9, 5, false]]) {
    const { ack, contests, context, gossip, pass, sent, take } = partsOf('a')
    contests.openOwn(alive('self', host, incarnation))
    ack(host)
    pass(1000)
    t.like(take('conflict'), [{ role: waits ? 'waiting' : 'holder', there: at(host) }])
    t.deepEqual([context.phase, sent().at(-1), gossip()],
      waits ? ['waiting', 'dead 2', []] : ['member', `alive ${host}`, []])
  }
})

test('a silent claim to the own name is refuted, unless the node is leaving', t => {
  for (const [phase, incarnation] of [['member', 9], ['leaving', 5]]) {
    const { contests, context, counted, pass, self } = partsOf()
    for (const host of [8, 9]) contests.openOwn(alive('self', host, 8))
    context.phase = phase
    pass(1000)
    t.deepEqual([self.incarnation, counted()], [incarnation, { contests: 1 }])
  }
})

test('a waiting node is silent, and joins again when the holder has missed two checks', t => {
  const bench = new Bench([['a', 2, 5]])
  bench.hear(at(2), alive('self', 9, 1))
  bench.runFor(1000, true)
  t.is(bench.swim.nextMs(), bench.nowMs + 10_000)
  bench.hear(at(2), alive('a', 2, 6))
  t.like(bench.step({ type: 'stream', id: 1, message: { type: 'ping', node: 'self' } }), [{ message: null }])
  bench.runFor(29_999)
  t.deepEqual([bench.swim.phase, bench.state('a'), bench.swim.counters.messagesIgnored], ['waiting', undefined, 2])
  bench.effects = []
  bench.runFor(1)
  t.like(bench.effects, [{ type: 'exchange', to: at(9) }, { type: 'read-all' }])
  bench.hear(at(2), alive('self', 9, 1))
  t.is(bench.swim.counters.contests, 2)
})
