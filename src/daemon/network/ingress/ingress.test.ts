// Ingress applies the latest ports, however changes and slow kernel requests interleave.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { leaseKey } from '../../../cluster/services/rows.ts'
import { makeFlowMemory, openFlowMemory, ORPHAN_SECONDS, SHARD_HOLD_SECONDS } from '../../../path/conntrack/memory.ts'
import { Exclusive } from '../../common/exclusive.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { Ingress } from './ingress.ts'

const ipv6Forwarding = { set: async () => {} }

/** Without sockets or devices. Each request to the kernel lasts until finish() is called. */
function bench() {
  const records = new ClusterRecords()
  records.leases.set(leaseKey('net', { kind: 'node', node: 'n1' }), { address: '10.0.0.2', state: 'held' })
  const plane = { tunnel: { held: new Map() }, balancing: { published: new Map() },
    networksInUse: () => [{ id: 'net', vni: VNI_INGRESS, scope: 'swarm' }] }
  const state = memoryState({ link: { nodeId: 'n1', records } })
  state.set({ host: { portId: 1 } })
  state.taps.set(1, {})
  let request = Promise.withResolvers()
  const device = { isForwarding: () => true, steer: () => (request = Promise.withResolvers()).promise }
  const ingress = new Ingress({ plane, ipv6Forwarding, state, changes: new Exclusive(), log: pino({ level: 'silent' }) }, device)
  const applied = []
  ingress.ports.take = ports => {
    applied.push(ports[0].hostIp)
    return []
  }
  const settle = async () => {
    for (let turn = 0; turn < 3; turn++) await nextTurn()
  }
  const publishOn = hostIp => {
    plane.balancing.published.set('web', { service: 'web', ports: [{ protocol: 'tcp', published: 9001, hostIp }] })
    ingress.follow()
    return settle()
  }
  const finish = () => {
    request.resolve()
    return settle()
  }
  return { applied, finish, publishOn }
}

test('a port that returns to its first address while the second is being applied ends on the first', async t => {
  const { applied, finish, publishOn } = bench()
  await publishOn('127.0.0.1')
  await finish()
  await publishOn('192.168.56.11')
  await publishOn('127.0.0.1')
  await finish()
  await finish()
  t.deepEqual(applied, ['127.0.0.1', '192.168.56.11', '127.0.0.1'])
})

/** A daemon that has resumed forwarding and knows of no port. */
function resumed() {
  const released = Promise.withResolvers()
  const shard = openFlowMemory(makeFlowMemory(1), 1)
  const plane = { tunnel: { held: new Map() }, isRestarting: false, addressWatch: { listen: () => () => {} },
    publisher: { isHeld: true, released: released.promise }, datapath: { caughtUp: async () => {}, flows: [shard] } }
  const [changes, clock] = [new Exclusive(), new FakeClock()]
  let removals = 0
  const ingress = new Ingress({ plane, ipv6Forwarding, state: memoryState({}), changes, clock, log: pino({ level: 'silent' }),
    config: { timers: { reconcileSeconds: 1 } } }, { unsteer: async () => void removals++ })
  ingress.start()
  const removalsAfter = async ms => {
    await nextTurn()
    clock.advance(ms)
    await changes.runSurely(() => {})
    return removals
  }
  return { ingress, plane, release: released.resolve, removalsAfter, shard }
}

test("an earlier daemon's ports stay until the tables are replaced and no flow waits for its backend", async t => {
  for (const isHolding of [false, true]) {
    const { release, removalsAfter, shard } = resumed()
    t.is(await removalsAfter(60_000), 0)
    shard.head[SHARD_HOLD_SECONDS] = Number(isHolding)
    release()
    t.is(await removalsAfter(0), isHolding ? 0 : 1)
    t.is(await removalsAfter(ORPHAN_SECONDS * 1000), 1)
  }
})

test('a stop removes the ports, and a planned restart does not', async t => {
  for (const isRestarting of [false, true]) {
    const { ingress, plane, removalsAfter } = resumed()
    plane.isRestarting = isRestarting
    await ingress.stop()
    t.is(await removalsAfter(0), isRestarting ? 0 : 1)
  }
})

test('a port can be published again before the workers have closed the previous device', async t => {
  const records = new ClusterRecords()
  records.leases.set(leaseKey('net', { kind: 'node', node: 'n1' }), { address: '10.0.0.2', state: 'held' })
  const published = new Map()
  const plane = { tunnel: { held: new Map() }, balancing: { published }, addressWatch: { listen: () => () => {} },
    publisher: { isHeld: false }, datapath: { caughtUp: async () => {}, flows: [] },
    networksInUse: () => [{ id: 'net', vni: VNI_INGRESS, scope: 'swarm' }] }
  let exists = false
  const opened = []
  const device = {
    isForwarding: () => true, steer: async () => {},
    async openIngress() {
      opened.push(exists ? 'busy' : 'new')
      exists = true
      return {}
    },
    // An open device is only marked to disappear with its last descriptor.
    unsteer: async (_, tap) => { exists &&= tap !== undefined },
  }
  const changes = new Exclusive()
  const ingress = new Ingress({ plane, ipv6Forwarding, changes, state: memoryState({ link: { nodeId: 'n1', records } }),
    clock: new FakeClock(), config: { timers: { reconcileSeconds: 1 } }, log: pino({ level: 'silent' }) }, device)
  ingress.ports.take = () => []
  ingress.start()
  await nextTurn()
  for (const ports of [[{ protocol: 'tcp', published: 9001 }], [], [{ protocol: 'tcp', published: 9001 }]]) {
    published.set('web', { service: 'web', ports })
    ingress.look()
    await changes.runSurely(() => {})
  }
  t.deepEqual(opened, ['new', 'new'])
})
