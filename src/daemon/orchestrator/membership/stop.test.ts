// The daemon stops while a membership is starting or moving.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { OWN_HOST } from '../../../base/own-address.test-kit.ts'
import { createIdentity } from '../../../cluster/identity/files.ts'
import { makeCluster, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { Cluster } from './cluster.ts'
import { Disk } from '../../store/disk.ts'
import type { ClusterHost } from './host.ts'
import { ClusterLife } from './life.ts'

const manager = await makeCluster()

function hostOf(t: ExecutionContext, onChange: (change: { link?: ClusterLife | null }) => void = () => {}) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-stop-'))
  t.teardown(() => rmSync(state, { recursive: true }))
  return {
    ...withLoops({ log: pino({ level: 'silent' }), clock: new FakeClock(NOW_MS) }),
    version: '', followers: () => [], notify() {},
    devices: async () => [], advertise: async () => async () => {}, changes: { run: (change: () => unknown) => change() },
    shared: { follow() {} }, state: { pathMtu: null, disk: new Disk(), unsaved: new Map(), set: onChange },
    plane: { underlay: { address: OWN_HOST }, underlayFault: null, tunnel: { hearProbes() {} } },
    config: { node: { name: 'node-1' }, paths: { state }, mesh: { port: 0 }, timers: {}, plane: {},
      underlay: { address: OWN_HOST, port: 4789 } },
  } as unknown as ClusterHost
}

async function lifeOf(t: ExecutionContext): Promise<ClusterLife> {
  const host = hostOf(t)
  await createIdentity(host.config.paths.state, manager)
  return new ClusterLife(host, manager, () => {})
}

for (const step of ['open', 'move'] as const) {
  test(`a membership that is closed during ${step} starts nothing afterwards`, async t => {
    const life = await lifeOf(t)
    const calls: string[] = []
    life.trust.begin = () => void calls.push('trust.begin')
    life.health.start = () => void calls.push('health.start')
    life.health.move = () => void calls.push('health.move')
    await Promise.all([step === 'open' ? life.open() : life.move(), life.close()])
    t.deepEqual(calls, [])
    t.false(life.node.transport.isListening)
  })
}

test('the wait for the first gossip response ends when the membership is closed', async t => {
  const life = await lifeOf(t)
  const joined = life.node.joined(15_000)
  await life.close()
  await t.notThrowsAsync(joined)
})

test('a stop before init has saved the identity leaves no membership', async t => {
  const cluster = new Cluster(hostOf(t))
  const failed = t.throwsAsync(cluster.init({}), { code: 'TM_STOPPING' })
  await cluster.stop()
  await failed
  t.is(cluster.view(), null)
  t.false(cluster.isMember)
})

test('a stop while init opens the sockets keeps the identity for the next start', async t => {
  const cluster: Cluster = new Cluster(hostOf(t, ({ link }) => {
    if (link) queueMicrotask(() => void cluster.stop())
  }))
  await t.throwsAsync(cluster.init({}), { code: 'TM_STOPPING' })
  t.is(cluster.view(), null)
  t.true(cluster.isMember)
})
