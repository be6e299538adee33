// Members that ask a manager for the content of a secret or config.
import { randomBytes } from 'node:crypto'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { CONTENT_OCTETS_MAX } from '../secrets/limits.ts'
import { fetchContent } from './content-client.ts'
import type { Identity } from './identity.ts'
import type { ReadContent } from './join-authority.ts'
import { JoinError } from './join-error.ts'
import { makeCluster, makeMember, NOW_MS, startedFor, type TestMember } from './join.test-kit.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)
const LONGEST = randomBytes(CONTENT_OCTETS_MAX.config)

const readContent: ReadContent = async (kind, name, member) => {
  if (name !== 'long') return 'no-content'
  return kind === 'config' || member.role === 'manager' ? LONGEST : 'not-entitled'
}

function fetching(identity: Identity, members: readonly TestMember[], name: string,
  kind: 'secret' | 'config' = 'config', isRight?: (content: Uint8Array) => boolean): Promise<Uint8Array> {
  return fetchContent({ identity, managers: members.map(({ target }) => target), version: '0.1.0',
    clock: new FakeClock(NOW_MS), isRemoved: () => false }, kind, name, isRight)
}

/** Another manager: nobody asks itself. */
async function other(t: ExecutionContext, change: Partial<Parameters<typeof startedFor>[2]> = {}): Promise<TestMember> {
  return startedFor(t, manager, { readContent, ...change })
}

test('the longest config comes whole', async t => {
  const member = await other(t)
  t.deepEqual(Buffer.from(await fetching(worker, [member], 'long')), LONGEST)
  t.is(member.joinAuthority.counters.content, 1)
})

test('who is not entitled is refused, counted, and told of', async t => {
  const member = await other(t)
  const error = await t.throwsAsync(fetching(worker, [member], 'long', 'secret'),
    { instanceOf: JoinError, message: /node-2 runs no task of a service that uses secret long/ })
  t.is(error?.reason, 'not-entitled')
  t.is(member.joinAuthority.counters['not-entitled'], 1)
  t.like(member.events, [{ type: 'refused', reason: 'not-entitled' }])
})

test('a manager that has none, or another content, is passed over', async t => {
  const without = await other(t, { readContent: async () => 'no-content' })
  const stale = await other(t, { readContent: async () => Buffer.from('old') })
  const member = await other(t)
  const content = await fetching(worker, [without, stale, member], 'long', 'config', one => one.length > 3)
  t.is(content.length, LONGEST.length)
  t.deepEqual(without.events, [])
  await t.throwsAsync(fetching(worker, [without, without], 'long'),
    { message: /config long not found on this manager/ })
})

test('a worker hands out nothing, and a stranger gets nothing', async t => {
  const asked = await startedFor(t, worker, { readContent: async () => LONGEST })
  await t.throwsAsync(fetching(manager, [asked], 'long'), { message: /is a worker/ })
  await t.throwsAsync(fetching(await makeCluster(), [await other(t)], 'long'), { instanceOf: JoinError })
})
