// What is stored, reported and passed on when a member changes.
import test from 'ava'
import { ACCUSED_INCARNATION_MAX, CLAIMED_INCARNATION_MAX, PROTOCOL_VERSIONS } from './claims.ts'
import { countMembers } from './context.ts'
import { partsOf, START_MS } from './parts.test-kit.ts'
import { alive, at, dead, pushed, suspect } from './swim.test-kit.ts'

test('each change of a member is stored, reported and passed on', t => {
  const { context, counted, gossip, members, membership, pass, sent, take } = partsOf('a')
  const a = members.get('a')
  t.false(a.hasBeenGone)
  for (const [message, change, replies] of [
    [alive('a', 2, 6, 'new'), 'updated: announced by the node', []],
    [suspect('a', 7, 'self'), 'suspected: no ack received', ['suspect 2']],
    [alive('a', 2, 8, 'new'), 'recovered: announced by the node', []],
    [dead('a', 9, 'b'), 'failed: reported by b', ['dead 2']],
    [{ ...alive('a', 9, 10), versions: { ...PROTOCOL_VERSIONS, protocolMin: 5 } }, 'joined: announced by the node', []],
    [dead('a', 11, 'a'), 'left: announced by the node', []],
    [alive('a', 9, 12), 'joined: announced by the node', []],
    [dead('a', 13, 'a'), 'left: announced by the node', []],
  ]) {
    pass(1)
    membership[message.type](message, at(9))
    t.deepEqual(take('member').map(effect => `${effect.change}: ${effect.reason}`), [change])
    t.deepEqual([gossip(), sent(), a.incarnation], [[message], replies, message.incarnation])
    t.is(a.stateSinceMs, change.startsWith('updated') ? START_MS : context.nowMs)
  }
  t.deepEqual([members.at(at(2)), members.at(at(9)), a.hasBeenGone], [undefined, a, true])
  t.deepEqual(counted(), { suspicions: 1, deaths: 1, departures: 2 })
})

test('outdated and excessive incarnations are counted', t => {
  for (const [message, counts, replies = []] of [
    [alive('a', 2, 5), { aliveStale: 1 }],
    [alive('b', 3, 0), { aliveStale: 1 }],
    [alive('a', 2, CLAIMED_INCARNATION_MAX), {}],
    [alive('a', 2, CLAIMED_INCARNATION_MAX + 1), { aliveAboveLimit: 1 }],
    [dead('a', 4, 'b'), { accusationsStale: 1, accusersAnswered: 1 }, ['alive 9']],
    [dead('a', ACCUSED_INCARNATION_MAX, 'b'), { deaths: 1 }, ['dead 2']],
    [dead('a', ACCUSED_INCARNATION_MAX + 1, 'b'), { accusationsAboveLimit: 1 }],
  ]) {
    const { counted, membership, sent } = partsOf('a')
    membership[message.type](message, at(9))
    t.deepEqual([counted(), sent()], [counts, replies])
  }
})

test('a member that was just heard is only informed that another node regards it as dead', t => {
  const { changes, members, membership, sent } = partsOf('a')
  members.get('a').heardMs = START_MS - 1500
  membership.merge([pushed('a', 2, 4, 'dead'), pushed('a', 2, 5, 'dead')])
  t.deepEqual([changes(), sent()], [[], ['suspect 2']])
})

test('a member that is gone counts for 30 seconds, and one that left is forgotten after a day', t => {
  const { changes, context, counters, gossip, members, membership, pass } = partsOf('abc')
  for (const name of 'abab') membership.dead(dead(name, 5, 'a'), null)
  t.deepEqual(changes(), ['left a', 'failed b'])
  for (const [ms, count, reported] of [[30_000, 4, []], [86_370_000, 2, []], [1, 2, ['forgotten a']]]) {
    pass(ms)
    membership.sweep()
    t.deepEqual([countMembers(context), changes()], [count, reported])
  }
  t.deepEqual([members.at(at(2)), gossip(), counters.membersForgotten], [undefined, [dead('b', 5, 'a')], 1])
})

test('an address belongs to its latest member, and a host to its only live one', t => {
  const { members, membership, pass } = partsOf('ab')
  membership.alive(alive('c', 2, 5), null)
  t.is(members.aloneAt(at(2).host), undefined)
  membership.dead(dead('b', 5, 'c'), null)
  pass(1)
  membership.dead(dead('a', 5, 'c'), null)
  t.deepEqual([members.aloneAt(at(2).host).name, members.oldestGone().name], ['c', 'b'])
  members.delete(members.get('a'))
  t.deepEqual([members.at(at(1)).name, members.at(at(2)).name], ['self', 'c'])
})

test('each round of probes has every member once, in a new order', t => {
  const { members } = partsOf('abcdef')
  const rounds = Array.from({ length: 3 }, () => Array.from({ length: 6 }, () => members.nextToProbe().name))
  t.is(new Set(rounds.map(String)).size, 3)
  for (const round of rounds) t.is(round.sort().join(''), 'abcdef')
})
