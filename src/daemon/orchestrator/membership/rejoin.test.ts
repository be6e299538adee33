// What `join` on a member checks before it calls another node.
import test from 'ava'
import { systemClock } from '../../../base/clock.ts'
import type { ClusterLife } from './life.ts'
import { rejoin } from './rejoin.ts'

test('a member that has lost its address reports that instead of blaming the other node', async t => {
  const life = {
    node: { transport: { isListening: false } },
    trust: { reconnection: { reconnect: () => Promise.reject(new Error('called the other node')) } },
  } as unknown as ClusterLife
  await t.throwsAsync(rejoin(life, { seeds: ['192.0.2.1'] }, systemClock), {
    message: /its own address is unavailable/,
  })
})
