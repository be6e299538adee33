// The leases that one node grants, and what the replies to a request decide.
import test from 'ava'
import { Grants } from './grants.ts'
import { outcomeOf } from './round.ts'
import { goneAfterMs, leaseMs, lifetimeSeconds, lifetimeWithin } from './timings.ts'
import { precedes, turnDelayMs } from './turns.ts'

function start(saved = [], isWritable = true) {
  const saves = []
  const grants = new Grants({ nowMs: 0, seconds: 3, saved, counters: {},
    save: list => isWritable && saves.push(list) > 0 })
  const ask = (nowMs, node, { seconds = 3, heldSinceMs = 0, hasMajorityRule = true, address = 'ip' } = {}) => {
    const [{ isUnsaved, verdict }] = grants.request(nowMs, node, nowMs, [{ address, seconds, heldSinceMs }],
      () => hasMajorityRule)
    return isUnsaved && verdict !== 'refused' ? 'unsaved' : verdict
  }
  return { ask, grants, saves }
}

test('a lease outlasts the address, however late the kernel removes it', t => {
  t.deepEqual([lifetimeSeconds(1.5), goneAfterMs(3), goneAfterMs(70), leaseMs(3)], [5, 4250, 80_250, 4500])
  t.deepEqual([9000, 4250, 4249, 2249, 0].map(ms => lifetimeWithin(ms, 3)), [3, 3, 2, 0, 0])
})

test('an address is granted to one node, until its lease ends or that node returns it', t => {
  const { ask, saves } = start()
  t.deepEqual([ask(5000, 'a'), ask(9499, 'b', { heldSinceMs: 9 }), ask(9500, 'b')], ['granted', 'refused', 'granted'])
  ask(9600, 'a', { seconds: 0 })
  t.is(ask(9600, 'c'), 'refused')
  ask(9700, 'b', { seconds: 0 })
  t.deepEqual([ask(9700, 'c'), saves], ['granted', []])
})

test('for one lease after its start, a daemon grants only renewals', t => {
  const { ask } = start()
  t.deepEqual([ask(4499, 'a'), ask(4499, 'b', { heldSinceMs: 1 }), ask(4499, 'b', { seconds: 0 }), ask(4500, 'a')], [
    'refused',
    'renewed',
    'renewed',
    'granted',
  ])
})

test('an overtaken request is recognized until one lease after the grant has ended', t => {
  const { ask, grants } = start()
  ask(5000, 'a')
  ask(14_000, 'b', { address: 'other' })
  t.deepEqual([['a', 5000], ['a', 5001], ['b', 1]].map(request => grants.isOutdated(...request, 'ip')), [true, false,
    false])
  ask(14_001, 'b', { address: 'other' })
  t.is(grants.of('ip'), undefined)
})

test('a long lease is saved before it is granted, and binds the next daemon', t => {
  const [{ ask, saves }, full] = [start(), start([], false)]
  t.is(ask(5000, 'a', { seconds: 70 }), 'granted')
  const next = start(saves[0])
  t.deepEqual([next.ask(80_499, 'b'), next.ask(80_500, 'b'), next.saves], ['refused', 'granted', [[]]])
  t.deepEqual([full.ask(5000, 'a', { seconds: 70 }), full.ask(5000, 'a', { address: 'other' })], ['unsaved', 'granted'])
})

test('a request from before a long grant cannot shorten it after a restart either', t => {
  const { ask, saves } = start()
  for (const nowMs of [5000, 5200]) ask(nowMs, 'a', { seconds: 70 })
  t.is(saves.length, 1)
  t.deepEqual([4999, 5201].map(round => start(saves[0]).grants.isOutdated('a', round, 'ip')), [true, false])
})

test('without a majority rule the later holder wins, and then the higher ID', t => {
  const verdicts = [['a', 11], ['c', 10], ['a', 10], ['c', 9], ['c', 0, 0]].map(([node, heldSinceMs, first = 10]) => {
    const { ask } = start()
    ask(5000, 'b', { heldSinceMs: first })
    return ask(5001, node, { heldSinceMs, hasMajorityRule: false })
  })
  t.deepEqual(verdicts, ['granted', 'granted', 'refused', 'refused', 'refused'])
})

for (const [name, voters, replies, outcome, context] of [
  ['half of the grants', 4, 'granted granted refused', 'open'],
  ['a majority of grants', 4, 'granted granted granted refused', 'granted'],
  ['half of the refusals', 4, 'refused refused', 'refused'],
  ['the grant of a removed node', 3, 'granted granted', 'open', { peers: new Set([2, 3]) }],
  ['a renewal for a lease that has ended', 3, 'granted renewed', 'open'],
  ['a renewal for a running lease', 3, 'granted renewed', 'granted', { isRenewal: true }],
  ['no majority rule and a missing reply', 0, 'granted granted granted', 'open'],
  ['no majority rule and all replies', 0, 'granted granted granted granted', 'granted'],
  ['no majority rule and silence', 0, 'granted', 'granted', { hasWaited: true }],
  ['no majority rule and one refusal', 0, 'granted granted refused', 'refused', { hasWaited: true }],
]) {
  test(`a request with ${name} is ${outcome}`, t => {
    const verdicts = new Map(replies.split(' ').entries())
    t.is(outcomeOf({ verdicts, voters }, { self: 0, peers: new Set([1, 2, 3]), ...context }), outcome)
  })
}

test('nodes ask 100 ms apart, and drained ones after all others', t => {
  const nodes = [...'abcdefghij'].sort((one, other) => precedes(one, other, 'ip') ? -1 : 1)
  t.deepEqual(nodes.map(node => turnDelayMs(node, 'ip', nodes, false)), [20, 120, 220, 320, 420, 520, 620, 720, 820,
    820])
  t.is(turnDelayMs(nodes[0], 'ip', nodes, true), 1620)
})
