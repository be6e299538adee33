// Addresses from the question to the answer: a node asks by a row, a manager gives by a row, and
// both follow what becomes of the task. The tables are one map that both nodes see at once.
import { setImmediate as turn, setTimeout as delay } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { LimitError } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { DEFAULT_BACKOFF, EVERY_SECOND, type Loops } from '../../../base/loop.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { runFileInVirtualTime } from '../../../base/virtual-time.test-kit.ts'
import { FREE_DELAY_MS, NetworkLeases } from '../../../cluster/leases/allocator.ts'
import { LeaseBook } from '../../../cluster/leases/book.ts'
import { TABLE_LEASE, TABLE_REQUEST, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { Exclusive } from '../../common/exclusive.ts'
import { replicaIn } from '../../store/replica/replica.test-kit.ts'
import type { Networks } from '../networks/networks.ts'
import type { Attachment } from '../networks/views.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, nodeKey, TABLE_NETWORK, TABLE_NODE } from '../../store/records/shapes.ts'
import type { EndpointRecord, TaskRecord } from '../../store/state.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { AddressClient } from './client.ts'
import { LEASE_WRITES_MAX, Leases } from './leases.ts'

runFileInVirtualTime()

const COUNTER_BITS = 16n
const REST_SECONDS = 60
const REQUEST_WAIT_MS = 500

class World {
  readonly records = new ClusterRecords()
  readonly clock = new FakeClock(1_700_000_000_000)
  readonly nodes = new Map<string, Node>()
  /** How many leases were written together, each time. */
  readonly batches: number[] = []
  /** Writes to this table are refused, and counted. */
  fullTable: string | null = null
  refusals = 0
  #counter = 0n
  #isFollowing = false

  constructor(t: ExecutionContext, subnet: string, roles: Record<string, 'manager' | 'worker'>) {
    this.write('m', [{ table: TABLE_NETWORK, key: 'net', value: encodeRow({
      name: 'mynet', subnet, gateway: subnet.replace(/0\/\d+$/, '1'), vni: 4097, mtu: null,
      labels: {}, createdAt: '' }) }])
    for (const [id, role] of Object.entries(roles)) {
      this.write(id, [{ table: TABLE_NODE, key: nodeKey(id), value: encodeRow({ name: `node-${id}`,
        role, version: '', address: '10.9.0.1', port: 4789, meshPort: 7946, joinedAt: id,
        remoteChecksum: false, labels: {} }) }])
      this.nodes.set(id, new Node(this, id, role))
    }
    t.teardown(() => { for (const { ending } of this.nodes.values()) ending.abort() })
  }

  write(by: string, writes: readonly Write[], hidden = false): void {
    if (writes[0]?.table === this.fullTable) {
      this.refusals += 1
      throw new LimitError('the cluster tables are full')
    }
    for (const { key, table, value } of writes) {
      this.#counter += 1n
      const stamp = (BigInt(this.clock.wallMs()) << COUNTER_BITS) + this.#counter
      this.records.apply({ table, key, value, hidden, stamp, writer: by })
    }
    if (writes[0]?.table === TABLE_LEASE) this.batches.push(writes.length)
    if (writes.length === 0 || this.#isFollowing) return
    this.#isFollowing = true
    setImmediate(() => {
      this.#isFollowing = false
      for (const { leases } of this.nodes.values()) leases.follow()
    })
  }

  /** Time passes, and everybody looks. */
  async pass(ms: number): Promise<void> {
    this.clock.advance(ms)
    for (const { leases } of this.nodes.values()) leases.follow()
    for (let n = 0; n < 6; n += 1) await turn()
  }

  held(): Record<string, string> {
    return Object.fromEntries([...this.records.leases.values()].filter(({ freed }) => !freed)
      .map(({ address, key }) => [key, address]))
  }
}

class Node {
  readonly client: AddressClient
  readonly leases: Leases
  readonly ending = new AbortController()
  readonly loops: Loops
  readonly state = memoryState()
  readonly replica = replicaIn()

  constructor(world: World, nodeId: string, role: string) {
    const link = {
      nodeId, records: { ...world.records, leaseBook: new LeaseBook(world.records.facts, world.records) },
      isManager: role === 'manager',
      checkDisk() {},
      replica: this.replica,
      write: (writes: readonly Write[]) => world.write(nodeId, writes),
    } as unknown as ClusterLink
    this.state.set({ link })
    const parts = withLoops({ log: pino({ level: 'silent' }), state: this.state, clock: world.clock,
      config: { addresses: { restSeconds: REST_SECONDS } } })
    this.loops = parts.loops
    const networks = { find: () => ({ id: 'net', name: 'mynet', scope: 'swarm', ...world.records.networks.get('net') }) }
    this.client = new AddressClient({ ...parts, networks: networks as unknown as Networks, changes: new Exclusive(),
      waitMs: REQUEST_WAIT_MS })
    this.leases = new Leases(parts, this.client.create(link, this.ending.signal), link, this.ending.signal)
  }

  /** As `tapmesh run` does it; answers the address. */
  run(address?: string, last?: Attachment['last']): Promise<string> {
    return this.client.with([{ network: 'mynet', address, last }], async ([given]) => {
      const endpoint = { ...this.state.nextPort(), network: 'net', address: given!.address, lease: given!.lease }
      this.state.tasks.add({ id: `task${endpoint.portId}`, endpoints: [endpoint as EndpointRecord] } as TaskRecord)
      return given!.address!
    })
  }

  /** Removes the newest task, and returns what a container would remember of it. */
  stop(): EndpointRecord {
    const task = this.state.tasks.list().at(-1)!
    this.state.tasks.delete(task)
    return task.endpoints[0]!
  }
}

const MANAGERS = { m: 'manager', o: 'manager', w: 'worker' } as const

test('nodes ask at the same time, and all addresses differ and follow one another', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const all = await Promise.all(Array.from({ length: 30 }, (_, i) =>
    world.nodes.get('mow'[i % 3]!)!.run()))
  t.deepEqual(all.map(text => Number(text.split('.')[3])).sort((a, b) => a - b),
    Array.from({ length: 30 }, (_, i) => i + 2))
  t.is(world.records.requests.size, 30)
})

test('a task that goes takes its request with it, and its address rests', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  t.is(await node.run(), '10.0.1.2')
  t.is(await node.run(), '10.0.1.3')
  node.state.tasks.delete(node.state.tasks.list()[0]!)
  await world.pass(0)
  t.is(world.records.requests.size, 1)
  await world.pass(FREE_DELAY_MS)
  t.deepEqual(Object.values(world.held()), ['10.0.1.3'])
  t.is(world.records.leases.size, 2)
  await world.pass(REST_SECONDS * 1000)
  t.is(world.records.leases.size, 1)
})

test('a backward step of the wall clock does not delay freeing by that step', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  await node.run()
  node.state.tasks.delete(node.state.tasks.list()[0]!)
  await world.pass(0)
  world.clock.wallMs = () => world.clock.nowMs() - 3_600_000
  await world.pass(FREE_DELAY_MS)
  await world.pass(FREE_DELAY_MS)
  t.deepEqual(world.held(), {})
})

test('a change that fails gives back what was asked for', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const { client } = world.nodes.get('w')!
  await t.throwsAsync(client.with([{ network: 'mynet' }], () => Promise.reject(new Error('no'))),
    { message: 'no' })
  await world.pass(0)
  await world.pass(FREE_DELAY_MS)
  t.is(world.records.requests.size, 0)
  t.deepEqual(world.held(), {})
})

test('an address that is named is given, or it is said why not', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  t.is(await node.run('10.0.1.77'), '10.0.1.77')
  await t.throwsAsync(world.nodes.get('m')!.run('10.0.1.77'),
    { code: 'TM_CONFLICT', message: /address 10\.0\.1\.77 is already in use; choose another/ })
  t.is(await node.run(), '10.0.1.2')
})

test('the address of a removed task can be named again at once', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  await node.run('10.0.1.77')
  node.state.tasks.delete(node.state.tasks.list().at(-1)!)
  await world.pass(0)
  const again = node.run('10.0.1.77').catch(String)
  await delay(REQUEST_WAIT_MS - 100)
  await world.pass(FREE_DELAY_MS)
  t.is(await again, '10.0.1.77')
})

for (const pausesMs of [[], [0], [0, FREE_DELAY_MS], [0, FREE_DELAY_MS, REST_SECONDS * 1000]]) {
  test(`containers get their addresses back in any order, after pauses of [${pausesMs}] ms`, async t => {
    const world = new World(t, '10.0.1.0/29', MANAGERS)
    const node = world.nodes.get('w')!
    for (let n = 0; n < 5; n += 1) await node.run()
    const stopped = Array.from({ length: 5 }, () => node.stop())
    for (const ms of pausesMs) await world.pass(ms)
    t.deepEqual(await Promise.all(stopped.map(last => node.run(undefined, last))), stopped.map(one => one.address))
    await world.pass(FREE_DELAY_MS)
    t.is(Object.keys(world.held()).length, 5)
  })
}

for (const pauseMs of [0, REST_SECONDS * 1000]) {
  test(`a container whose address was taken gets another, unless it specifies it (${pauseMs} ms)`, async t => {
    const world = new World(t, '10.0.1.0/24', MANAGERS)
    const node = world.nodes.get('w')!
    await node.run()
    const last = node.stop()
    await world.nodes.get('m')!.run()
    for (const ms of [0, FREE_DELAY_MS, pauseMs]) await world.pass(ms)
    await world.nodes.get('m')!.run(last.address)
    t.is(await node.run(undefined, last), '10.0.1.4')
    node.stop()
    for (const ms of [0, FREE_DELAY_MS]) await world.pass(ms)
    await t.throwsAsync(node.run(last.address, last), { message: /10\.0\.1\.2 is already in use/ })
    await world.pass(0)
    t.is(world.records.requests.size, 2)
  })
}

test('a container keeps its address while a manager is missing, but not in another subnet', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  for (let n = 0; n < 8; n += 1) await node.run()
  const stopped = Array.from({ length: 8 }, () => node.stop())
  const { nodes } = world.records
  nodes.set('o', { ...nodes.get('o')!, hidden: true })
  for (const ms of [0, FREE_DELAY_MS]) await world.pass(ms)
  t.deepEqual(await Promise.all(stopped.map(last => node.run(undefined, last))), stopped.map(one => one.address))
  t.regex(await node.run(undefined, { address: '10.7.0.2', lease: null }), /^10\.0\.1\./)
})

test('a node that has not caught up does not rely on a lease that it has stored', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  node.replica.state = 'unconfirmed'
  await node.run()
  const last = node.stop()
  const again = node.run(undefined, last)
  for (const ms of [0, FREE_DELAY_MS]) await world.pass(ms)
  t.is(await again, last.address)
  t.not(node.stop().lease, last.lease)
})

test('a full network says so on every node, and has room again after the rest', async t => {
  const world = new World(t, '10.0.1.0/29', MANAGERS)
  const node = world.nodes.get('o')!
  for (let n = 0; n < 5; n += 1) await node.run()
  await t.throwsAsync(world.nodes.get('w')!.run(),
    { message: /^no available addresses in 10\.0\.1\.0\/29: of 5 addresses, 5 in use and 0 waiting/ })
  node.state.tasks.delete(node.state.tasks.list().at(-1)!)
  await world.pass(0)
  await world.pass(FREE_DELAY_MS)
  await t.throwsAsync(node.run(), { message: /4 in use and 1 waiting/ })
  await world.pass(REST_SECONDS * 1000)
  t.is(await node.run(), '10.0.1.6')
})

test('who gives addresses and does not answer is named, and so is that nobody does', async t => {
  const world = new World(t, '10.0.1.0/24', { m: 'manager', w: 'worker' })
  world.nodes.get('m')!.replica.state = 'unconfirmed'
  await t.throwsAsync(world.nodes.get('w')!.run(),
    { message: /^timed out after .* waiting for node node-m to allocate an address on network "mynet"/ })
  const { nodes } = world.records
  nodes.set('m', { ...nodes.get('m')!, hidden: true })
  await t.throwsAsync(world.nodes.get('w')!.run(),
    { message: /^no manager is reachable to allocate an address on network mynet/ })
})

test('a node that starts again asks for what it has', async t => {
  const world = new World(t, '10.0.1.0/24', { m: 'manager', w: 'worker' })
  const node = world.nodes.get('w')!
  await node.run()
  await node.run()
  world.records.requests.clear()
  world.records.leases.clear() // and even where no manager knows anything any more
  await world.pass(0)
  t.deepEqual(Object.values(world.held()).sort(), ['10.0.1.2', '10.0.1.3'])
  t.is(world.records.leaseBook.lacksOf('net', world.clock.wallMs()).size, 0)
})

/** A service of so many tasks, or none any more. */
function scale(world: World, replicas: number | null): void {
  const spec = specOf('many', replicas, { networks: [{ id: 'net', aliases: [] }] }, { endpointMode: 'dnsrr' })
  world.write('m', [{ table: TABLE_SERVICE, key: 'many',
    value: replicas === null ? null : encodeRow({ spec, version: 1, generation: 1, createdAt: 1, updatedAt: 1 }) }])
}

test('hundreds of addresses are given in order and freed, a few in each step', async t => {
  const world = new World(t, '10.0.0.0/20', { m: 'manager' })
  const count = 3 * LEASE_WRITES_MAX + 5
  const batches = [LEASE_WRITES_MAX, LEASE_WRITES_MAX, LEASE_WRITES_MAX, 5]
  scale(world, count)
  await world.pass(0)
  t.deepEqual(world.batches.splice(0), batches)
  t.deepEqual(Object.values(world.held()), Array.from({ length: count }, (_, n) => `10.0.0.${n + 2}`))
  scale(world, null)
  await world.pass(0)
  await world.pass(FREE_DELAY_MS)
  t.deepEqual(world.batches, batches)
  t.deepEqual(world.held(), {})
})

test('a command does not wait for the addresses of a large service', async t => {
  const world = new World(t, '10.0.0.0/20', { m: 'manager' })
  scale(world, 1000)
  await world.nodes.get('m')!.run()
  t.true(world.records.leases.size < 500)
  for (let n = 0; n < 4; n += 1) await world.pass(0)
  t.is(new Set(Object.values(world.held())).size, 1001)
})

test("the host keeps its lease while the network is exposed, and follows the lease's address", async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const { client, leases, state: { exposures } } = world.nodes.get('w')!
  await client.with([{ network: 'mynet' }], async ([given]) => exposures.add({ ...given, network: 'net' } as never))
  const exposure = exposures.get('net')!
  await world.pass(FREE_DELAY_MS)
  t.deepEqual(Object.values(world.held()), ['10.0.1.2'])
  exposures.update(exposure, { address: '10.0.1.99', mac: '' })
  leases.follow()
  t.like(exposure, { address: '10.0.1.2', mac: '02:42:0a:00:01:02' })
  exposures.delete(exposure)
  await world.pass(0)
  await world.pass(FREE_DELAY_MS)
  t.deepEqual(world.held(), {})
})

test('with most managers present, a missing one neither blocks a fixed address nor makes the subnet full', async t => {
  const world = new World(t, '10.0.1.0/28', { m: 'manager', o: 'manager', gone: 'manager' })
  const { nodes } = world.records
  nodes.set('gone', { ...nodes.get('gone')!, hidden: true })
  const node = world.nodes.get('m')!
  const fixed = [2, 3, 4, 5, 6].map(n => `10.0.1.${n}`)
  for (const address of fixed) t.is(await node.run(address), address)
  for (let n = 0; n < 8; n += 1) await node.run()
  t.is(new Set(Object.values(world.held())).size, 13)
  await t.throwsAsync(node.run(), { message: /of 13 addresses, 13 in use(?!.*unreachable)/ })
})

test('refused leases are written again after a pause, without another change', async t => {
  const world = new World(t, '10.0.1.0/24', { m: 'manager' })
  world.fullTable = TABLE_LEASE
  const spec = specOf('web', 0, { networks: [{ id: 'net', aliases: [] }] })
  world.write('m', [{ table: TABLE_SERVICE, key: 'web',
    value: encodeRow({ spec, version: 1, generation: 1, createdAt: 1, updatedAt: 1 }) }])
  await world.pass(0)
  await world.pass(EVERY_SECOND.firstMs - 1)
  t.deepEqual([world.refusals, world.held()], [1, {}])
  world.fullTable = null
  world.clock.advance(1)
  t.deepEqual(world.held(), { 'net/vip/web': '10.0.1.2' })
})

test('a refused request fails its command, and a refused background write is repeated', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  await node.run()
  world.fullTable = TABLE_REQUEST
  await t.throwsAsync(node.run(), { message: 'the cluster tables are full' })
  node.stop()
  await world.pass(0)
  t.is(world.records.requests.size, 1)
  world.fullTable = null
  world.clock.advance(EVERY_SECOND.firstMs)
  t.is(world.records.requests.size, 0)
})

test.serial('a network whose allocation fails is reported, and tried again without another change', async t => {
  const world = new World(t, '10.0.1.0/24', { m: 'manager' })
  const { loops } = world.nodes.get('m')!
  const { step } = NetworkLeases.prototype
  const repair = (): void => void (NetworkLeases.prototype.step = step)
  t.teardown(repair)
  NetworkLeases.prototype.step = () => {
    throw new Error('it broke')
  }
  scale(world, 1)
  for (const ms of [0, DEFAULT_BACKOFF.firstMs, 0]) {
    await world.pass(ms)
    t.like(loops.faults(), [{ what: 'allocate addresses', error: { message: 'network "mynet": it broke' } }])
  }
  repair()
  await world.pass(DEFAULT_BACKOFF.maxMs)
  t.deepEqual(loops.faults(), [])
  t.true(Object.values(world.held()).includes('10.0.1.2'))
})

test('after the end of its membership, a node writes no request and refuses a new one', async t => {
  const world = new World(t, '10.0.1.0/24', MANAGERS)
  const node = world.nodes.get('w')!
  await node.run()
  node.ending.abort()
  node.stop()
  await world.pass(0)
  t.is(world.records.requests.size, 1)
  await t.throwsAsync(node.run(), { message: 'this node is leaving network "mynet"' })
})
