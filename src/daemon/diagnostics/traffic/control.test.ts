import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { ANSWER_MS } from '../../network/node-queries.ts'
import { makeTraffic } from './control.ts'

test('a silent node is given up on, and its connection is closed', async t => {
  const clock = new FakeClock()
  const called = Promise.withResolvers<AbortSignal>()
  const node = (_nodeId: string, _use: unknown, { signal }: { signal: AbortSignal }) => {
    called.resolve(signal)
    return new Promise(() => {})
  }
  const nodes = new Map([['n2', { name: 'node2', hidden: false }]])
  const link = { nodeId: 'n1', records: { nodes }, rpc: { clock, node }, checkManager: () => {} }
  const parts = { config: { node: { name: 'node1' } }, handlers: new RpcHandlers(), state: { link } }
  const reading = makeTraffic(parts as never).read('node2')
  const signal = await called.promise
  clock.advance(ANSWER_MS)
  await t.throwsAsync(reading, { message: 'no data from node2: no response within 3 s' })
  t.true(signal.aborted)
})
