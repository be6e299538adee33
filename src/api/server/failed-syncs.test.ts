// Nothing that depends on a write is sent, started or handed out before that write is on disk, or after its sync has failed.
import { readFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { holdSyncs, syncs } from '../../base/syncs.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { importCopy } from '../../daemon/fake-kernel/loader.test-kit.ts'
import type * as Trust from '../../daemon/orchestrator/membership/trust.ts'
import type * as Gossip from '../../overlay/gossip.ts'
import { addWorker, startTestDaemon, type TestDaemon, untilKeysMayRotate } from './daemon.test-kit.ts'

const { ClusterTrust } = await importCopy<typeof Trust>('daemon/orchestrator/membership/trust.ts')
const { ClusterNode } = await importCopy<typeof Gossip>('overlay/gossip.ts')
type ClusterTrust = Trust.ClusterTrust

const SLEEP = ['sleep', '9']

/** @returns makes the syncs succeed again */
function failSyncs(t: ExecutionContext, file: RegExp): () => void {
  syncs.background = name => {
    if (file.test(name)) throw Object.assign(new Error('EIO'), { code: 'EIO' })
  }
  const repair = (): void => void (syncs.background = () => null)
  t.teardown(repair)
  return repair
}

/** Collects the trust of each membership that starts from now on. */
function watchTrusts(t: ExecutionContext): ClusterTrust[] {
  const trusts: ClusterTrust[] = []
  const { begin } = ClusterTrust.prototype
  t.teardown(() => Object.assign(ClusterTrust.prototype, { begin }))
  ClusterTrust.prototype.begin = function() {
    trusts.push(this)
    begin.call(this)
  }
  return trusts
}

const generationOn = async ({ client }: TestDaemon): Promise<number> => (await client.cluster())!.keys!.generation
const untilUnsaved = ({ client }: TestDaemon, file: string): Promise<unknown> =>
  until(async () => (await client.status()).unsaved.some(({ path }) => path.endsWith(file)), `${file} to be unsaved`)

test.serial('keys that the disk has refused are not announced or handed out until they are saved', async t => {
  const trusts = watchTrusts(t)
  const first = await startTestDaemon(t)
  await first.client.initCluster({})
  const second = await addWorker(t, first)
  await untilKeysMayRotate(first)
  const before = await generationOn(second)
  const repair = failSyncs(t, /keyring/)
  await t.throwsAsync(first.client.rotateKeys(), { message: /input\/output error: cannot write \S+keyring/ })
  await untilUnsaved(first, 'cluster.db')
  await t.throwsAsync(trusts[1]!.keys.fetchFrom(trusts[0]!.identity.certificate.nodeId))
  await t.throwsAsync(trusts[0]!.saved())
  t.is(await generationOn(second), before)
  repair()
  await until(async () => await generationOn(second) > before, 'the new keys')
})

test.serial('keys come with their revocations, and reach the disk after them', async t => {
  const trusts = watchTrusts(t)
  const first = await startTestDaemon(t)
  await first.client.initCluster({})
  const second = await addWorker(t, first)
  const [manager, worker] = trusts as [ClusterTrust, ClusterTrust]
  const keyring = (): string => readFileSync(`${second.config.paths.state}/identity/keyring`, 'utf8')
  await until(() => !worker.keys.isPending, 'the first fetch of the worker')
  const before = keyring()
  // So the worker can learn of the removal only from the response with the keys.
  const { sendWhenSaved } = ClusterNode.prototype
  t.teardown(() => Object.assign(ClusterNode.prototype, { sendWhenSaved }))
  ClusterNode.prototype.sendWhenSaved = () => {}
  const gone = 'g'.repeat(25)
  await first.client.removeNode(gone, true)

  const { reached, release } = holdSyncs(t, /^cluster\.db-wal$/)
  await worker.keys.fetchFrom(manager.identity.certificate.nodeId)
  t.is(worker.identity.ring.epoch, manager.identity.ring.epoch)
  t.true(worker.revocations.has(gone))
  await Promise.race([reached, worker.saved()])
  for (let n = 0; n < 10; n += 1) await second.client.status()
  t.is(keyring(), before)
  release()
  await worker.saved()
  t.not(keyring(), before)
})

test.serial('a task with a volume gets no process before its claim is on disk, and is recorded with it', async t => {
  const daemon = await startTestDaemon(t)
  const { client, control } = daemon
  await client.initCluster({})
  const { tasks } = control
  const start = tasks.start.bind(tasks)
  const claims: unknown[] = []
  tasks.start = (spec, check) => {
    claims.push(spec.claim)
    return start(spec, check)
  }
  const { release } = holdSyncs(t, /^cluster\.db-wal$/)
  const created = client.createService({ name: 'db', command: SLEEP, mounts: [{ source: 'data', target: '/mnt' }] })
  await until(async () => (await client.serviceTasks('db').catch(() => []))[0]?.state === 'starting', 'the launch')
  for (let n = 0; n < 10; n += 1) await client.status()
  t.deepEqual(claims, [])
  release()
  await created
  await daemon.processOf('db.1')
  t.like(claims, [{ generation: 1, term: 0 }])
})

const UNSAVED = { code: 'TM_STORE',
  message: /cannot write \S+state\.db\S*;.*; the change is in effect, but may be lost/ }

/** From now on state.db refuses all writes. @returns makes it accept them again */
async function refuseWrites(t: ExecutionContext, daemon: TestDaemon): Promise<() => void> {
  const repair = failSyncs(t, /^state\.db/)
  await t.throwsAsync(daemon.client.createNetwork({ name: 'first' }), UNSAVED)
  await untilUnsaved(daemon, 'state.db')
  return repair
}

test.serial('a removal that the disk refuses takes effect, and reports that it is not saved', async t => {
  const daemon = await startTestDaemon(t)
  const { client } = daemon
  for (const name of ['unused', 'used']) await client.createNetwork({ name })
  for (const name of ['gone', 'kept']) await client.runTask({ name, command: SLEEP, networks: [{ network: 'used' }] })
  const repair = await refuseWrites(t, daemon)
  await t.throwsAsync(client.removeTask('gone', true), UNSAVED)
  await t.throwsAsync(client.removeNetwork('unused'), UNSAVED)
  await t.throwsAsync(client.disconnectTask('used', 'kept'), UNSAVED)
  t.like(await client.tasks(), [{ name: 'kept', endpoints: { length: 0 } }])
  // The next daemon finds out by itself that a task has ended.
  await t.notThrowsAsync(client.stopTask('kept'))
  repair()
  await until(async () => (await client.status()).unsaved.length === 0, 'the saved state')
  await daemon.restart()
  t.deepEqual((await client.tasks()).map(({ name }) => name), ['kept'])
})

test.serial('a request does not fail for the unsaved removals of background work', async t => {
  const daemon = await startTestDaemon(t)
  const { client, control } = daemon
  await client.createNetwork({ name: 'used' })
  await client.runTask({ name: 'other', command: SLEEP, networks: [{ network: 'used' }] })
  await refuseWrites(t, daemon)
  const removed = Promise.withResolvers<void>()
  const request = control.durably(() => removed.promise)
  await control.tasks.remove('other', true, false)
  removed.resolve()
  await t.notThrowsAsync(request)
})
