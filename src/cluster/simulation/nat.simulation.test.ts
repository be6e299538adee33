// Gossip between members behind 1:1 NAT, in virtual time.
import test, { type ExecutionContext } from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { formatMeshAddress } from '../mesh/address.ts'
import { decodePathMessage, encodePathMessage, PATH_MESSAGE } from '../mesh/path-message.ts'
import { SimulatedCluster, type SimulatedNode } from './mesh.test-kit.ts'
import { NatSites, type Site } from './nat.test-kit.ts'

const localHostOf = (meta: Uint8Array): string | undefined => /172\.30\.0\.\d+/.exec(Buffer.from(meta).toString())?.[0]
const localsOf = (node: SimulatedNode): Record<string, string> => Object.fromEntries(node.mesh.paths.inUse())

class World extends SimulatedCluster {
  readonly sites = new NatSites()
  #boot = 0

  constructor() {
    super({ seed: 31, mesh: { localHostOf } })
    this.network.translator = this.sites
  }

  /** Its public address is 10.0.0.HOST, and its local one 172.30.0.LOCAL. It joins through `seed`. */
  behind(site: Site, name: string, host: number, local: number, seed?: SimulatedNode): SimulatedNode {
    const localHost = `172.30.0.${local}`
    const node = this.add(name, host, { localHost, meta: Buffer.from(`${localHost} ${++this.#boot}`) })
    this.sites.hosts.set(node.address.host, { site, local: localHost })
    return seed === undefined ? node : this.join(node, seed)
  }

  join(node: SimulatedNode, { address, mesh }: SimulatedNode): SimulatedNode {
    node.handle({ type: 'join', seeds: [address], behindNat: [{ advertised: address, local: mesh.paths.own.local }] })
    return node
  }
}

/** a1 and a2 share a site, b1 and b2 have the same local addresses in another, and c is not behind NAT. */
function twoSites(t: ExecutionContext, siteA: Site = {}) {
  const world = new World()
  const siteB = {}
  const a1 = world.behind(siteA, 'a1', 1, 11)
  const a2 = world.behind(siteA, 'a2', 2, 12, a1)
  const b1 = world.behind(siteB, 'b1', 3, 11, a1)
  const b2 = world.behind(siteB, 'b2', 4, 12, a2)
  const c = world.join(world.add('c', 5), b1)
  t.true(world.converges(10_000))
  world.run(3000)
  return { world, a1, a2, b1, b2, c }
}

/** Everyone gets a datagram and a stream from everyone else, knows the sender, and doubts no peer. */
function checkContact(t: ExecutionContext, world: World): void {
  const nodes = world.running
  for (const node of nodes) node.news.length = 0
  for (const node of nodes) {
    for (const { name: to } of nodes.filter(other => other !== node)) {
      for (const reliable of [false, true]) node.handle({ type: 'send', to, octets: Uint8Array.of(1), reliable })
    }
  }
  world.run(100)
  for (const node of nodes) {
    const others = nodes.filter(other => other !== node).map(({ name }) => name)
    const senders = node.news.flatMap(({ news }) => news.type === 'user' ? [String(news.from)] : [])
    t.deepEqual(senders.sort(), [...others, ...others].sort(), node.name)
    for (const name of others) t.like(node.mesh.keepAliveOf(name), { doubt: null }, `${node.name} of ${name}`)
  }
}

test('two sites with the same private addresses and no hairpin: only neighbors use local addresses', t => {
  const { world, a1, a2, b1, b2, c } = twoSites(t)
  world.run(60_000)
  t.deepEqual([a1, a2, b1, b2, c].map(localsOf), [{ '10.0.0.2': '172.30.0.12' }, { '10.0.0.1': '172.30.0.11' },
    { '10.0.0.4': '172.30.0.12' }, { '10.0.0.3': '172.30.0.11' }, {}])
  t.deepEqual(world.nodes.flatMap(node => node.changes('suspected')), [])
  t.true(a2.mesh.counters.pathProbesRefused > 0, 'a2 gets the probes that a1 means for b2')
  t.deepEqual(['a2', 'b2'].map(name => a1.mesh.sourceOf(name)?.host), ['172.30.0.12', '10.0.0.4'])
  checkContact(t, world)
})

test('a lost private path falls back to the advertised address, and is used again when it returns', t => {
  const site: Site = { hasHairpin: true }
  const { world, a1, a2 } = twoSites(t, site)
  site.isPrivateCut = true
  world.run(4000)
  t.deepEqual([a1, a2].map(localsOf), [{}, {}])
  checkContact(t, world)
  site.isPrivateCut = false
  world.run(6000)
  t.deepEqual([a1, a2].map(localsOf), [{ '10.0.0.2': '172.30.0.12' }, { '10.0.0.1': '172.30.0.11' }])
  checkContact(t, world)
})

test('without hairpin, indirect probes keep the neighbors alive while their private path is lost', t => {
  const site: Site = {}
  const { world, a1 } = twoSites(t, site)
  site.isPrivateCut = true
  world.run(30_000)
  t.true(a1.mesh.swim.counters.indirectProbes > 0)
  t.deepEqual(world.deaths(), [])
  site.isPrivateCut = false
  world.run(8000)
  checkContact(t, world)
})

test('the local address stays in use while its node restarts, and the node finds its only neighbor again', t => {
  const [world, site] = [new World(), {}]
  const a1 = world.behind(site, 'a1', 1, 11)
  const a2 = world.behind(site, 'a2', 2, 12, a1)
  t.true(world.converges(100))
  a2.crash()
  world.run(30_000)
  t.is(a1.state('a2'), 'dead')
  t.deepEqual(localsOf(a1), { '10.0.0.2': '172.30.0.12' })
  world.behind(site, 'a2', 2, 12, a1)
  t.true(world.converges(1000))
  world.run(3000)
  checkContact(t, world)
})

test('a neighbor follows a node to another local address', t => {
  const site = {}
  const { world, a1, a2 } = twoSites(t, site)
  world.sites.hosts.set(a2.address.host, { site, local: '172.30.0.99' })
  a2.handle({ type: 'address', address: a2.address, localHost: '172.30.0.99' })
  a2.handle({ type: 'meta', meta: Buffer.from('172.30.0.99 2') })
  world.run(4000)
  t.deepEqual(localsOf(a1), { '10.0.0.2': '172.30.0.99' })
  checkContact(t, world)
})

test('a newer node with the name of its neighbor waits, although the router does not hairpin', t => {
  const site = {}
  const { world, a2, c } = twoSites(t, site)
  const members = world.running
  const twin = world.behind(site, 'a2', 6, 13, c)
  world.run(20_000)
  t.deepEqual([a2.mesh.swim.phase, twin.mesh.swim.phase], ['member', 'waiting'])
  t.true(world.converges(1000, members))
})

test('behind NAT that changes ports, the source of a member shows the wrong port', t => {
  const world = new World()
  const c = world.add('c', 1)
  world.behind({ changesPorts: true }, 'a', 2, 11, c)
  world.run(5000)
  t.is(formatMeshAddress(c.mesh.sourceOf('a')!), '10.0.0.2:40000')
  t.true(c.mesh.counters.keepAlivesUnknown > 0)
})

test('random probes neither throw nor put a local address in use', t => {
  const world = new World()
  const node = world.behind({}, 'a', 1, 11)
  const random = makeRandom(31)
  const from = { host: '172.30.0.12', port: 7946 }
  const message = { isAnswer: false, isLocal: true, nonce: 7, from: '10.0.0.2', to: '10.0.0.1', source: from.host }
  t.deepEqual(decodePathMessage(encodePathMessage(message)), message)
  for (let n = 0; n < 2000; n++) {
    const bytes = encodePathMessage(message).slice(0, 15 + pick(random, 6))
    bytes[1 + pick(random, 14)] = pick(random, 256)
    bytes[0] = PATH_MESSAGE
    node.transport.receive(from, node.mesh.seal(bytes))
  }
  t.true(node.mesh.counters.pathProbesRefused > 0)
  t.deepEqual(localsOf(node), {})
  world.run(5000)
  t.is(node.mesh.paths.nextMs(), Infinity, 'paths that nobody confirms are forgotten')
})
