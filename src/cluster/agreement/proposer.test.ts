// The rules of Paxos for a proposer, and the choice of the first voters.
import test from 'ava'
import { writeOf } from './managers.test-kit.ts'
import { emptyVotes } from './messages.ts'
import { DismissedError } from './parts.ts'
import { latestAccepted } from './proposer.ts'
import { ballot, Group, headOf, refused, silent, votersOf } from './voters.test-kit.ts'

const prepare = ({ proposer }) => proposer.prepare(Infinity)
const propose = (one, ...entry) => one.proposer.accept(one.head, one.entry(...entry), Infinity)
const activate = ({ proposer }) => proposer.activate(['a', 'b', 'c'], () => [writeOf('x', 1)], Infinity)

test('a proposer completes the entry with the highest accepted ballot', async t => {
  for (const rounds of [[3, 1, 2], [1, 3, 2], [2, 1, 3]]) {
    const { a, b, c } = new Group()
    for (const [n, one] of [a, b, c].entries()) await one.accept(rounds[n], one.entry(`round${rounds[n]}`))
    await a.prepare(4)
    t.is(await prepare(a), 'moved')
    t.deepEqual(a.head.ids, ['round3'])
  }
})

test('an entry that was accepted for another position is not completed', t => {
  const reply = { head: headOf('abc', 1), accepted: { ballot: ballot(1), entry: 'old' } }
  t.is(latestAccepted(headOf('abc', 2), [reply]), undefined)
})

for (const [names, down, isEnough] of [['abc', 'c', true], ['abc', 'bc', false], ['abcd', 'cd', false]]) {
  test(`${names.length - down.length} of ${names.length} voters are ${isEnough ? 'a' : 'no'} majority`, async t => {
    const { a, group } = new Group(names)
    group.down = down
    t.is(await prepare(a) === 'done', isEnough)
    group.down = ''
    await prepare(a)
    group.down = down
    t.is(await propose(a, 'x') === 'done', isEnough)
    t.is(a.read('x') === 1, isEnough)
  })
}

test('a voter that has lost its votes does not count', async t => {
  const { a, b, group } = new Group()
  b.votes = { ...emptyVotes('new'), head: a.head }
  b.start()
  await prepare(a)
  group.down = 'c'
  t.like(await propose(a, 'x'), { isOutbid: false })
  t.like(await prepare(a), { isOutbid: false })
})

test('a proposer that is outbid in either phase goes above the highest promise', async t => {
  const { a, b, c, group } = new Group()
  for (const one of [b, c]) await one.prepare(50)
  t.like(await prepare(a), { isOutbid: true })
  t.is(await prepare(a), 'done')
  t.is(a.votes.promised.round, 52)
  await b.prepare(90)
  group.intercept = to => to === 'c' ? silent() : undefined
  t.like(await group.finish(propose(a, 'x')), { isOutbid: true })
  t.is(await group.finish(prepare(a)), 'moved')
  await a.prepare(200)
  await group.finish(prepare(a))
  t.is(a.votes.promised.round, 201)
})

test('a ballot is not used again while its entry is undecided', async t => {
  const { a, group } = new Group()
  await prepare(a)
  const { round } = a.votes.promised
  group.down = 'bc'
  const outcome = propose(a, 'x')
  t.false(a.proposer.hasBallot)
  await outcome
  await prepare(a)
  t.true(a.votes.promised.round > round)
})

test('phase 1 holds for later entries, until the voters change or a higher ballot appears', async t => {
  const { a, clock } = new Group()
  await prepare(a)
  t.true(a.proposer.isPrepared)
  await propose(a, 'x')
  clock.advance(249)
  t.true(a.proposer.isPrepared)
  clock.advance(1)
  t.like(a.proposer, { isPrepared: false, hasBallot: true })
  await propose(a, 'y', votersOf('ab'))
  t.false(a.proposer.hasBallot)
  await prepare(a)
  t.is(a.counters.ballots, 1)
  await a.prepare(9)
  t.false(a.proposer.hasBallot)
})

test('a proposer catches up with the newest head before it proposes', async t => {
  const { a, b, c, group } = new Group()
  b.learn('x')
  c.learn('x', 'y')
  group.intercept = (_, { type }) => type === 'rows' ? refused() : undefined
  const { isOutbid, round } = await prepare(a)
  t.deepEqual([isOutbid, [...round.replies.keys()].sort(), [...round.failures]], [false, ['a', 'b'], [['c',
    'connection refused']]])
  group.intercept = () => {}
  t.is(await prepare(a), 'moved')
  t.deepEqual(a.head, c.head)
})

test('only the first round waits for more than a majority', async t => {
  const { a, group } = new Group()
  group.intercept = to => to === 'c' ? silent() : undefined
  for (const [run, ms] of [[prepare, 1000], [prepare, 0], [propose, 0]])
    t.deepEqual([await group.finish(run(a, 'x')), group.tookMs], ['done', ms])
})

test('a dismissed manager does not go on with a majority of the old voters', async t => {
  const { a, clock, group } = new Group()
  group.intercept = to =>
    to === 'c' ? new Promise((_, reject) => clock.after(100, () => reject(new DismissedError()))) : undefined
  t.like(await group.finish(prepare(a)), { round: { dismissedBy: 'c' } })
})

test('an entry from the future is abandoned only if the promises prove that it was not chosen', async t => {
  const { a, group } = new Group()
  a.bench.aheadMs = 3_600_000
  await a.accept(1, a.entry('x'))
  a.bench.aheadMs = 0
  group.down = 'c'
  t.like(await prepare(a), { isOutbid: false })
  t.not(a.votes.accepted, null)
  group.down = ''
  t.is(await prepare(a), 'done')
  t.is(a.votes.accepted, null)
})

test('the first voters get the rows of all managers', async t => {
  const { a, b, c } = new Group('abc', headOf('', 0))
  c.write([writeOf('direct', 1)])
  t.is(await activate(a), 'done')
  t.deepEqual(a.read('voters'), { position: 1, voters: votersOf('abc') })
  t.deepEqual([a.read('x'), b.read('x'), b.read('direct')], [1, null, 1])
  t.is(await activate(b), 'moved')
})

for (const lost of ['prepare', 'rows', 'accept']) {
  test(`the proposer of the first voters does not accept them if one manager misses ${lost}`, async t => {
    const { a, group } = new Group('abc', headOf('', 0))
    group.intercept = (to, { type }) => to === 'c' && type === lost ? refused() : undefined
    t.like(await activate(a), { needsAll: true })
    t.like(a.acceptor.votes, { accepted: null, head: { position: 0 } })
    await activate(a)
    t.is(a.counters.ballots, 2)
  })
}

test('the first voters are not chosen if their proposer has promised a higher ballot meanwhile', async t => {
  const { a, group } = new Group('abc', headOf('', 0))
  group.intercept = (_, { type }) => void (type === 'accept' && a.prepare(9))
  t.like(await activate(a), { needsAll: true })
  t.is(a.read('x'), null)
})

test('two proposers never have the same ballot', async t => {
  const { a, b } = new Group()
  const [first, second] = await Promise.all([a, b].map(({ proposer }) => proposer.ask([], Infinity)))
  t.notDeepEqual(first.ballot, second.ballot)
})
