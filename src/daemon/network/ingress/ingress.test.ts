// Ingress plans the latest ports, however changes and slow passes interleave, and keeps those of the previous daemon.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { leaseKey } from '../../../cluster/services/rows.ts'
import { makeFlowMemory, openFlowMemory, ORPHAN_SECONDS, SHARD_HOLD_SECONDS } from '../../../path/conntrack/memory.ts'
import { Exclusive, WAITING_MAX } from '../../common/exclusive.ts'
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { memoryRecord, ModelKernel } from '../host/kernel.test-kit.ts'
import { HostReconciler } from '../host/reconciler.ts'

replacements.set('daemon/network/host/tap.ts', {
  /** A device that the workers have not closed yet cannot be opened again. */
  async openHostTap(kernel: ModelKernel, name: string) {
    if (kernel.links.has(name)) throw new Error('EBUSY')
    kernel.addLink(name, 'tun')
    return { fds: [-1] }
  },
})
replacements.set('kernel/device/tap-device.ts', { endPersistence() {} })
replacements.set('kernel/socket/pmtu-errors.ts', { hearNarrowPaths: () => () => {} })
const { Ingress } = await importCopy<typeof import('./ingress.ts')>('daemon/network/ingress/ingress.ts')

/** @param earlier the ports of the previous daemon, whose tables are still in use */
function setUp(earlier: number[] = []) {
  const records = new ClusterRecords()
  records.leases.set(leaseKey('net', { kind: 'node', node: 'n1' }), { address: '10.0.0.2', state: 'held' })
  const released = Promise.withResolvers()
  const shard = openFlowMemory(makeFlowMemory(1), 1)
  const plane = {
    tunnel: { held: new Map() },
    isRestarting: false,
    balancing: { published: new Map() },
    publisher: { isHeld: earlier.length > 0, released: released.promise },
    datapath: { caughtUp: async () => {}, flows: [shard] },
    networksInUse: () => [{ id: 'net', vni: VNI_INGRESS, scope: 'swarm', mtu: 1450 }],
  }
  const [kernel, record, clock] = [new ModelKernel(), memoryRecord(), new FakeClock()]
  record.update({ ports: earlier.map(port => ({ protocol: 'tcp', first: port, last: port })) })
  const base = { clock, record, log: pino({ level: 'silent' }), config: { timers: { reconcileSeconds: 1 } } }
  const reconciler = new HostReconciler(withLoops({ ...base, kernel }))
  const state = memoryState({ link: { nodeId: 'n1', records } })
  const changes = new Exclusive()
  const ingress = new Ingress({ ...base, plane, state, reconciler, host: kernel, changes })
  ingress.ports.take = ports => ports
  reconciler.add(ingress)
  ingress.start()

  /** @returns the purpose of the table, from the ports on */
  const settle = async () => {
    for (let turn = 0; turn < 6; turn++) await nextTurn()
    return (await reconciler.view()).objects.find(({ name }) => name === 'ip tapmesh_ports')?.why.replace(
      /^.* (?:for|to) /, '',
    )
  }
  const publish = (...ports) => {
    plane.balancing.published.set('web', { service: 'web', ports: ports.map(port => ({ protocol: 'tcp', ...port })) })
    ingress.follow()
  }
  return { changes, clock, ingress, kernel, plane, publish, release: released.resolve, settle, shard }
}

test('a port that returns to its first address while the second is being applied ends on the first', async t => {
  const { kernel, publish, settle } = setUp()
  publish({ published: 9001, hostIp: '127.0.0.1' })
  await settle()
  kernel.afterChange = () => publish({ published: 9001, hostIp: '127.0.0.1' })
  publish({ published: 9001, hostIp: '192.0.2.10' })
  t.is(await settle(), '127.0.0.1:9001/tcp is routed')
})

test("an earlier daemon's ports stay until the tables are replaced and no flow waits for its backend", async t => {
  const [both, own] = ['0.0.0.0:80/tcp, 0.0.0.0:81/tcp is routed', '0.0.0.0:81/tcp is routed']
  for (const isHolding of [false, true]) {
    const { clock, ingress, publish, release, settle, shard } = setUp([80])
    publish({ published: 81 })
    t.is(await settle(), both)
    t.deepEqual(ingress.published.map(({ published }) => published), [81])
    shard.head[SHARD_HOLD_SECONDS] = Number(isHolding)
    release()
    t.is(await settle(), isHolding ? both : own)
    clock.advance(ORPHAN_SECONDS * 1000)
    t.is(await settle(), own)
  }
})

test('after a stop the table only holds open connections, and in a planned restart it stays', async t => {
  for (const isRestarting of [false, true]) {
    const { ingress, plane, publish, settle } = setUp()
    publish({ published: 80 })
    await settle()
    plane.isRestarting = isRestarting
    await ingress.stop()
    t.is(await settle(), isRestarting ? '0.0.0.0:80/tcp is routed' : '0.0.0.0:80/tcp')
  }
})

test('a stop after leaving the cluster leaves nothing', async t => {
  const { ingress, kernel, publish, settle } = setUp()
  const before = kernel.describe()
  publish({ published: 80 })
  await settle()
  await ingress.leave()
  await ingress.stop()
  t.deepEqual(kernel.describe(), before)
})

test('leaving the cluster removes the ports, even if the queue of commands is full', async t => {
  const { changes, ingress, kernel, publish, settle } = setUp()
  const before = kernel.describe()
  publish({ published: 80 })
  await settle()
  const commands = Array.from({ length: WAITING_MAX }, () => changes.run(() => {}))
  await Promise.all([ingress.leave(), ...commands])
  t.deepEqual(kernel.describe(), before)
})

test('a port can be published again before the workers have closed the previous device', async t => {
  const { publish, settle } = setUp()
  for (const ports of [[{ published: 80 }], [], [{ published: 80 }]]) {
    publish(...ports)
    t.is(await settle(), ports.length === 0 ? undefined : '0.0.0.0:80/tcp is routed')
  }
})
