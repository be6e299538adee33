// Who may make each call. The expectations are written out here, so that a change to calls.ts cannot widen them.
import { randomBytes } from 'node:crypto'
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { MEMBER_LIFE_MS } from '../identity/ca.ts'
import { makeKeyPair } from '../identity/certificates.ts'
import type { Identity } from '../identity/identity.ts'
import { joinRequest, makeCluster, makeMember, NOW_MS, requestLine, startedFor } from '../identity/join.test-kit.ts'
import { noticeOf } from '../identity/keyring.ts'
import { type CallName, CALLS } from './calls.ts'
import { RpcDispatcher } from './dispatcher.ts'
import { RpcHandlers } from './handlers.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)
const removed = await makeMember(manager, { nodeId: 'r'.repeat(25), role: 'manager' })
const CLIENTS = {
  manager, worker, removed, anonymous: null, stranger: await makeCluster(),
  expired: await makeMember(manager, { nodeId: 'e'.repeat(25), role: 'manager' }, NOW_MS - 2 * MEMBER_LIFE_MS),
}
const exporter = randomBytes(32)
const { nodeName, secret, ...renewal } = joinRequest(manager, makeKeyPair(), { exporter })

const INVALID = {
  removed: 'removed-member', anonymous: 'no-certificate', stranger: 'wrong-cluster', expired: 'expired-certificate',
}
const all = (outcome: string) => Object.fromEntries(Object.keys(CLIENTS).map(client => [client, outcome]))
const MANAGERS = { ...INVALID, manager: 'served', worker: 'not-a-manager' }
const FROM_MANAGERS = { onManager: MANAGERS, onWorker: MANAGERS }
const TO_MANAGERS = { onManager: { ...INVALID, manager: 'served', worker: 'served' }, onWorker: all('not-a-manager') }
const WITH_TOKEN = { onManager: all('served'), onWorker: all('not-a-manager') }

const EXPECTED: Record<CallName, [request: object, outcomes: object]> = {
  'join': [{ ...renewal, nodeName, secret }, WITH_TOKEN],
  'reach': [{ secret, address: '192.168.56.13', port: 7946, tunnelPort: 4789, word: 'a'.repeat(32) }, WITH_TOKEN],
  'renew': [renewal, TO_MANAGERS],
  'role': [{ ...renewal, role: 'manager', handover: null }, TO_MANAGERS],
  'keys': [{}, TO_MANAGERS],
  'content': [{ kind: 'secret', name: 'key' }, TO_MANAGERS],
  'network-key': [{ network: 'n'.repeat(25) }, TO_MANAGERS],
  'log': [{ container: 'a'.repeat(64), from: null, tail: null }, FROM_MANAGERS],
  'compare-keys': [{ keys: noticeOf(manager.ring), addresses: [{ host: '192.168.56.13', port: 7946 }], reconnects: true },
    { onManager: TO_MANAGERS.onManager, onWorker: TO_MANAGERS.onManager }],
  'moved-connections': [{ address: '192.168.56.20', previous: null, from: 0 },
    { onManager: TO_MANAGERS.onManager, onWorker: TO_MANAGERS.onManager }],
  'ring': [{}, FROM_MANAGERS],
  'program': [{ program: 'sh', path: null, workdir: null, rootfs: null }, FROM_MANAGERS],
  'call-back': [{ address: '192.168.56.13', port: 7946, word: '0'.repeat(32) }, FROM_MANAGERS],
  'agreement': [{ message: { type: 'rows', since: null, after: null } }, FROM_MANAGERS],
  'observe': [{ subject: 'traffic', body: {} }, FROM_MANAGERS],
}

/** For each client, "served" if the handler ran, or else the reason of the refusal. */
async function outcomesOn(server: Identity, name: CallName, request: object, isDemoted = (): boolean => false,
): Promise<Record<string, string>> {
  const outcomes: Record<string, string> = {}
  for (const [client, identity] of Object.entries(CLIENTS)) {
    const handlers = new RpcHandlers()
    handlers.register(name, () => {
      outcomes[client] = 'served'
      return {} as never
    })
    const dispatcher = new RpcDispatcher({
      clock: new FakeClock(NOW_MS), version: '0.1.0', handlers, identity: () => server, managers: () => [],
      isRemoved: nodeId => nodeId === removed.certificate.nodeId, onRefusal: () => {}, isDemoted,
    })
    const certificate = identity?.certificate.octets ?? null
    const answer = await dispatcher.answer(requestLine(name, request), { source: '127.0.0.1', certificate, exporter })
    if (answer.type === 'refused') outcomes[client] = (outcomes[client] ?? '') + answer.reason
  }
  return outcomes
}

for (const name of Object.keys(CALLS) as CallName[]) {
  test(`the handler of ${name} runs only for permitted clients`, async t => {
    const [request, outcomes] = EXPECTED[name]
    const [onManager, onWorker] = await Promise.all([manager, worker].map(one => outcomesOn(one, name, request)))
    t.deepEqual({ onManager, onWorker }, outcomes)
  })
}

test('a demoted manager is served as a worker, and admits no node', async t => {
  const isDemoted = (): boolean => true
  t.like(await outcomesOn(worker, 'log', EXPECTED.log[0], isDemoted), { manager: 'not-a-manager' })
  t.like(await outcomesOn(manager, 'join', EXPECTED.join[0], isDemoted), { anonymous: 'not-a-manager' })
  const { dispatcher } = await startedFor(t, manager, { isDemoted })
  const connection = { source: '127.0.0.1', certificate: manager.certificate.octets, exporter }
  t.like(await dispatcher.answer(requestLine('keys', {}), connection), { type: 'keys', secrets: null })
})

for (const name of ['join', 'reach'] as const) {
  test(`${name} requires the join token, even from a manager`, async t => {
    const { dispatcher } = await startedFor(t, manager, { reach: async () => t.fail(), objection: () => t.fail() })
    const line = requestLine(name, { ...EXPECTED[name][0], secret: '0'.repeat(25) })
    t.like(await dispatcher.answer(line, { source: '127.0.0.1', certificate: manager.certificate.octets, exporter }),
      { type: 'refused', reason: 'wrong-token' })
  })
}
