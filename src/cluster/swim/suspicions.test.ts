// When a suspicion ends: confirmations, stalls, and datagrams that wait in the socket.
import test from 'ava'
import { partsOf } from './parts.test-kit.ts'
import { alive, at, Bench, suspect } from './swim.test-kit.ts'

test('a stall does not count toward a suspicion that is confirmed afterwards', t => {
  const bench = new Bench([['a', 2, 5], ['b', 3, 5], ['c', 4, 5], ['d', 5, 5]])
  bench.hear(at(3), suspect('a', 5, 'b'))
  const leftMs = bench.nowMs + 4000 - bench.swim.nextMs()
  bench.nowMs += 60_000
  bench.hear(at(3), suspect('a', 5, 'c'), suspect('a', 5, 'd'))
  bench.runFor(leftMs - 1, true)
  t.is(bench.state('a'), 'suspect')
  bench.runFor(1, true)
  t.is(bench.state('a'), 'dead')
})

test('only the first two other members confirm a suspicion, each once', t => {
  const { counted, gossip, membership, pass, take } = partsOf('abcde')
  const passedOn = [...'bbxccde'].flatMap(from => {
    membership.suspect(suspect('a', 5, from), null)
    return gossip()
  })
  t.deepEqual(passedOn.map(({ from }) => from), [...'bcd'])
  pass(4000)
  t.like(take('member'), [{ reason: 'reported by b' }, { reason: 'suspected for 4000 ms, peer confirmations: 2' }])
  t.deepEqual(counted(), { suspicions: 1, confirmations: 2, accusersUnknown: 1, deaths: 1 })
})

/** The time of a suspicion is over, and the node reads its socket. */
function reading() {
  const parts = partsOf('a')
  parts.backlog.start()
  parts.pass(0)
  const read = () => parts.backlog.read(parts.take('read-all')[0].id)
  read()
  parts.membership.suspect(suspect('a', 5, 'self'), null)
  parts.pass(4000)
  return { ...parts, read, a: parts.members.get('a') }
}

test('a suspect dies only after the socket is read, and a slow read worsens the local health', t => {
  for (const [ms, score] of [[250, 0], [251, 1]]) {
    const { a, awareness, pass, read, timers } = reading()
    pass(ms)
    a.heardMs = Infinity
    t.is(a.state, 'suspect')
    read()
    t.deepEqual([a.state, awareness.score, timers.nextMs()], ['dead', score, Infinity])
  }
})

test('a refutation in the socket ends the suspicion, and a new one gets its own time', t => {
  const { a, membership, read, timers } = reading()
  membership.alive(alive('a', 2, 6), null)
  membership.suspect(suspect('a', 6, 'self'), null)
  read()
  t.is(a.state, 'suspect')
  membership.alive(alive('a', 2, 7), null)
  t.is(timers.nextMs(), Infinity)
})

test('a socket that never empties delays the death only while the suspect is heard', t => {
  const { a, context, counters, pass, read } = reading()
  a.heardMs = context.nowMs + 10_000
  pass(19_999)
  read()
  t.is(a.state, 'suspect')
  pass(1)
  t.deepEqual([a.state, counters.backlogs], ['dead', 2])
})
