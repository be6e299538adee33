// The rules of Paxos for one voter, and how it catches up.
import test from 'ava'
import { writeOf } from './managers.test-kit.ts'
import { compareBallots, headAfter } from './messages.ts'
import { decodeRows } from './rows.ts'
import { ballot, Group, headOf, isPending, votersOf } from './voters.test-kit.ts'

test('ballots are ordered by round, then by proposer', t => {
  const ordered = [ballot(1, 'b'), ballot(2, 'a'), ballot(2, 'b')]
  for (const [i, one] of ordered.entries())
    for (const [j, other] of ordered.entries()) t.is(Math.sign(compareBallots(one, other)), Math.sign(i - j))
})

test('a promise is never lowered, and rules out lower ballots', async t => {
  const { a } = new Group()
  await a.prepare(5)
  t.like(await a.prepare(4), { promised: ballot(5) })
  t.like(await a.accept(4, a.entry('x')), { isAccepted: false })
  t.is(a.votes.accepted, null)
  t.like(await a.accept(5, a.entry('x')), { isAccepted: true })
})

test('accepting raises the promise, so a lower ballot cannot replace the entry', async t => {
  const { a } = new Group()
  const entry = a.entry('x')
  await a.accept(5, entry)
  t.like(await a.accept(4, a.entry('y')), { isAccepted: false, promised: ballot(5) })
  t.like(await a.prepare(6), { accepted: { ballot: ballot(5), entry } })
  t.is(a.read('x'), null)
})

for (const type of ['prepare', 'accept']) {
  test(`no reply to ${type} is sent before the vote is on disk, also if the request is repeated`, async t => {
    const { a } = new Group()
    const [sync, entry] = [Promise.withResolvers(), a.entry('x')]
    const vote = () => type === 'prepare' ? a.prepare(1) : a.accept(1, entry)
    a.syncVotes = () => sync.promise
    const replies = [vote(), vote()]
    t.true(await isPending(Promise.race(replies)))
    sync.resolve()
    t.false(await isPending(Promise.all(replies)))
  })
}

test('a sync covers only the votes that were saved before it started', async t => {
  const { a } = new Group()
  const first = a.prepare(1)
  a.syncVotes = () => Promise.reject(new Error('I/O error'))
  await t.throwsAsync(a.prepare(2), { message: 'I/O error' })
  await first
  await t.throwsAsync(a.prepare(2), { message: 'I/O error' })
})

test('a vote that cannot be saved is not cast, and a repeated promise needs no disk', async t => {
  const { a } = new Group()
  await a.prepare(1)
  a.save = a.syncVotes = () => {
    throw new Error('disk full')
  }
  await t.throwsAsync(a.prepare(2), { message: 'disk full' })
  t.like(await a.prepare(1), { promised: ballot(1) })
})

test('a node that may have deleted rows does not vote', async t => {
  const { a } = new Group()
  a.mayVote = () => false
  await t.throwsAsync(a.prepare(1), { message: /still comparing/ })
})

test('a voter fetches all earlier entries before it accepts, and accepts nothing for a decided position', async t => {
  const { a, b } = new Group()
  b.learn('x', 'y')
  t.like(await a.accept(1, b.entry('z'), b.head), { isAccepted: true, head: b.head })
  t.deepEqual(['x', 'y', 'z'].map(key => a.read(key)), [1, 1, null])
  t.like(await a.accept(2, b.entry('late'), headOf('abc')), { isAccepted: false })
  a.acceptor.learn(headOf('abc'), b.entry('late'))
  t.deepEqual([a.head, a.read('late')], [b.head, null])
})

test('an accepted entry takes effect only if a newer head names it', async t => {
  const { a, b, c, group } = new Group()
  const chosen = c.entry('x')
  await a.accept(2, chosen)
  await b.accept(1, c.entry('lost'))
  c.acceptor.learn(c.head, chosen)
  await a.acceptor.catchUp('c', c.head)
  t.deepEqual([a.read('x'), group.requests], [1, []])
  await b.acceptor.catchUp('c', c.head)
  t.deepEqual([b.read('x'), b.read('lost'), b.acceptor.votes.accepted], [1, null, null])
})

test('gossip proves that an entry was chosen, or that the voting has ended', async t => {
  const { a, b } = new Group()
  const entry = b.entry('x')
  await a.accept(1, entry)
  a.rows.adopt(entry.rows)
  t.deepEqual(a.head, headAfter(b.head, entry))
  for (const [position, names, expected] of [[2, '', 3], [9, 'abcd', 3], [9, '', 0]]) {
    a.write([writeOf('voters', { position, voters: votersOf(names) })])
    t.is(a.head.voters.length, expected)
  }
  a.acceptor.saveHead()
  t.like(a.synced, { head: { position: 9 } })
})

test('a learned head is saved once, without a sync', async t => {
  const { a } = new Group()
  a.learn('x')
  a.acceptor.saveHead()
  t.deepEqual([a.votes.head, a.synced], [a.head, null])
  a.votes = null
  a.acceptor.saveHead()
  t.is(a.votes, null)
})

test('an entry from the future is neither accepted nor learned', async t => {
  const { a, b } = new Group()
  b.bench.aheadMs = 3_600_000
  await t.throwsAsync(a.accept(1, b.entry('x')), { message: /in the future/ })
  t.throws(() => a.acceptor.learn(a.head, b.entry('x')), { message: /in the future/ })
  t.like(a.acceptor.votes, { accepted: null, head: { position: 1 } })
})

test('a vote is withdrawn only for the same entry, up to the given ballot', async t => {
  const { a } = new Group()
  await a.accept(5, a.entry('x'))
  a.acceptor.abandon(a.entry('y'), ballot(5))
  a.acceptor.abandon(a.entry('x'), ballot(4))
  t.not(a.votes.accepted, null)
  a.acceptor.abandon(a.entry('x'), ballot(5))
  t.is(a.votes.accepted, null)
})

test('a voter sends the missed entries if it has them, and otherwise all rows', async t => {
  const { a } = new Group()
  const keysSince = async since => {
    const { page } = await a.handle('b', { type: 'rows', since, after: null })
    return page.rows.flatMap(decodeRows).map(({ row }) => row.key).join('')
  }
  a.write([writeOf('w', 1)])
  a.learn('x', 'y')
  t.deepEqual(await Promise.all([null, 0, 1, 2, 3, 4].map(keysSince)), ['wxy', 'wxy', 'xy', 'y', '', 'wxy'])
  a.acceptor.jump(headOf('abc', 9))
  t.is(await keysSince(8), 'wxy')
})

test('a fetch ends at the head of its first page, never moves back, and fails if the sender does', async t => {
  const { a, group } = new Group()
  const fetch = (first, second) => {
    group.intercept = async (_, { after }) => ({ head: headOf('abc', after === null ? first : second),
      page: { rows: [], next: after === null ? 'k' : null } })
    return a.acceptor.fetch('b')
  }
  await fetch(5, 6)
  await fetch(3, 3)
  await t.throwsAsync(fetch(8, 7), { message: /lost its state/ })
  await a.accept(1, a.entry('x'))
  await fetch(5, 5)
  t.like(a.acceptor.votes, { head: { position: 5 }, accepted: { ballot: ballot(1) } })
})

test('a copy is confirmed when it is on disk with the entries before it', async t => {
  const { a, b } = new Group()
  b.learn('x')
  await a.handle('b', { type: 'copy', base: b.head, what: 'keys' })
  t.deepEqual([a.copied, a.synced.head], [['keys from b'], b.head])
})

test('the first voters are refused if they would make a direct change void', async t => {
  const { a, b, c } = new Group('abc', headOf('', 0))
  const row = { position: 1, voters: votersOf('abc'), starts: [{ position: 1, after: 0, ms: b.rows.latestStampMs }] }
  const entry = { ...b.entry('x', row.voters), rows: b.rows.encode([writeOf('voters', row)], 1) }
  a.bench.aheadMs = 1
  for (const one of [a, c]) one.write([writeOf('direct', 1)])
  t.like(await a.accept(1, entry), { isAccepted: false })
  t.like(await c.accept(1, entry), { isAccepted: true })
})

test('the other manager with the latest ballot is the proposer for three seconds', async t => {
  const { a, clock } = new Group()
  await a.prepare(2, 'b')
  await a.prepare(1, 'c')
  a.acceptor.forgetProposer('c')
  clock.advance(2999)
  t.is(a.acceptor.activeProposer, 'b')
  clock.advance(1)
  t.is(a.acceptor.activeProposer, null)
  await a.prepare(3)
  t.is(a.acceptor.activeProposer, null)
})

test('all rows are sent in pages of 1 MiB, beginning with the voters', t => {
  const { a } = new Group('a')
  a.write([...Array.from({ length: 300 }, (_, n) => writeOf(`k${n}`, 'x'.repeat(3070))),
    writeOf('voters', { position: 1 })])
  const first = a.rows.page(null)
  const second = a.rows.page(first.next)
  const [some, rest] = [first, second].map(({ rows }) => decodeRows(rows[0]))
  t.deepEqual([some[0].row.key, some.length, rest.length, second.next], ['voters', 257, 44, null])
})

test('a voter keeps the last 256 entries', async t => {
  const { a } = new Group('a')
  a.learn(...Array.from({ length: 257 }, (_, n) => `k${n}`))
  for (const [since, parts] of [[2, 256], [1, 1]])
    t.is((await a.handle('b', { type: 'rows', since, after: null })).page.rows.length, parts)
})
