// Managers that ask members whether they have a program.
import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { Identity } from './identity.ts'
import { JoinError } from './join-error.ts'
import { makeCluster, makeMember, NOW_MS, startedFor, type TestMember } from './join.test-kit.ts'
import { askProgram } from './program-client.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)
const NGINX = { program: 'nginx', path: '/opt/bin:/bin', workdir: null, rootfs: null }

const ask = (identity: Identity, { target }: TestMember) => askProgram({ identity, target,
  nodeId: worker.certificate.nodeId, version: '0.1.0', clock: new FakeClock(NOW_MS) }, NGINX)

test('a member says whether it has a program', async t => {
  for (const isThere of [true, false]) {
    const asked: unknown[] = []
    const member = await startedFor(t, worker, { hasProgram: question => {
      asked.push(question)
      return isThere
    } })
    t.is(await ask(manager, member), isThere)
    t.deepEqual(asked, [NGINX])
    t.is(member.joinAuthority.counters.program, 1)
  }
})

test('it says so to managers alone, and one that does not know says nothing', async t => {
  const member = await startedFor(t, worker, { hasProgram: () => t.fail() })
  const other = await makeMember(manager, { nodeId: 'o'.repeat(25), nodeName: 'node-9' })
  await t.throwsAsync(ask(other, member), { instanceOf: JoinError, message: /only managers can look up/ })
  await t.throwsAsync(ask(manager, await startedFor(t, worker, {})), { instanceOf: JoinError })
})
