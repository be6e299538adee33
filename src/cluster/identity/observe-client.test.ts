// Managers that ask members for what they observe, again and again over one connection.
import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { Identity } from './identity.ts'
import { JoinError } from './join-error.ts'
import { OBSERVED_OCTETS_MAX } from './join-messages.ts'
import { makeCluster, makeMember, NOW_MS, startedFor, type TestMember } from './join.test-kit.ts'
import { askObserved, type AskObserved } from './observe-client.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)

const asking = <T>(identity: Identity, { target }: TestMember, talk: (ask: AskObserved) => Promise<T>) =>
  askObserved({ identity, target, nodeId: worker.certificate.nodeId, version: '0.1.0',
    clock: new FakeClock(NOW_MS) }, talk)

test('a subject is asked for twice over one connection, with a long answer', async t => {
  const long = 'x'.repeat(OBSERVED_OCTETS_MAX - 100)
  const member = await startedFor(t, worker, { observe: async (subject, body) => ({ subject, body, long }) })
  const answers = await asking(manager, member, async ask => [await ask('traffic', { since: 3 }), await ask('traffic', null)])
  t.deepEqual(answers, [{ subject: 'traffic', body: { since: 3 }, long }, { subject: 'traffic', body: null, long }])
  t.is(member.server.counters.accepted, 1)
  t.is(member.joinAuthority.counters.observe, 2)
})

test('only managers are answered', async t => {
  const member = await startedFor(t, worker, { observe: async () => t.fail() })
  const other = await makeMember(manager, { nodeId: 'o'.repeat(25), nodeName: 'node-9' })
  const error = await t.throwsAsync(asking(other, member, ask => ask('traffic', null)),
    { instanceOf: JoinError, message: /only managers can query other nodes for traffic/ })
  t.is(error?.reason, 'not-a-manager')
})

test('a member that does not know the subject is named with its release', async t => {
  for (const options of [{}, { observe: async () => undefined }]) {
    const member = await startedFor(t, worker, options)
    await t.throwsAsync(asking(manager, member, ask => ask('traffic', null)),
      { instanceOf: JoinError, message: 'node-2 runs tapmesh 0.1.0, which does not support traffic queries' })
  }
})

test('what is wrong with a question comes back as it was said, and is no event', async t => {
  const member = await startedFor(t, worker, { observe: async () => { throw new UsageError('no network "x"') } })
  await t.throwsAsync(asking(manager, member, ask => ask('traffic', null)), { instanceOf: JoinError, message: /no network "x"/ })
  t.deepEqual(member.events, [])
})
