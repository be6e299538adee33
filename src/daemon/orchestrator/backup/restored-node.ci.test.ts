// The only manager is restored beside a worker: nothing that was removed returns, and nothing finished runs again.
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { addWorker, startTestDaemon, type TestDaemon, untilKeysMayRotate } from '../../../api/server/daemon.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { makeGossipKeys } from '../../../cluster/identity/identity.ts'
import { loadIdentity } from '../../../cluster/identity/files.ts'
import { makeCluster, makeMember, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { encodeNotice, makeRing } from '../../../cluster/identity/keyring.ts'
import { makeTrust, signRow } from '../../../cluster/identity/signature.ts'
import { KEY_RING, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { isRestored } from '../../store/restored.ts'
import { announcedRing, verifiedRing } from '../membership/announced-ring.ts'
import { backUp, restore } from './backup.test-kit.ts'

const ON_MANAGER = { command: ['sleep', '600'], constraints: ['node.role==manager'], restart: { delayMs: 0 } }

async function pair(t: ExecutionContext) {
  const manager = await startTestDaemon(t)
  await manager.client.initCluster({})
  const worker = await addWorker(t, manager)
  const untilEqual = () =>
    until(async () => {
      const [ours, theirs] = await Promise.all([manager, worker].map(({ client }) => client.tables()))
      return ours!.every(({ digest }, n) => digest === theirs![n]!.digest)
    }, 'equal tables')
  await untilEqual()
  return { manager, untilEqual, worker }
}

/** All of its cluster state is lost. */
const restoreFrom = (node: TestDaemon, file: string) =>
  node.restart(async () => {
    for (const name of ['identity', 'cluster.db']) rmSync(`${node.config.paths.state}/${name}`, { recursive: true })
    const { code, stderr } = await restore(node, file)
    if (code !== 0) throw new Error(stderr)
  })

test('a restored node starts nothing until it has the later changes', async t => {
  const { manager, untilEqual, worker } = await pair(t)
  const { client } = manager
  await client.createService({ name: 'gone', ...ON_MANAGER })
  await manager.processOf('gone.1')
  await until(async () => (await client.service('gone')).running === 1, 'the row of the task')
  const file = await backUp(manager)
  await client.removeService('gone')
  await until(async () => (await client.tasks()).length === 0, 'the end of the task')
  await untilEqual()
  await worker.restart(async () => {
    await restoreFrom(manager, file)
    t.like(await client.services(), [{ name: 'gone' }])
    await pause(6500) // longer than any other start waits
    t.deepEqual(await client.tasks(), [])
    const [task] = await client.serviceTasks('gone')
    t.regex(`${task!.state}: ${task!.error}`, /^pending: its node was restored/)
    t.is((await client.service('gone')).running, 0)
  })
  await until(() => !isRestored(manager.config.paths.state), 'the end of the restore')
  t.deepEqual([await client.services(), await client.tasks()], [[], []])
})

/** A service at zero replicas, whose volume on the first manager has a file. Returns the path of the file. */
async function storeData({ client, processOf }: TestDaemon): Promise<string> {
  await client.createService({ name: 'db', command: ['sleep', '600'], constraints: ['node.hostname==node1'],
    mounts: [{ source: 'data', target: '/mnt' }] })
  await processOf('db.1')
  const file = `${(await client.volume('data')).mountpoint}/rows`
  writeFileSync(file, 'committed')
  await client.updateService('db', { replicas: 0 })
  await until(async () => (await client.volume('data')).tasks.length === 0, 'the removal of the task')
  return file
}

test('a restored node prunes nothing until it has the later changes', async t => {
  const { manager, untilEqual, worker } = await pair(t)
  const { client } = manager
  const backup = await backUp(manager)
  const file = await storeData(manager)
  await untilEqual()
  await worker.restart(async () => {
    await restoreFrom(manager, backup)
    await t.throwsAsync(client.pruneVolumes({ all: true }), { message: /^cannot prune volumes: this node has not/ })
  })
  await until(() => !isRestored(manager.config.paths.state), 'the end of the restore')
  t.deepEqual(await client.pruneVolumes({ all: true }), [])
  t.true(existsSync(file))
})

for (const [disk, names] of [['a new disk', ['volumes', 'used-volumes']], ['an old copy of its disk', [
  'volumes',
]]] as const) {
  test(`on ${disk}, a service waits for a volume that is newer than the backup`, async t => {
    const { manager, untilEqual, worker } = await pair(t)
    const { client, config } = manager
    const backup = await backUp(manager)
    await storeData(manager)
    await untilEqual()
    await manager.restart(async () => {
      for (const name of names) rmSync(`${config.paths.state}/${name}`, { recursive: true })
      rmSync(`${config.paths.state}/used-volumes/data`, { force: true })
      t.like(await restore(manager, backup), { code: 0 })
    })
    await until(() => !isRestored(config.paths.state), 'the end of the restore')
    await client.updateService('db', { replicas: 1 })
    const waits = async (node: TestDaemon) =>
      (await node.client.serviceTasks('db')).some(({ error, state }) =>
        state === 'pending' && /volume "data" is missing on node1; .*`tapmesh volume rm data`$/.test(error)
      )
    await until(() => waits(worker), 'the reason on another node')
    await manager.restart()
    await until(() => waits(manager), 'the reason after a restart')
    t.deepEqual([await client.tasks(), await client.volumes()], [[], []])
    // A directory that is put back by hand also ends the wait.
    if (disk === 'a new disk') await client.removeVolume('data')
    else mkdirSync(`${config.paths.state}/volumes/data/_data`, { recursive: true })
    await manager.processOf('db.1')
  })
}

test('a standalone task does not create a volume that a restored node may have lost', async t => {
  const { manager, untilEqual, worker } = await pair(t)
  const { client, config } = manager
  const run = (source?: string) =>
    client.runTask({ command: ['sleep', '600'], networks: [{ network: 'host' }], mounts: [{ source, target: '/mnt' }] })
  const backup = await backUp(manager)
  await storeData(manager)
  await untilEqual()
  await worker.restart(async () => {
    await manager.restart(async () => {
      for (const name of ['volumes', 'used-volumes']) rmSync(`${config.paths.state}/${name}`, { recursive: true })
      t.like(await restore(manager, backup), { code: 0 })
    })
    await t.throwsAsync(run('data'), { message: /^volume "data" does not exist on node1, which was restored/ })
    await client.createVolume({ name: 'scratch' })
    for (const source of ['scratch', undefined]) await t.notThrowsAsync(run(source))
  })
  await until(() => !isRestored(config.paths.state), 'the end of the restore')
  await t.throwsAsync(run('data'), { message: /^the data of volume "data" is missing on node1/ })
  await t.notThrowsAsync(run('new'))
})

test('a volume that was removed after the backup does not count as lost', async t => {
  const { manager, untilEqual } = await pair(t)
  const { client } = manager
  await storeData(manager)
  const backup = await backUp(manager)
  await client.removeVolume('data')
  await until(async () => (await client.clusterVolumes(true)).length === 0, 'the end of its row')
  await untilEqual()
  await restoreFrom(manager, backup)
  await until(() => !isRestored(manager.config.paths.state), 'the end of the restore')
  await client.updateService('db', { replicas: 1 })
  await t.notThrowsAsync(manager.processOf('db.1'))
})

test('a node that missed a deploy does not prune the volume of the service', async t => {
  const { manager: node, untilEqual, worker: other } = await pair(t)
  const file = await storeData(node)
  await node.client.removeService('db')
  await node.client.updateNode('node2', { role: 'manager' })
  await untilEqual()
  let stopOther: Promise<void> | undefined
  const { promise: pruned, resolve: endPrune } = Promise.withResolvers<void>()
  await node.restart(async () => {
    await other.client.createService({ name: 'db', command: ['sleep', '600'], replicas: 0,
      mounts: [{ source: 'data', target: '/mnt' }] })
    await new Promise<void>(stopped => void (stopOther = other.restart(() => (stopped(), pruned))))
  })
  await t.throwsAsync(node.client.pruneVolumes({ all: true }), { message: /a service has used volume "data", and / })
  endPrune()
  await stopOther
  await until(async () => (await node.client.volume('data')).services !== undefined, 'the service')
  t.deepEqual(await node.client.pruneVolumes({ all: true }), [])
  t.true(existsSync(file))
})

test('the result of a job survives, also if no other node has heard of it', async t => {
  const { manager, untilEqual } = await pair(t)
  const { client } = manager
  const file = await backUp(manager)
  await client.createService({ name: 'job', mode: 'replicated-job', replicas: 2, maxConcurrent: 2, ...ON_MANAGER })
  const [first, second] = [await manager.processOf('job.1'), await manager.processOf('job.2')]
  await until(async () => (await client.service('job')).running === 2, 'both tasks')
  await untilEqual()
  const ids = async () => (await client.tasks()).map(({ id }) => id).sort()
  const before = await ids()
  await manager.restart(async () => {
    for (const task of [first, second]) task.exit(0)
    t.like(await restore(manager, file), { code: 0 })
  })
  const states = async () => (await client.serviceTasks('job').catch(() => [])).map(({ state }) => state).sort().join()
  await until(async () => await states() === 'complete,complete', 'the end of the job')
  t.deepEqual(await ids(), before)
})

test('the only manager gets newer gossip keys from a worker, and rotated join tokens stay invalid', async t => {
  const { manager, untilEqual, worker } = await pair(t)
  const { client } = manager
  const file = await backUp(manager)
  const { token } = await client.joinToken('worker')
  await client.rotateJoinToken('worker')
  const newestKey = ({ config }: TestDaemon) => loadIdentity(config.paths.state)!.ring.current.at(-1)!.lamport
  for (let rotations = 0; rotations < 3; rotations += 1) {
    await untilKeysMayRotate(manager)
    await client.rotateKeys()
    await until(() => newestKey(worker) === newestKey(manager), 'the new key')
  }
  await client.createNetwork({ name: 'later' })
  await untilEqual()
  await restoreFrom(manager, file)
  await until(async () => (await client.networks()).some(({ name }) => name === 'later'), 'the later change')
  await until(async () => (await client.joinToken('worker')).token !== token, 'a new token')
  await manager.client.createNetwork({ name: 'saved' }) // the response waits for earlier writes
  t.is(newestKey(manager), newestKey(worker))
})

test('a worker cannot pass off keys of its own', async t => {
  const manager = await makeCluster()
  const trust = makeTrust(manager.authority, () => null)
  const [real, chosen] = [manager.ring, makeRing(makeGossipKeys(), NOW_MS)]
  const notice = (signer: typeof manager, ring: typeof real) => {
    const stamp = { ms: NOW_MS, counter: 0, node: signer.certificate.nodeId, epoch: 1 }
    const row = { table: TABLE_CLUSTER, key: KEY_RING, value: encodeNotice(ring), stamp }
    return { ...row, proof: signRow(signer, row) }
  }
  t.not(verifiedRing(trust, announcedRing(real, notice(manager, real))), null)
  t.is(verifiedRing(trust, announcedRing(chosen, notice(manager, real))), null)
  t.is(verifiedRing(trust, announcedRing(chosen, notice(await makeMember(manager), chosen))), null)
  t.is(verifiedRing(trust, announcedRing(chosen, null)), null)
})
