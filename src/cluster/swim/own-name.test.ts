// What a node announces about itself.
import test from 'ava'
import { ACCUSED_INCARNATION_MAX, CLAIMED_INCARNATION_MAX, PROTOCOL_VERSIONS } from './claims.ts'
import { partsOf, START_MS } from './parts.test-kit.ts'
import { alive, at, Bench, suspect } from './swim.test-kit.ts'

const REFUTED = { refutations: 1, accusersAnswered: 1 }

test('a node refutes what is wrong and not outdated, within the limits of an incarnation', t => {
  for (const [message, counts] of [
    [suspect('self', 4, 'a'), { accusationsStale: 1, accusersAnswered: 1 }],
    [suspect('self', ACCUSED_INCARNATION_MAX, 'a'), REFUTED],
    [suspect('self', ACCUSED_INCARNATION_MAX + 1, 'a'), { accusationsAboveLimit: 1, accusationsStale: 1,
      accusersAnswered: 1 }],
    [alive('self', 1, 4, 'other'), {}],
    [alive('self', 1, 5), {}],
    [alive('self', 1, 5, 'other'), REFUTED],
    [alive('self', 1, CLAIMED_INCARNATION_MAX), REFUTED],
    [alive('self', 1, CLAIMED_INCARNATION_MAX + 1), { aliveAboveLimit: 1 }],
    ...Object.keys(PROTOCOL_VERSIONS).map(
      name => [{ ...alive('self', 1, 5), versions: { ...PROTOCOL_VERSIONS, [name]: 3 } }, REFUTED],
    ),
  ]) {
    const { counted, membership, self } = partsOf()
    membership[message.type](message, at(2))
    t.deepEqual([counted(), self.incarnation], [counts, counts === REFUTED ? message.incarnation + 1 : 5])
  }
})

test('a new address is sent at once, and new metadata by gossip', t => {
  const { changes, gossip, members, own, self, sent } = partsOf('a')
  for (const host of [1, 9]) own.setAddress(at(host))
  t.deepEqual([sent(), gossip(), changes()], [['alive 2'], [alive('self', 9, 6)], ['updated self']])
  t.deepEqual([members.at(at(1)), members.at(at(9))], [undefined, self])
  own.setMeta(alive('new', 9, 7).meta)
  t.deepEqual([sent(), gossip(), changes()], [[], [alive('self', 9, 7, 'new')], ['updated self']])
})

test('a node needs an IP address, and metadata of at most 512 bytes', t => {
  const address = { host: 'name', port: 1 }
  t.throws(() => partsOf('', { address }))
  t.throws(() => partsOf().own.setAddress(address), { message: /address is valid/ })
  t.throws(() => partsOf('', { meta: new Uint8Array(513) }))
  t.false(partsOf('', { meta: new Uint8Array(512) }).self.hasBeenGone)
})

test('a waiting node announces nothing, because the name is that of another', t => {
  const { context, gossip, own } = partsOf('a')
  context.phase = 'waiting'
  own.claimed(alive('self', 1, 9), at(2))
  own.setAddress(at(9))
  own.setMeta(new Uint8Array())
  own.leave()
  t.deepEqual([context.effects, gossip()], [[], []])
})

test('a node leaves once, and returns with a new incarnation', t => {
  const { changes, own, pass, self, sent } = partsOf('a')
  for (const ms of [100, 300, 300]) {
    pass(ms)
    own.leave()
  }
  t.deepEqual([sent(), changes(), self.stateSinceMs], [['dead 2'], ['left self'], START_MS + 100])
  own.comeBack()
  own.comeBack()
  t.like(self, { state: 'alive', incarnation: 6, stateSinceMs: START_MS + 700 })
})

test('a join cancels a leave, or restarts a node that is gone', t => {
  for (const isGone of [false, true]) {
    const bench = new Bench([['a', 2, 5]])
    bench.step({ type: 'leave' })
    bench.runFor(isGone ? 600 : 599, true)
    t.deepEqual([bench.swim.nextMs() === Infinity, bench.state('a') === undefined], [isGone, isGone])
    t.is(bench.step({ type: 'join', seeds: [] }).some(({ type }) => type === 'read-all'), isGone)
    bench.runFor(1000, true)
    t.is(bench.swim.phase, 'member')
  }
})
