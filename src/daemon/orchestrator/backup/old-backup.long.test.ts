// A manager's backup is restored long after its certificate expired, while the cluster has gone on.
import { rmSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { addWorker, startNode, startTestDaemon, type TestDaemon } from '../../../api/server/daemon.test-kit.ts'
import { systemClock } from '../../../base/clock.ts'
import { until } from '../../../base/until.test-kit.ts'
import { loadIdentity } from '../../../cluster/identity/files.ts'
import { CURRENT_KEYS, FORMER_KEYS_MAX } from '../../../cluster/identity/keyring.ts'
import { steadyClock } from '../../fake-kernel/clock.test-kit.ts'
import { isRestored } from '../../store/restored.ts'
import { backUp, restore } from './backup.test-kit.ts'

/** Certificates are renewed after 60 days, and expire after 90. */
const STEP_MS = 70 * 86_400_000

let offsetMs = 0
for (const clock of [systemClock, steadyClock]) clock.wallMs = () => Date.now() + offsetMs
let skippedMs = 0
const { nowMs } = steadyClock
steadyClock.nowMs = () => nowMs() + skippedMs

const certificateOf = ({ config }: TestDaemon) => loadIdentity(config.paths.state)!.certificate
const isRenewed = (node: TestDaemon): boolean => certificateOf(node).notAfterMs > systemClock.wallMs() + STEP_MS
const whileStopped = ([first, ...rest]: TestDaemon[], action: () => unknown): Promise<unknown> =>
  first === undefined ? Promise.resolve(action()) : first.restart(() => whileStopped(rest, action))

const untilEqual = (nodes: TestDaemon[]) =>
  until(async () => {
    const tables = await Promise.all(nodes.map(({ client }) => client.tables()))
    const lists = await Promise.all(nodes.map(({ client }) => client.nodes().catch(() => [])))
    return new Set(tables.map(one => one.map(({ digest }) => digest).join())).size === 1
      && lists.flat().every(({ status }) => status === 'Ready')
  }, 'equal tables and ready nodes')

async function age(nodes: TestDaemon[]): Promise<void> {
  for (let step = 0; step < 2; step += 1) {
    await whileStopped(nodes, () => offsetMs += STEP_MS)
    await until(() => nodes.every(isRenewed), 'new certificates')
    await untilEqual(nodes)
  }
  skippedMs += 61_000 // revocations that have ended are removed once a minute
  // Until no node accepts the gossip keys of the backup.
  const newestKey = ({ config }: TestDaemon) => loadIdentity(config.paths.state)!.ring.current.at(-1)!.lamport
  const manager = nodes.find(node => certificateOf(node).role === 'manager')!
  for (let rotations = 0; rotations < CURRENT_KEYS + FORMER_KEYS_MAX; rotations += 1) {
    await until(() => manager.client.rotateKeys().then(() => true, () => false), 'the gap between key rotations')
    await until(() => nodes.every(node => newestKey(node) === newestKey(manager)), 'the new key')
  }
}

async function restoreOnNewDisk(node: TestDaemon, file: string, isOnlyNode = false): Promise<void> {
  await node.restart(async () => {
    rmSync(node.config.paths.state, { recursive: true })
    const { code, stderr } = await restore(node, file)
    if (code !== 0) throw new Error(stderr)
  })
  if (isOnlyNode) {
    // It cannot know that no manager has joined since.
    await until(async () => (await node.client.cluster())?.state === 'restored', 'the wait for other nodes')
    await node.client.initCluster({ forceNewCluster: true })
  }
  await until(() => isRenewed(node) && !isRestored(node.config.paths.state), 'the end of the restore')
}

async function firstManager(t: ExecutionContext): Promise<TestDaemon> {
  offsetMs = 0
  const manager = await startTestDaemon(t)
  await manager.client.initCluster({})
  return manager
}

async function managers(t: ExecutionContext): Promise<TestDaemon[]> {
  const nodes = [await firstManager(t)]
  const [{ address, client }] = nodes
  for (const name of ['node2', 'node3']) {
    const node = await startNode(t, name)
    await node.client.joinCluster({ token: (await client.joinToken('manager')).token, seeds: [address] })
    await untilEqual([...nodes, node])
    nodes.push(node)
  }
  return nodes
}

const networksOf = async ({ client }: TestDaemon) => (await client.networks()).map(({ name }) => name)

for (const [who, setUp] of [
  ['the only node', async t => [await firstManager(t)]],
  ['the only manager', t => firstManager(t).then(async manager => [manager, await addWorker(t, manager)])],
  ['one of three managers', managers],
] satisfies [string, (t: ExecutionContext) => Promise<TestDaemon[]>][]) {
  test.serial(`${who} returns from a backup of 140 days, and makes changes`, async t => {
    const nodes = await setUp(t)
    const [manager] = nodes
    await manager.client.createNetwork({ name: 'early' })
    const file = await backUp(manager)
    await age(nodes)
    await manager.client.createNetwork({ name: 'later' })
    await untilEqual(nodes)
    await restoreOnNewDisk(manager, file, nodes.length === 1)
    await untilEqual(nodes)
    await manager.client.createNetwork({ name: 'last' })
    await untilEqual(nodes)
    const names = await networksOf(nodes.at(-1)!)
    t.deepEqual(['early', 'later', 'last'].map(name => names.includes(name)), [true, nodes.length > 1, true])
  })
}

test.serial('a manager that was demoted after such a backup returns as a worker', async t => {
  const nodes = await managers(t)
  const [demoted, other] = nodes
  const file = await backUp(demoted)
  await other.client.updateNode('node1', { role: 'worker' })
  await until(() => certificateOf(demoted).role === 'worker', 'the demotion')
  await age(nodes)
  await restoreOnNewDisk(demoted, file)
  await until(() => loadIdentity(demoted.config.paths.state)!.authorityKey === null, 'the role of a worker')
  await untilEqual(nodes)
  t.is((await other.client.node('node1')).role, 'worker')
})

test.serial('a manager that was demoted and removed stays out, however long ago that was', async t => {
  const [removed, ...others] = await managers(t)
  const file = await backUp(removed)
  await others[0].client.updateNode('node1', { role: 'worker' })
  await until(() => certificateOf(removed).role === 'worker', 'the demotion')
  await removed.restart(async () => {
    await others[0].client.removeNode('node1', true)
    await untilEqual(others)
    await age(others)
    rmSync(removed.config.paths.state, { recursive: true })
    t.like(await restore(removed, file), { code: 0 }, 'only the cluster knows of the removal')
  })
  const isListed = async () => (await others[0].client.nodes()).length === 3
  await until(async () => await isListed() || loadIdentity(removed.config.paths.state) === null, 'the answer')
  t.false(await isListed())
})

test.serial('a cluster that was off for years returns by itself, and a removed worker stays out', async t => {
  const nodes = await managers(t)
  const [{ address, client }] = nodes
  const [worker, removed] = [await startNode(t, 'worker'), await startNode(t, 'removed')]
  for (const node of [worker, removed])
    await node.client.joinCluster({ token: (await client.joinToken('worker')).token, seeds: [address] })
  nodes.push(worker)
  await untilEqual([...nodes, removed])
  await removed.restart(async () => {
    await client.removeNode('removed', true)
    await untilEqual(nodes)
    const epochOf = ({ config }: TestDaemon) => loadIdentity(config.paths.state)!.ring.epoch
    await until(() => nodes.every(node => epochOf(node) === 2), 'the new keys')
    await whileStopped(nodes, () => offsetMs += 11 * 365 * 86_400_000)
    await until(() => nodes.every(isRenewed), 'new certificates')
    await untilEqual(nodes)
    const isRevoked = async () =>
      (await client.table('cluster')).some(row => row.key.startsWith('removed/') && !row.deleted)
    skippedMs += 61_000
    await until(async () => !await isRevoked(), 'the end of the revocation')
  })
  await client.createService({ name: 'web', command: ['app'], constraints: ['node.hostname==worker'] })
  await worker.processOf('web.1')
  const refusals = async () =>
    (await Promise.all(nodes.map(node => node.client.cluster())))
      .reduce((sum, view) => sum + view!.counters['joins.expired-certificate']!, 0)
  const before = await refusals()
  await until(async () => await refusals() >= before + 6, 'the requests of the removed worker')
  t.false(isRenewed(removed))
  t.deepEqual((await client.nodes()).map(({ name }) => name).sort(), ['node1', 'node2', 'node3', 'worker'])
})
