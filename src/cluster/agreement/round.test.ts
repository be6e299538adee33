// How long a round waits, and how its failure is explained.
import test from 'ava'
import { sleep } from '../../base/clock.ts'
import { describeShortfall } from './errors.ts'
import { DismissedError } from './parts.ts'
import { runRound } from './round.ts'
import { measuringStalls } from './stalls.ts'
import { Group, refused, silent, votersOf } from './voters.test-kit.ts'

for (const [name, tookMs, { isDown = false, isWorking = false, ...spec }] of [
  ['a silent node until the deadline', 3000, {}],
  ['a node that is down for a second', 1000, { isDown: true }],
  ['a node that is down until the deadline, on request', 3000, { isDown: true, awaitsDown: true }],
  ['a working node beyond the deadline', 5000, { isWorking: true }],
  ['no node that it does not need', 0, { isEnough: () => true }],
  ['no node if it asks none', 0, { nodes: [] }],
]) {
  test(`a round waits for ${name}`, async t => {
    const { clock, group } = new Group('')
    const call = (_to, _request, onPending) => {
      if (isWorking) onPending()
      return sleep(clock, 5000)
    }
    const round = runRound({ call, clock, isDown: () => isDown }, { nodes: ['a'], deadlineMs: clock.nowMs() + 3000,
      isEnough: () => false, ...spec })
    t.like(await group.finish(round), { tookMs })
  })
}

test('a dismissal ends a round at once, and leaves no timer', async t => {
  const { clock, group } = new Group('')
  const calls = { a: refused, b: () => Promise.reject(new DismissedError('dismissed')), c: silent }
  const round = await group.finish(
    runRound({ call: to => calls[to](), clock }, { nodes: ['a', 'b', 'c'], isEnough: () => false }),
  )
  t.like(round, { dismissedBy: 'b', tookMs: 0, unreachable: new Set('a'),
    failures: new Map([['a', 'connection refused'], ['b', 'dismissed']]) })
  t.is(clock.run(200_000), 0)
})

test('a node is stalled if it has lost a second, and a quarter of the time', async t => {
  for (const [runMs, stalledMs, isStalled] of [[0, 999, false], [2900, 1000, true], [3000, 1000, false]]) {
    const { clock } = new Group('')
    await measuringStalls(clock, async stalls => {
      clock.leap(100 + stalledMs)
      clock.advance(runMs)
      t.like(stalls, { stalledMs, isStalled, elapsedMs: 100 + stalledMs + runMs })
    })
    t.is(clock.run(200_000), 0)
  }
})

test('an error names the cause of a shortfall', t => {
  const names = { isDown: () => false, isUp: node => node === 'b', nameOf: node => node === 'b' ? 'B' : node }
  const describe = (replied, { isStalled = false, asked = votersOf('abc'), needsAll, ...round } = {}) => {
    const replies = new Map(votersOf(replied).map(voter => [voter.node, voter]))
    return describeShortfall(names, { asked, needsAll,
      round: { replies, failures: new Map(), unreachable: new Set(), ...round } }, { isStalled, stalledMs: 4000,
      elapsedMs: 8000 })
  }
  t.regex(describe('a'), /needs 2 of 3 .*: B \(no reply\), c \(no contact yet\); check .* of B and/)
  t.regex(describe('a', { failures: new Map([['b', 'disk full; free space']]) }), /B \(disk full\)/)
  t.regex(describe('ab'), /too slow or too busy/)
  t.regex(describe('ab', { needsAll: true }), /needs 3 of 3/)
  t.regex(describe('', { asked: [] }), /has lost its state/)
  t.regex(describe('a', { dismissedBy: 'b' }), /B no longer regards/)
  for (const replied of ['a', 'ab']) t.regex(describe(replied, { isStalled: true }), /stalled for 4 of the last 8/)
  t.regex(describe('a', { isStalled: true, unreachable: new Set('bc') }), /needs 2 of 3/)
})
