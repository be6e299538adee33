// How one manager proposes the entries of the others.
import test from 'ava'
import { sleep } from '../../base/clock.ts'
import { Group, headOf, isPending, refused } from './voters.test-kit.ts'

function sourceOf(one, id) {
  const source = { confirmed: 0, confirmation: () => () => source.confirmed += 1,
    next: () => id === null ? null : { base: one.head, entry: one.entry(id) } }
  return source
}

/** Manager a leads, and the others do not know yet that its entry was chosen. */
async function led() {
  const group = new Group()
  await group.a.leader.lead(sourceOf(group.a, 'first'), Infinity)
  group.requests = []
  return group
}

test('each phase that reaches a majority confirms that the leader is current', async t => {
  const { a, group } = new Group()
  for (const [down, confirmed] of [['', 2], ['', 1], ['bc', 0], ['bc', 0]]) {
    const source = sourceOf(a, 'x')
    group.down = down
    t.is(await a.leader.lead(source, Infinity) === 'done', confirmed > 0)
    t.is(source.confirmed, confirmed)
  }
})

test('a forwarded entry follows all earlier ones, and needs no ballot', async t => {
  const { b, group } = await led()
  for (const id of [null, 'x', 'y']) {
    const source = sourceOf(b, id)
    await group.finish(b.leader.forward('a', source))
    t.deepEqual([source.confirmed, group.tookMs, b.leader.other], [1, 0, 'a'])
  }
  t.deepEqual(b.head.ids, ['y', 'x', 'first'])
  t.like(b.counters, { forwarded: 2, ballots: 0 })
})

for (const lost of ['turn', 'prepare', 'propose', 'accept']) {
  test(`a leader is given up when ${lost} fails`, async t => {
    const { b, group } = await led()
    const source = sourceOf(b, 'x')
    group.intercept = (_, { type }) => type === lost ? refused() : undefined
    await b.leader.forward('a', source)
    t.deepEqual([b.leader.other, b.read('x')], [null, null])
    t.is(source.confirmed, ['turn', 'prepare'].includes(lost) ? 0 : 1)
  })
}

test('a manager that is down, or too old to take entries, is no leader', async t => {
  const { b, c, group } = await led()
  b.acceptsEntries = () => false
  t.deepEqual([b.leader.other, c.leader.other], [null, 'a'])
  group.down = 'a'
  t.is(c.leader.other, null)
})

test('an unused turn ends after two seconds, and its entry cannot take a later position', async t => {
  const { a, b, c, group } = await led()
  const { head: base } = await a.leader.grant('b')
  await group.finish(a.leader.grant('c'))
  t.is(group.tookMs, 2000)
  const late = a.leader.propose('b', { base, entry: b.entry('late') })
  t.true(await isPending(late))
  t.like(await a.leader.propose('c', { base, entry: c.entry('x') }), { isAccepted: true })
  t.like(await late, { isAccepted: false, head: { ids: ['x', 'first'] } })
})

test('a leader completes an open entry before it grants a turn', async t => {
  const { a } = new Group()
  await a.accept(1, a.entry('open'))
  t.like(await a.leader.grant('b'), { isAccepted: true, head: { ids: ['open'] } })
})

test('no turn is granted by a follower, a worker, or a manager that cannot vote', async t => {
  for (const change of [a => a.prepare(9, 'c'), a => a.isManager = () => false, a => a.mayVote = () => false,
    a => a.acceptor.jump(headOf('', 9))]) {
    const { a, group } = new Group()
    await change(a)
    t.like(await a.leader.grant('b'), { isAccepted: false })
    t.deepEqual(group.requests, [])
  }
})

test('the next turn waits for the entry of the previous one, also with slow voters', async t => {
  const { a, b, c, clock, group } = await led()
  for (const one of [b, c]) one.syncVotes = () => sleep(clock, 3000)
  const { head: base } = await a.leader.grant('b')
  const replies = [a.leader.propose('b', { base, entry: b.entry('x') }), a.leader.grant('c')]
  t.like(await group.finish(Promise.all(replies)), [{ isAccepted: true }, { head: { ids: ['x', 'first'] } }])
  t.deepEqual(group.requests.filter(request => request.endsWith('b')), ['prepare b', 'accept b', 'prepare b'])
})
