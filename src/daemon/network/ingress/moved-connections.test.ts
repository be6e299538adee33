// Which clients get a keepalive from the new holder of a floating address, and when.
import { setImmediate } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { MOVED_FLOWS_MAX } from '../../../cluster/rpc/calls.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { leaseKey } from '../../../cluster/services/rows.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { add, type Flow, twoWorkers } from '../../../path/conntrack/flows.test-kit.ts'
import { KIND_IPV6, PHASE_DATAGRAMS, PHASE_OPENING } from '../../../path/conntrack/memory.ts'
import { trackForward, trackReply } from '../../../path/conntrack/tracking.ts'
import { viewOf } from '../../../path/frames.test-kit.ts'
import { TCP_ACK } from '../../../wire/tcp.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import { KEEPALIVES_MAX, MovedConnections } from './moved-connections.ts'

const ADDRESS = '192.168.56.20'
const CLIENT = '198.51.100.9'
const PORT = { protocol: 'tcp', mode: 'ingress', source: 'preserve', family: 'both', published: 8080, target: 80 }
const INGRESS = { old: '10.0.0.2', next: '10.0.0.3', task: '10.0.0.4', other: '10.0.0.5' }
const TASK = '10.0.0.7'
const ip = (text: string): number => octetsOfIp(text).readInt32BE()

/** The node "task" runs the task, and `holder` has taken the address from "old". */
function cluster({ holder = 'next', level = 8, ports = [PORT] as object[], service = {} } = {}) {
  const clock = new FakeClock()
  const { other, owner } = twoWorkers(2 * MOVED_FLOWS_MAX)
  const world = { holder, isReachable: true, calls: 0, sent: [] as Buffer[], warnings: [] as object[] }
  const records = {
    nodes: new Map(Object.keys(INGRESS).map(name => [name, { name, level, labels: {} }])),
    leases: new Map(Object.entries(INGRESS)
      .map(([node, address]) => [leaseKey(networkIdOf('ingress'), { kind: 'node', node }), { address }])),
  }
  const all = [{ row: { mark: 256 }, ports,
    service: { scheduler: 'maglev', tasks: [{ node: 'task', address: TASK }], ...service } }]
  const handlers = new RpcHandlers()
  const ask = (nodeId: string, question: object) => handlers.get('moved-connections')(question, { member: { nodeId } })
  const line = { hello: {}, call: async (_, question) => {
    world.calls += 1
    if (!world.isReachable) throw new Error('unreachable')
    return ask(holder, question)
  } }
  const start = (nodeId: string, table: RpcHandlers) =>
    new MovedConnections({
      clock,
      handlers: table,
      holderOf: () => world.holder,
      log: { warn: fields => world.warnings.push(fields) },
      state: { link: { nodeId, records, rpc: { clock, node: async (_, use) => use(line) } } },
      plane: { balancing: { all }, datapath: { flows: owner.shards } },
      send: (_, packets) => world.sent.push(...packets.map(({ bytes }) => bytes)),
    })
  start('task', handlers)
  const moved = start(holder, new RpcHandlers())
  const connect = (port: number, changes: Partial<Flow> = {}, flows = owner): number =>
    add(flows, { client: ip(CLIENT), source: ip(CLIENT), virtual: ip(INGRESS.old), backend: ip(TASK),
      ports: port << 16 | 80, replyPorts: 80 << 16 | port, ...changes })
  /** @returns "PORT>CLIENT_PORT" of each keepalive */
  const takeOver = async (previous: string | null = 'old', address = ADDRESS, each = (): void => {}) => {
    const run = { isOver: false }
    void moved.takeOver(address, previous).then(() => run.isOver = true)
    while (!run.isOver) {
      await setImmediate()
      each()
      clock.advance(50)
    }
    return world.sent.map(packet =>
      `${packet.readUInt16BE(packet.length - 20)}>${packet.readUInt16BE(packet.length - 18)}`
    )
  }
  return { ask, clock, connect, moved, other, owner, takeOver, world }
}

const distinct = (texts: string[]): string[] => [...new Set(texts)].sort()

test('a client gets a few keepalives from the address, with numbers just behind those of its connection', async t => {
  const { connect, owner, takeOver, world } = cluster()
  const flow = connect(5000)
  trackForward(owner, flow, TCP_ACK, 0, 0x9abc0000 | 0, 0)
  trackReply(owner, flow, TCP_ACK, 0, 0x12345678, 0)
  t.deepEqual(await takeOver(), Array(KEEPALIVES_MAX).fill('8080>5000'))
  t.is(world.sent[0].toString('hex', 12, 32), 'c0a83814c63364091f9013889abbffff12340000')
})

test('only established connections to local tasks, through the previous holder or to the address itself', async t => {
  const { connect, takeOver } = cluster()
  connect(5000)
  connect(5001, { virtual: ip(ADDRESS), ports: 5001 << 16 | 8080 })
  connect(5002, { virtual: ip(INGRESS.other) })
  connect(5003, { virtual: ip('192.168.56.11') })
  connect(5004, { virtual: ip(ADDRESS), backend: ip('10.0.0.8') })
  connect(5005, { state: PHASE_OPENING })
  connect(5006, { kind: 17 << 24 | 4097, state: PHASE_DATAGRAMS })
  connect(5007, { mark: 257 })
  connect(5008, { source: ip(INGRESS.task) })
  connect(5009, { replyPorts: 81 << 16 | 5009 })
  t.deepEqual(distinct(await takeOver()), ['8080>5000', '8080>5001'])
})

test('without a known previous holder, any node but the holder may have relayed a connection', async t => {
  const { connect, takeOver } = cluster()
  for (const [n, node] of [INGRESS.old, INGRESS.other, INGRESS.next].entries()) connect(5000 + n, { virtual: ip(node) })
  t.deepEqual(distinct(await takeOver(null)), ['8080>5000', '8080>5001'])
})

test('a holder with a task asks no other node, and skips the connections that have moved to it', async t => {
  const { connect, takeOver, world } = cluster({ holder: 'task' })
  connect(5000)
  connect(5001, { virtual: ip(ADDRESS) })
  t.deepEqual([distinct(await takeOver()), world.calls], [['8080>5000'], 0])
})

test('each port of the address that leads to the target is tried', async t => {
  const others = [{}, { hostIp: ADDRESS }, { hostIp: '192.168.56.21' }, { source: 'node' }, { protocol: 'udp' },
    { mode: 'host' }, { family: 'ipv6' }]
  const { connect, takeOver } = cluster({ ports: others.map((one, n) => ({ ...PORT, published: 8080 + n, ...one })) })
  connect(5000)
  t.deepEqual(distinct(await takeOver()), ['8080>5000', '8081>5000'])
})

test('no node is asked for a service whose connections cannot move, and no node of an older release', async t => {
  for (const options of [{ service: { scheduler: 'rr' } }, { service: { nearest: 'node' } }, { level: 7 }]) {
    const { connect, takeOver, world } = cluster(options)
    connect(5000)
    t.deepEqual([await takeOver(), world.calls], [[], 0])
  }
})

test('an IPv6 address has only IPv6 clients, and a forged source is left out', async t => {
  const { connect, takeOver, world } = cluster({ service: { isDualStack: true } })
  const from = (client: Buffer) => ({ kind: KIND_IPV6 | 6 << 24 | 4097,
    addresses: viewOf(Uint8Array.from([...client, ...new Uint8Array(16)])) })
  connect(5000)
  connect(5001, from(octetsOfIp('2001:db8::9')))
  connect(5002, from(Buffer.from('00000000000000000000ffff01020304', 'hex')))
  t.deepEqual(distinct(await takeOver('old', 'fd00:56::20')), ['8080>5001'])
  t.deepEqual(world.sent[0].subarray(8, 40), Buffer.concat(['fd00:56::20', '2001:db8::9'].map(octetsOfIp)))
})

test('the pages have every connection of every worker once', async t => {
  const { connect, other, owner, takeOver } = cluster()
  const count = 2 * MOVED_FLOWS_MAX + 500
  for (let n = 0; n < count; n++) connect(5000 + n, {}, n % 2 === 0 ? owner : other)
  const sent = await takeOver()
  t.deepEqual([distinct(sent).length, sent.length], [count, KEEPALIVES_MAX * count])
})

test('a node is asked until it responds, and one that never does is logged once', async t => {
  for (const [returnsMs, sent, warnings] of [[20_000, 1, 0], [Infinity, 0, 1]]) {
    const { clock, connect, takeOver, world } = cluster()
    const startMs = clock.nowMs()
    connect(5000)
    await takeOver('old', ADDRESS, () => world.isReachable = clock.nowMs() - startMs > returnsMs)
    t.deepEqual([world.sent.length, world.warnings.length], [sent, warnings])
  }
})

test('a node that loses the address or stops sends nothing more', async t => {
  for (const end of [({ world }) => world.holder = 'other', ({ moved }) => moved.stop()]) {
    const parts = cluster()
    parts.connect(5000)
    t.deepEqual(await parts.takeOver('old', ADDRESS, () => parts.world.sent.length > 0 && end(parts)), ['8080>5000'])
  }
})

test('only the holder learns the clients', t => {
  const { ask, connect } = cluster()
  connect(5000)
  const question = { address: ADDRESS, previous: 'old', from: 0 }
  t.like(ask('next', question), { connections: [{ client: CLIENT }] })
  t.like(ask('other', question), { type: 'refused', connections: undefined })
})
