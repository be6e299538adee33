// The whole agreement without gossip: when a manager may write alone, how changes end, and how the voters change.
import test from 'ava'
import { sleep } from '../../base/clock.ts'
import { peer } from '../tables/pair.test-kit.ts'
import { markOf } from '../tables/rows.ts'
import { writeOf } from './managers.test-kit.ts'
import { DismissedError } from './parts.ts'
import { Group, headOf, isPending, refused, silent, votersOf } from './voters.test-kit.ts'

const withoutVoters = (names = 'abc') => new Group(names, headOf('', 0)).start()
const read = one => one.agreement.change(() => ({ writes: [], result: () => one.read('x') }))
const force = (one, hasHistory) =>
  one.agreement.force(() => ({ writes: [writeOf('forced', 1)], result: () => 7 }), hasHistory)

test('a manager writes alone only if nothing shows that the cluster has voters', async t => {
  const { a, b, c } = withoutVoters()
  t.false(a.agreement.isRequired)
  a.wasVoter = true
  b.write([writeOf('voters', { position: 1, voters: votersOf('abc') })])
  await c.accept(1, a.entry('x', votersOf('abc')))
  for (const { agreement } of [a, b, c]) t.true(agreement.isRequired)
  t.deepEqual(b.agreement.voters, votersOf('abc'))
  a.write([writeOf('voters', { position: 2, voters: [] })])
  t.false(a.agreement.isRequired)
})

test('a direct change needs a manager with trusted tables, and is acknowledged after its sync', async t => {
  const { a } = withoutVoters('ab')
  t.is(await a.put('x'), 'x')
  a.syncRows = silent
  t.true(await isPending(a.put('y')))
  a.whyNotAlone = () => 'rows are missing'
  await t.throwsAsync(a.put('z'), { message: /not made: rows are missing/ })
  a.isManager = () => false
  await t.throwsAsync(a.put('z'), { message: /worker/ })
  t.deepEqual([await read(a), a.read('z'), a.read('voters')], [1, null, null])
})

test('a read sees every acknowledged change, and only writes count as latency', async t => {
  const { a, c, group } = new Group().start()
  let samples = 0
  a.agreement.latency.add = () => samples += 1
  group.down = 'c'
  const change = a.put('x')
  t.false(a.agreement.isIdle)
  await change
  t.is(samples, 1)
  t.is(await group.finish(read(a)), 1)
  t.deepEqual([samples, a.counters.entries, a.agreement.isIdle], [1, 1, true])
  group.down = 'a'
  t.is(await group.finish(read(c)), 1)
})

test('without a majority, only the change that was proposed has an unknown outcome', async t => {
  const { a, group } = new Group().start()
  group.intercept = (to, { type }) => to !== 'a' && type === 'accept' ? refused() : undefined
  const results = await group.finish(Promise.allSettled([a.put('x'), a.put('y')]))
  t.deepEqual(results.map(({ reason }) => reason.facts.outcome), ['unknown', 'unchanged'])
  t.true(group.tookMs >= 8000 && group.tookMs < 9000)
  group.down = 'bc'
  await t.throwsAsync(group.finish(a.put('z')), { message: /not made/ })
  t.is(group.tookMs, 0)
})

test('a change is retried while a majority is possible', async t => {
  const { a, clock, group } = new Group().start()
  group.down = 'c'
  group.intercept = to => to === 'b' ? refused() : undefined
  clock.after(2000, () => group.intercept = () => {})
  t.is(await group.finish(a.put('x')), 'x')
})

test('a change that is always outbid fails after two minutes', async t => {
  const { a, b, c, clock, group } = new Group().start()
  group.intercept = (to, { ballot }) =>
    to === 'a' ? undefined : sleep(clock, 5000).then(() => ({ b, c })[to].prepare(ballot.round + 1))
  await t.throwsAsync(group.finish(a.put('x')), { message: /too slow or too busy/ })
  t.true(group.tookMs >= 120_000 && group.tookMs < 127_000)
})

test('a change that loses its position is planned again, unless the winner is unknown', async t => {
  for (const isKnown of [true, false]) {
    const { a, b, c, group } = new Group()
    a.start()
    await a.put('first')
    await b.acceptor.fetch('a')
    if (isKnown) b.learn('other')
    else b.acceptor.jump(headOf('abc', 99))
    await c.acceptor.fetch('b')
    const change = group.finish(a.put('x'))
    if (isKnown) t.deepEqual([await change, a.read('x'), a.read('other')], ['x', 1, 1])
    else await t.throwsAsync(change, { message: /unknown.*too far behind/ })
  }
})

test('a stopping daemon fails its changes, and forces nothing', async t => {
  const { a, group } = new Group().start()
  group.intercept = () => {
    a.agreement.close()
    return refused()
  }
  await t.throwsAsync(group.finish(a.put('x')), { message: /stopping/ })
  await t.throwsAsync(group.finish(force(a)), { message: /stopping/ })
  group.intercept = () => {}
  await t.throwsAsync(group.finish(a.put('x')), { message: /stopping/ })
})

test('a copy needs a majority, and is retried for eight seconds', async t => {
  const { a, b, group } = new Group().start()
  group.down = 'c'
  await group.finish(a.agreement.replicate('keys'))
  t.deepEqual(b.copied, ['keys from a'])
  b.copy = refused
  await t.throwsAsync(group.finish(a.agreement.replicate('keys')), { message: /unknown/ })
  t.is(group.tookMs, 8000)
  t.false(await isPending(withoutVoters().a.agreement.replicate('keys')))
})

test('maintenance saves the head, and completes an entry that stays open', async t => {
  const { a, b, group } = new Group().start()
  await a.agreement.maintain()
  await a.accept(1, b.entry('x'))
  group.down = 'b'
  await a.agreement.maintain()
  t.deepEqual([group.requests, a.agreement.isIdle], [[], false])
  await group.finish(a.agreement.maintain())
  await a.agreement.maintain()
  t.deepEqual(a.votes.head.ids, ['x'])
})

test('voting starts when three managers are up and the tables are trusted', async t => {
  const { a, group } = withoutVoters()
  group.electorate.allowsPositions = true
  group.down = 'c'
  t.false(a.agreement.isUnsettled)
  await group.finish(a.agreement.settle())
  group.down = ''
  a.whyNotAlone = () => 'rows are missing'
  await a.agreement.maintain()
  t.deepEqual(group.requests, [])
  a.whyNotAlone = () => null
  group.intercept = () => void t.true(a.agreement.isRequired)
  await group.finish(a.agreement.maintain())
  t.like(a.read('voters'), { voters: votersOf('abc'), starts: [{ position: 1, after: 0 }] })
  t.false(a.agreement.isUnsettled)
  group.electorate.allowsPositions = false
  await group.finish(a.agreement.maintain())
  t.deepEqual(a.read('voters'), { position: 2, voters: votersOf('abc') })
})

test('a manager that accepted the first voters writes alone again only when their proposer has given up', async t => {
  const { a, b, group } = withoutVoters()
  group.intercept = (to, { type }) => to === 'c' && type === 'accept' ? refused() : undefined
  await t.throwsAsync(group.finish(a.agreement.settle()), { message: /not made/ })
  t.true(group.tookMs >= 8000)
  group.down = 'a'
  await t.throwsAsync(group.finish(b.put('x')), { message: /needs 3 of 3/ })
  t.is(group.tookMs, 0)
  group.down = ''
  t.is(await group.finish(b.put('x')), 'x')
  for (const { agreement } of [a, b]) t.false(agreement.isRequired)
})

test('a manager that has lost its votes must be admitted by a majority of the others', async t => {
  const { a, group } = new Group().start()
  t.false(a.agreement.hasLostVotes)
  Object.assign(a, { votes: null, wasVoter: true }).start()
  group.down = 'bc'
  await t.throwsAsync(group.finish(a.put('x')), { message: /has lost its state/ })
  t.is(group.tookMs, 8000)
  group.down = 'c'
  await t.throwsAsync(group.finish(a.put('x')), { message: /A \(its state was lost/ })
  t.is(group.tookMs, 0)
  t.like(a.agreement, { hasLostVotes: true, isUnsettled: true })
  group.down = ''
  await group.finish(a.put('x'))
  t.false(a.agreement.hasLostVotes)
})

test('a manager resigns only through a majority, and two voters write directly', async t => {
  const { a, b, group } = new Group('abcd').start()
  group.down = 'bcd'
  await t.throwsAsync(group.finish(a.agreement.resign()))
  t.false(a.agreement.isUnsettled)
  group.down = ''
  await group.finish(a.agreement.resign())
  t.deepEqual(a.agreement.voters, votersOf('bcd'))
  await group.finish(Promise.all([b.agreement.resign(), b.put('x')]))
  t.deepEqual([b.agreement.isRequired, b.read('x')], [false, 1])
})

test('a forced cluster keeps the chosen and the accepted entries of the reachable managers', async t => {
  const { a, b, group } = new Group('abcde')
  group.electorate.allowsPositions = true
  b.learn('chosen')
  await b.accept(1, b.entry('accepted'))
  a.start()
  group.down = 'de'
  await t.throwsAsync(group.finish(force(a)), { message: /majority of the managers is reachable/ })
  group.down = 'cde'
  t.deepEqual([await group.finish(force(a)), group.tookMs], [7, 0])
  t.deepEqual(['chosen', 'accepted', 'forced'].map(key => a.read(key)), [1, 1, 1])
  t.like(a.read('voters'), { position: a.synced.head.position, starts: [{ after: 2 }] })
})

test('a forced cluster without a history voids no position, and an older node ends the order', async t => {
  const { a, group } = withoutVoters('ab')
  group.electorate.allowsPositions = true
  await force(a, false)
  const { position, starts } = a.read('voters')
  t.deepEqual([starts[0].after, a.synced.head.position, group.requests], [position - 1, position, []])
  group.electorate.allowsPositions = false
  await a.agreement.maintain()
  t.deepEqual(a.read('voters'), { position: position + 1, voters: [] })
})

test('a cluster is forced by a manager in office, after three seconds of silence', async t => {
  const { a, group } = new Group().start()
  group.intercept = () => Promise.reject(new DismissedError())
  await t.throwsAsync(group.finish(force(a)), { message: /no longer regards/ })
  group.intercept = () => Promise.reject(new Error('no reply'))
  await t.throwsAsync(group.finish(force(a)), { message: /not down: B, C;/ })
  a.isUp = () => false
  await group.finish(force(a))
  t.is(group.tookMs, 3000)
  a.isManager = () => false
  await t.throwsAsync(force(a), { message: /worker/ })
})

test('each entry gives its rows the next position, and the proposer sends them at once', async t => {
  const { a, b, group } = withoutVoters()
  group.electorate.allowsPositions = true
  for (const { bench } of [a, b]) bench.peers(peer('worker'))
  await group.finish(a.agreement.settle())
  for (const [one, key, position] of [[a, 'x', 2], [b, 'y', 3]]) {
    a.bench.sent = []
    b.bench.sent = []
    await group.finish(one.put(key))
    t.deepEqual(markOf(one.rows.current(writeOf(key, 1))), { position, isAgreed: true })
    t.deepEqual([a.bench.sent.length, b.bench.sent.length], [1, 0])
  }
  t.like(b.counters, { forwarded: 1, ballots: 0 })
})

test('a change that turns the voting on is its first entry', async t => {
  const { a, group } = withoutVoters()
  a.electorate = writes => ({ ...group.electorate, isEnabled: writes.some(({ key }) => key === 'mode') })
  await a.put('x')
  t.deepEqual(group.requests, [])
  t.deepEqual([await group.finish(a.put('mode')), a.counters.entries, a.agreement.voters], ['mode', 0, votersOf('abc')])
})

test('the wait for a silent leader does not shorten the time of a change', async t => {
  const { a, b, clock, group } = new Group().start()
  await a.put('x')
  group.intercept = (_, { type }) => type === 'turn' ? sleep(clock, 5000).then(refused) : refused()
  await t.throwsAsync(group.finish(b.put('y')), { message: /not made/ })
  t.true(group.tookMs >= 13_000 && group.tookMs < 14_000)
})

test('a change succeeds without replies if gossip shows that it was chosen', async t => {
  const { a, group } = new Group().start()
  group.intercept = (_, { entry }) => {
    if (entry === undefined) return
    a.rows.adopt(entry.rows)
    group.down = 'bc'
    return refused()
  }
  t.is(await group.finish(a.put('x')), 'x')
  await a.agreement.maintain()
  t.is(a.votes.head.position, 2)
})

test('a failed change is not proposed again, and an unexpected error reaches the command', async t => {
  const { a, group } = new Group().start()
  group.intercept = (_, { type }) => type === 'accept' ? refused() : undefined
  await t.throwsAsync(group.finish(a.put('x')))
  group.intercept = () => {}
  await group.finish(a.put('y'))
  t.is(a.read('x'), null)
  a.mayVote = () => {
    throw new Error('unexpected')
  }
  await t.throwsAsync(group.finish(a.put('z')), { message: 'unexpected' })
})

test('a series of changes needs phase 1 once', async t => {
  const { a, group } = new Group().start()
  await a.put('x')
  await a.agreement.change(() => ({ writes: [], isPreliminary: true }))
  await a.put('y')
  t.deepEqual(group.requests.filter(request => request.endsWith('b')), ['prepare b', 'accept b', 'accept b'])
})

test('a manager without votes follows the first newer head, without waiting for the others', async t => {
  const { a, group } = new Group('abcde').start()
  Object.assign(a, { votes: null, wasVoter: true }).start()
  group.intercept = to => to === 'e' ? silent() : undefined
  await group.finish(a.put('x'))
  // Only its first phase 1 waits.
  t.is(group.tookMs, 1000)
})

test('a demoted manager that promotes itself is refused at once', async t => {
  const { a, group } = new Group().start()
  a.isManager = () => false
  a.electorate = writes => ({ ...group.electorate, managers: writes.length > 0 ? [...'abc'] : [...'bc'] })
  let runs = 0
  const change = a.agreement.change(() => {
    if (++runs > 10) throw new Error('it is planned again and again')
    return { writes: [writeOf('role', 'manager')] }
  })
  await t.throwsAsync(change, { message: /worker/ })
})
