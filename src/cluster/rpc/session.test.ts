import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { RpcClient } from './client.ts'
import type { Line } from './dial.ts'
import { RpcError } from './error.ts'
import { RpcSession, SESSION_MS } from './session.ts'

const settled = () => new Promise(setImmediate)

/** A session whose lines fail to connect with `fault`, if there is one. Their `observe` ends only with them. */
function sessionOf(fault?: Error) {
  const seen = { opened: 0, open: 0 }
  const clock = new FakeClock(0)
  const end = new AbortController()
  const node: RpcClient['node'] = async (_nodeId, use, { signal } = {}) => {
    seen.opened += 1
    if (fault !== undefined) throw fault
    seen.open += 1
    const observe = () => new Promise((_, reject) => signal!.addEventListener('abort', () => reject(new Error('cut'))))
    return use({ observe } as unknown as Line).finally(() => { seen.open -= 1 })
  }
  return { clock, end, seen, session: new RpcSession({ clock, node }, 'a', end.signal) }
}

test('requests share a connection, one at a time, until the session ends', async t => {
  const { end, seen, session } = sessionOf()
  const steps: string[] = []
  await Promise.all(['a', 'b'].map(name => session.request(async () => {
    steps.push(name)
    await settled()
    steps.push(name)
  })))
  t.deepEqual([steps, seen], [['a', 'a', 'b', 'b'], { opened: 1, open: 1 }])
  end.abort()
  await settled()
  t.is(seen.open, 0)
})

test('an old connection finishes its request, takes no other, and closes when idle', async t => {
  const { clock, seen, session } = sessionOf()
  await Promise.all([session.request(async () => {
    clock.advance(SESSION_MS)
    await settled()
    t.deepEqual(seen, { opened: 1, open: 1 })
  }), session.request(async () => t.is(seen.opened, 2))])
  clock.advance(SESSION_MS)
  await settled()
  t.is(seen.open, 0)
})

test('a routine refusal does not fail the waiting requests', async t => {
  const { seen, session } = sessionOf()
  const gone = session.request(() => Promise.reject(new RpcError('no-log', 'no such task')))
  const next = session.request(async () => 'served')
  await t.throwsAsync(gone, { message: 'no such task' })
  t.deepEqual([await next, seen.opened], ['served', 2])
})

test('an unreachable node is called once for all waiting requests, and again for later ones', async t => {
  const { seen, session } = sessionOf(new RpcError('no-answer', 'no answer'))
  await Promise.all([1, 2].map(() => t.throwsAsync(session.request(async () => {}), { message: 'no answer' })))
  t.is(seen.opened, 1)
  await t.throwsAsync(session.request(async () => {}))
  t.is(seen.opened, 2)
})

test('disconnecting fails a request that has no response', async t => {
  const { session } = sessionOf()
  const silent = session.request(line => line.observe('traffic', {}))
  await settled()
  session.disconnect()
  await t.throwsAsync(silent, { message: 'cut' })
})
