// When updates are sent, to whom, and how much fits into a datagram.
import test from 'ava'
import { PROTOCOL_VERSIONS } from './claims.ts'
import { partsOf } from './parts.test-kit.ts'
import { at, dead, suspect } from './swim.test-kit.ts'

const UPDATE = suspect('x', 1, 'y')

test('an update goes to three members at once, twice after 50 ms, and then after 200', t => {
  const { context, counted, pass, post, take, timers } = partsOf('abcdefg')
  post.broadcast('x', UPDATE)
  const rounds = []
  for (post.settle(); timers.nextMs() < Infinity; post.settle()) {
    rounds.push([take('send').length, timers.nextMs() - context.nowMs])
    pass(1)
    post.settle()
    pass(timers.nextMs() - context.nowMs)
  }
  t.deepEqual(rounds, [[3, 50], [3, 50], [3, 200]])
  t.deepEqual(counted(), { eagerPackets: 3, gossipPackets: 9 })
})

test('new updates are sent at most every 20 ms, without the older ones', t => {
  const { pass, post, sent } = partsOf('a')
  const counts = [0, 20, 5, 5].map((ms, n) => {
    pass(ms)
    post.broadcast(`x${n}`, UPDATE)
    post.settle()
    return sent().length
  })
  pass(14)
  t.deepEqual([counts, sent()], [[1, 1, 0, 0], []])
  pass(1)
  t.is(sent().length, 2)
})

test('gossip reaches a failed member for 30 seconds, and never one that left', t => {
  for (const [from, ms, expected] of [['b', 29_950, ['dead 2']], ['b', 30_001, []], ['a', 0, []]]) {
    const { membership, pass, post, sent, timers } = partsOf('a')
    membership.dead(dead('a', 5, from), at(2))
    pass(ms)
    post.settle()
    t.is(timers.nextMs() < Infinity, expected.length > 0)
    pass(50)
    t.deepEqual(sent(), expected)
  }
})

test('updates fill a datagram exactly to its limit', t => {
  const sample = partsOf()
  sample.post.send(at(2), UPDATE)
  const twoBytes = 2 + 2 * (2 + sample.take('send')[0].parts[0].length)
  for (const [packetOctetsMax, count] of [[twoBytes, 2], [twoBytes - 1, 1]]) {
    const { counted, pass, post, take } = partsOf('a', { packetOctetsMax })
    post.flush(1)
    for (const subject of 'rstuvwxyz') post.broadcast(subject, UPDATE)
    post.send(at(2), UPDATE)
    post.flush(1)
    post.settle()
    pass(50)
    t.deepEqual(take('send').map(({ parts }) => parts.length), Array(5).fill(count))
    t.deepEqual(counted(), { eagerPackets: 3, gossipPackets: 1 })
  }
})

test('only a member that is known to support checksums gets them', t => {
  for (const protocolMax of [4, 5]) {
    const { members, post, take } = partsOf('a')
    members.get('a').versions = { ...PROTOCOL_VERSIONS, protocolMax }
    post.send(at(2), UPDATE)
    post.sendAlone(at(2), [UPDATE], members.get('a'))
    post.broadcast('x', UPDATE)
    post.flush(1)
    t.deepEqual(take('send').map(({ checksum }) => checksum), [false, protocolMax === 5, protocolMax === 5])
  }
})
