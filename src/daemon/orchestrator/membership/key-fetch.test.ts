// The only manager lacks the gossip keys that were announced, and asks a worker.
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { makeGossipKeys } from '../../../cluster/identity/identity.ts'
import { makeCluster, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { encodeNotice, replaceKeys } from '../../../cluster/identity/keyring.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { KEY_RING } from '../../store/records/shapes.ts'
import { KeyRotation } from './key-rotation.ts'

test("a worker's refusal fails the work, and never counts as the removal of this node", async t => {
  const current = await makeCluster()
  const value = encodeNotice(replaceKeys(current.ring, makeGossipKeys(), 1, NOW_MS))
  const cluster = {
    isManager: true,
    managers: () => [],
    steppingDown: () => [],
    replica: { may: () => false },
    records: { nodes: new Map([['w', { name: 'node2', role: 'worker', level: 9 }]]) },
    node: { tables: { get: (_: string, key: string) => key === KEY_RING ? { value } : null } },
    rpc: { node: () => Promise.reject(new RpcError('removed-member', 'refused')) },
  }
  const host = { clock: new FakeClock(NOW_MS), log: pino({ level: 'silent' }) }
  const error = await t.throwsAsync(new KeyRotation({ cluster, host, identity: { current } }).synchronize(),
    { message: 'cannot fetch the newer gossip keys from node2: refused' })
  t.false(error instanceof RpcError)
})
