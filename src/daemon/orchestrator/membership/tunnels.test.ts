// Two nodes that probe the tunnel between them, over a network in memory.
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import { listingLog } from './members.test-kit.ts'
import { ClusterTunnels } from './tunnels.ts'

const LOCAL_B = '10.0.0.2'

class Node {
  readonly closed = new WatchedMap<true>()
  /** The destinations of its probes. */
  readonly sent: string[] = []
  readonly logged: string[]
  readonly plane
  readonly tunnels: ClusterTunnels
  other!: Node
  hear
  traffic = []
  roundTrips = new Map()
  privatePeers = []
  /** Which probes of the other node arrive. */
  accepts = (_probes): boolean => true
  hearsGossip = true
  source: string | undefined
  readonly name: string
  address: string
  local: string | undefined

  constructor(clock: FakeClock, name: string, address: string) {
    const { log, logged } = listingLog()
    Object.assign(this, { name, address })
    this.logged = logged
    const sendProbes = probes => {
      this.sent.push(vtepText(probes.address))
      const heard = probes.contents.map(content => ({ content, source: vtepNumber(this.source ?? this.address) }))
      if (this.other.accepts(probes)) clock.after(1, () => this.other.hear({ isFull: false, probes: heard }))
    }
    this.plane = { underlay: { address },
      tunnel: { privatePeers: [], hearProbes: hear => this.hear = hear, traffic: { rows: () => this.traffic },
        datapath: { sendProbes, alive: async () => {}, setRoundTrips: trips => this.roundTrips = trips } },
      publisher: {
        publishPrivatePeers: peers => JSON.stringify(this.privatePeers) !== JSON.stringify(this.privatePeers = peers),
      } }
    const gossip = { epoch: 1,
      send: (_, octets) => clock.after(1, () => this.other.hearsGossip && this.other.tunnels.spoken(name, octets)),
      mesh: { seal: octets => octets, unseal: octets => octets.length > 0 ? octets : null,
        keepAliveOf: () => ({ roundTripMs: 40 }) } }
    const host = withLoops({ clock, log, plane: this.plane,
      config: { underlay: { port: 4789 }, mesh: { port: 7946 } } })
    this.tunnels = new ClusterTunnels(host, gossip, name, this.closed)
    this.tunnels.start()
  }

  follow(current = this.other.address): void {
    const { address, local, name } = this.other
    this.tunnels.follow({ advertised: this.address, local: this.local ?? this.address },
      [{ name, address, local, port: 4789, meshPort: 7946 }], [{ name, advertised: address, local: local ?? address,
      current }])
  }

  get ways(): string {
    const view = this.tunnels.view(this.other.name)!
    return `${view.out} ${view.in}`
  }
}

async function setUp(prepare = (_a: Node, _b: Node): unknown => null) {
  const clock = new FakeClock(100_000)
  const [a, b] = [new Node(clock, 'a', '192.0.2.1'), new Node(clock, 'b', '192.0.2.2')]
  ;[a.other, b.other] = [b, a]
  prepare(a, b)
  for (const node of [a, b]) node.follow()
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 20) {
      clock.advance(20)
      await Promise.resolve()
    }
  }
  /** @returns the result, and the time that it took */
  const timed = async (promise: Promise<unknown>) => {
    const startMs = clock.nowMs()
    let endMs: number | undefined
    void promise.then(() => endMs = clock.nowMs())
    while (endMs === undefined) await pass(20)
    return [await promise, endMs - startMs]
  }
  await pass(3000)
  return { a, b, clock, pass, timed }
}

test('an open tunnel is probed only on request, and a request for it returns at once', async t => {
  const { a, b, pass, timed } = await setUp()
  t.deepEqual([a.ways, b.ways, a.logged, a.tunnels.view('c')], ['open open', 'open open', [], null])
  a.sent.length = 0
  a.follow()
  await pass(6000)
  t.deepEqual(a.sent, [])
  const [, ms] = await timed(a.tunnels.look())
  t.deepEqual([a.sent, ms < 200], [[b.address], true])
  t.deepEqual(a.roundTrips, new Map([[vtepNumber(b.address) | 0, 40]]))
})

test('a closed tunnel is published and logged once on both nodes, and so is its recovery', async t => {
  const { a, b, pass, timed } = await setUp()
  b.accepts = () => false
  await timed(a.tunnels.look('b'))
  t.is(a.ways, 'closed open')
  await pass(8000)
  t.deepEqual([b.ways, [...a.closed.keys()], [...b.closed.keys()]], ['open closed', ['b'], ['a']])
  t.like(a.tunnels.allFaults(), [{ from: { address: a.address }, to: { address: b.address }, source: null }])
  b.hearsGossip = false
  await pass(8000)
  t.deepEqual([a.ways, a.closed.size, a.logged.length], ['unknown unknown', 1, 1], 'silence changes nothing')
  Object.assign(b, { accepts: () => true, hearsGossip: true })
  await pass(8000)
  for (const node of [a, b]) {
    t.deepEqual([node.closed.size, node.logged], [0, ['tunnel connectivity lost', 'tunnel connectivity restored']])
  }
})

test('a node that is no longer probed is not closed, and its fault is logged again when it returns', async t => {
  const { a, pass } = await setUp((_, b) => b.accepts = () => false)
  a.tunnels.follow({ advertised: a.address, local: a.address }, [], [])
  t.is(a.closed.size, 0)
  a.follow()
  await pass(4000)
  t.deepEqual(a.logged, Array(2).fill('tunnel connectivity lost'))
})

test('a wrong source address closes the tunnel without a log entry', async t => {
  const { a, b } = await setUp(one => one.source = '203.0.113.9')
  for (const node of [a, b]) {
    t.deepEqual([node.tunnels.allFaults().map(({ source }) => source), node.closed.size, node.logged], [['203.0.113.9'],
      1, []])
  }
})

test('a source address that is still wrong after a move closes the tunnel again', async t => {
  const { a, pass } = await setUp(one => one.source = '203.0.113.9')
  a.address = '192.0.2.9'
  a.follow()
  t.is(a.closed.size, 0, 'the report from before the move does not count')
  await pass(100)
  t.deepEqual([...a.closed.keys()], ['b'])
})

test('a tunnel is probed again when either end has another address', async t => {
  for (const [who, field] of [['a', 'address'], ['a', 'local'], ['b', 'address'], ['b', 'local']]) {
    const nodes = await setUp()
    nodes.a.sent.length = 0
    nodes[who][field] = '192.0.2.9'
    nodes.a.follow()
    t.deepEqual(nodes.a.sent, [nodes.b.address], `${who} ${field}`)
  }
})

test('a node that gets frames and sends none is probed', async t => {
  const { a, b, pass } = await setUp()
  const polls = []
  a.tunnels.onTraffic = rows => polls.push(rows.length)
  a.sent.length = 0
  for (const outFrames of [0, 10, 20]) {
    a.traffic = [b.address, '192.0.2.9'].map(address => ({ address, inFrames: 0, outFrames, outOctets: 0 }))
    await pass(5000)
  }
  t.deepEqual([a.sent, polls], [[b.address], [2, 2, 2]])
})

test('a flooded or stalled node does not report that probes are missing, and counts those that it refuses', async t => {
  for (const isFlooded of [true, false]) {
    const { a, b, timed } = await setUp()
    b.accepts = () => false
    b.hear({ isFull: isFlooded, probes: [{ content: new Uint8Array() }, { content: Uint8Array.of(1) }] })
    if (!isFlooded) b.plane.tunnel.datapath.alive = () => Promise.reject(new Error('slow'))
    await timed(a.tunnels.look())
    t.deepEqual([a.closed.size, b.tunnels.counts.refused], [0, 2])
  }
})

test('test datagrams are counted by kind, unless the node does not respond', async t => {
  const { a, b, timed } = await setUp()
  const kinds = [{ count: 3, sizeOctets: 100 }, { count: 2, sizeOctets: 2000 }, { count: 2, sizeOctets: 100,
    isTrain: true }]
  b.accepts = ({ isTrain, sizeOctets }) => sizeOctets < 1500 && !isTrain
  t.deepEqual((await timed(a.tunnels.tryOut('b', kinds)))[0], [3, 0, 0])
  t.is(await a.tunnels.tryOut('c', kinds), null)
  b.hearsGossip = false
  t.is((await timed(a.tunnels.tryOut('b', kinds)))[0], null)
})

test('frames follow gossip to the local address of a node once it has confirmed a probe there', async t => {
  const { a, b, pass } = await setUp((_, other) => other.local = LOCAL_B)
  let switches = 0
  a.tunnels.onSwitch = () => switches += 1
  const destination = (): string => a.tunnels.destinationOf('b', b.address)
  a.follow(LOCAL_B)
  t.deepEqual([a.sent.at(-1), destination()], [LOCAL_B, b.address])
  await pass(100)
  t.deepEqual([destination(), switches, a.privatePeers.map(({ isUsed }) => isUsed)], [LOCAL_B, 1, [true]])
  a.local = '10.9.0.1'
  a.follow()
  t.deepEqual([destination(), a.privatePeers], [b.address, []], 'this node has moved to another network')
})

test('a closed tunnel is tried at both addresses, and frames are accepted from where probes come', async t => {
  const { a, b, pass } = await setUp((_, other) =>
    Object.assign(other, { local: LOCAL_B, source: LOCAL_B, accepts: ({ address }) => vtepText(address) === LOCAL_B })
  )
  t.is(a.privatePeers.length, 1)
  await pass(6000)
  t.deepEqual([a.ways, a.tunnels.destinationOf('b', b.address)], ['open open', LOCAL_B])
})

test('the local paths from before a restart stay in use', async t => {
  const { a, b } = await setUp((one, other) => {
    Object.assign(other, { local: LOCAL_B, hearsGossip: false })
    one.hearsGossip = false
    one.plane.tunnel.privatePeers = [{ advertised: vtepNumber(other.address), local: vtepNumber(LOCAL_B),
      isUsed: true }]
  })
  t.deepEqual([a.tunnels.destinationOf('b', b.address), a.privatePeers], [LOCAL_B, a.plane.tunnel.privatePeers])
})

test('nothing runs after the close', async t => {
  const { a, b, clock } = await setUp()
  for (const node of [a, b]) node.tunnels.close()
  a.address = '192.0.2.9'
  a.follow()
  t.is(clock.run(clock.nowMs() + 2_000_000), 0)
})
