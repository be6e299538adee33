import test from 'ava'
import type { Clock } from '../../base/clock.ts'
import { Queries, QUERY_MESSAGE, SENDS_MAX } from './queries.ts'

/** Time passes only when nothing else is left to do. */
const clock = {
  after(_: number, run: () => void) {
    const immediate = setImmediate(run)
    return () => clearImmediate(immediate)
  },
} as unknown as Clock

/** Hosts a and b, of which b claims 10.9.0.2. The first `losses` messages are lost. */
function setUp(losses: number) {
  type Handler = (from: { name: string; id: null }, bytes: Uint8Array) => void
  const handlers = new Map<string, Handler>()
  const host = (name: string) =>
    new Queries({
      onMessage: (_, handler) => handlers.set(name, handler),
      send: (to, bytes) => losses-- > 0 || handlers.get(to)!({ name, id: null }, bytes),
      acceptsQueries: peer => peer !== 'old',
    }, clock, { claims: address => address === '10.9.0.2', balances: () => false, reaches: () => false })
  host('b')
  return { a: host('a'), handlers }
}

test('a query is repeated until the peer responds', async t => {
  const { a } = setUp(SENDS_MAX - 1)
  t.is(await a.ask('b', 'claims', '10.9.0.2'), 'yes')
  t.is(await a.ask('b', 'claims', '10.9.0.3'), 'no')
})

test('a silent peer is distinguished from one of 0.4.0', async t => {
  const { a } = setUp(SENDS_MAX)
  t.is(await a.ask('b', 'claims', '10.9.0.2'), 'silent')
  t.is(await a.ask('old', 'claims', '10.9.0.2'), 'unsupported')
})

test('malformed messages, and responses from another host, are ignored', async t => {
  const { a, handlers } = setUp(1)
  const response = a.ask('b', 'claims', '10.9.0.2')
  for (const text of ['', '{"id":1}', '{"id":1,"response":false}']) {
    handlers.get('a')!({ name: 'c', id: null }, Uint8Array.of(QUERY_MESSAGE, ...Buffer.from(text)))
  }
  t.is(await response, 'yes')
})
