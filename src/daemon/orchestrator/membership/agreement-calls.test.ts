// Requests between two managers, over connections in memory.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { ConflictError } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { CALL_MS_MAX, DismissedError, UnreachableError } from '../../../cluster/agreement/parts.ts'
import { refusalError, RpcError } from '../../../cluster/rpc/error.ts'
import { isRefused } from '../../../cluster/rpc/protocol.ts'
import { AgreementCalls } from './agreement-calls.ts'

/** Manager "a" calls "b" or itself. Both reply after `takesMs` with the type of the request. */
function setUp() {
  const [clock, closer] = [new FakeClock(), new AbortController()]
  const link = { takesMs: 0, connections: 0, error: null, isSilent: false, handled: [] }
  const handle = (from: string, { type }) => {
    link.handled.push(`${type} from ${from}`)
    if (link.takesMs instanceof Error) return Promise.reject(link.takesMs)
    return link.takesMs === 0 ? Promise.resolve(type)
      : new Promise(resolve => clock.after(link.takesMs, () => resolve(type)))
  }
  const server = new AgreementCalls({ nodeId: 'b', rpc: { clock }, closing: closer.signal, handle })
  const serve = (message, nodeId = 'a') => server.serve({ message }, { member: { nodeId } })
  const node = async (_, use, { signal }) => {
    link.connections += 1
    if (link.error !== null) throw link.error
    return use({ hello: { keepsConnections: true }, keep() {}, async call(_name, { message }) {
      if (link.isSilent) await new Promise((_resolve, reject) => signal.addEventListener('abort', reject))
      const answer = await serve(message)
      if (isRefused(answer)) throw refusalError(answer)
      return answer
    } })
  }
  const client = new AgreementCalls({ nodeId: 'a', rpc: { clock, node }, closing: closer.signal, handle })
  /** Lets time pass until the promise settles. */
  const finish = async promise => {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => isSettled = true)
    for (await nextTurn(); !isSettled; await nextTurn()) clock.advance(100)
    return promise
  }
  return { call: (type: string, to = 'b', onPending?) => client.call(to, { type }, onPending), clock, closer, finish,
    link, serve }
}

test('votes and turns each keep one connection, and every copy gets its own', async t => {
  const { call, clock, link } = setUp()
  const counts = []
  for (const type of ['prepare', 'accept', 'rows', 'turn', 'propose', 'copy', 'copy']) {
    t.is(await call(type), type)
    counts.push(link.connections)
    clock.advance(6000)
  }
  t.deepEqual(counts, [1, 1, 1, 2, 2, 3, 4])
})

for (const type of ['accept', 'copy']) {
  test(`a slow "${type}" is reported as pending, is handled once, and ends at the limit`, async t => {
    const { call, clock, finish, link } = setUp()
    let pending = 0
    link.takesMs = 7000
    t.is(await finish(call(type, 'b', () => pending += 1)), type)
    t.deepEqual([link.handled, pending], [[`${type} from a`], 17])
    link.takesMs = 2 * CALL_MS_MAX
    await t.throwsAsync(finish(call(type)), { message: /has not stored the vote within 60 s/ })
    t.is(clock.nowMs(), 7000 + CALL_MS_MAX)
  })
}

test('a manager handles its own request after the others have been sent, with the same limit', async t => {
  const { call, finish, link } = setUp()
  let pending = 0
  const own = call('prepare', 'a', () => pending += 1)
  t.deepEqual([pending, link.handled], [1, []])
  t.deepEqual([await own, link.connections], ['prepare', 0])
  link.takesMs = 2 * CALL_MS_MAX
  await t.throwsAsync(finish(call('prepare', 'a')), { message: /has not stored the vote/ })
})

test('a silent connection is replaced, sooner for a turn than for a vote', async t => {
  for (const [type, ms] of [['turn', 1500], ['prepare', 4000]]) {
    const { call, clock, finish, link } = setUp()
    link.isSilent = true
    await t.throwsAsync(finish(call(type)), { message: 'no reply' })
    link.isSilent = false
    await nextTurn()
    t.deepEqual([clock.nowMs(), await finish(call(type)), link.connections], [ms, type, 2])
  }
})

test('a vote that a later one has superseded is not sent, unlike other requests', async t => {
  const { call, link } = setUp()
  const results = await Promise.allSettled(['prepare', 'rows', 'accept', 'rows'].map(type => call(type)))
  t.deepEqual(results.map(one => one.value ?? one.reason.reason), ['cancelled', 'rows', 'accept', 'rows'])
  t.is(link.handled.length, 3)
})

test('the agreement learns whether a manager has dismissed it, is unreachable, or has failed otherwise', async t => {
  for (const [reason, instanceOf] of [['not-a-manager', DismissedError], ['removed-member', DismissedError],
    ['unreachable', UnreachableError], ['no-answer', RpcError]]) {
    const { call, link } = setUp()
    link.error = new RpcError(reason, reason)
    await t.throwsAsync(call('prepare'), { instanceOf, message: reason })
  }
  const { link, serve } = setUp()
  link.takesMs = new ConflictError('disk full')
  t.like(await serve({ type: 'accept' }), { reason: 'not-observed', text: 'disk full' })
  link.takesMs = new TypeError('bug')
  await t.throwsAsync(serve({ type: 'accept' }), { message: 'bug' })
})

test('a reply is kept for its caller only, until it is claimed, for 5 s, or until the close', async t => {
  const { clock, closer, finish, link, serve } = setUp()
  link.takesMs = 500
  t.deepEqual(await finish(serve({ type: 'accept' })), { reply: 'accept' }, 'release 0.2.0 cannot wait')
  const claim = async (call: string, nodeId?: string) => (await serve({ type: 'wait', call }, nodeId)).reply
  for (const call of ['1', '2']) t.deepEqual(await finish(serve({ type: 'accept', call })), {})
  t.deepEqual([await claim('1', 'c'), await claim('1'), await claim('1')], [undefined, 'accept', undefined])
  clock.advance(5000)
  t.is(await claim('2'), undefined)
  await finish(serve({ type: 'accept', call: '3' }))
  closer.abort()
  await finish(serve({ type: 'accept', call: '4' }))
  clock.advance(100)
  t.is(clock.run(Infinity), 0)
})
