// Tunnel probing finds which paths between nodes are open, over an in-memory network.
import test from 'ava'
import { decodeTunnel, encodeTunnel, type TunnelSign, type TunnelWord } from './tunnel-message.ts'
import { TunnelWorld } from './tunnel-probe.test-kit.ts'
import { TUNNEL_TIMINGS } from './tunnel-probe.ts'

/** "A few seconds": a round every three seconds, and six attempts. */
const FOUND_MS = 6000

test('all open: known at once, and nothing closes for an hour', t => {
  const world = new TunnelWorld(['a', 'b', 'c'])
  world.run(100)
  for (const way of ['a b', 'b a', 'a c', 'c a', 'b c', 'c b']) {
    const [from = '', to = ''] = way.split(' ')
    t.is(world.way(from, to), 'open open', way)
  }
  t.is(world.nodes.get('a')!.view('b')?.seenFrom, '10.0.0.7')
  world.run(3_600_000)
  t.deepEqual(world.changes.filter(({ way }) => way === 'closed'), [])
})

test('closed in one direction, then both, then open again: both ends know it within seconds', t => {
  const world = new TunnelWorld(['a', 'b', 'c'])
  world.run(10_000)
  world.shutTunnels.add('a b')
  world.run(FOUND_MS)
  t.deepEqual([world.way('a', 'b'), world.way('b', 'a')], ['closed closed', 'open open'])
  world.shutTunnels.add('b a')
  world.run(FOUND_MS)
  t.deepEqual([world.way('a', 'b'), world.way('b', 'a')], ['closed closed', 'closed closed'])
  t.is(world.way('a', 'c'), 'open open')
  world.run(600_000)
  t.is(world.changes.filter(({ way }) => way === 'closed').length, 4, 'it is said once by each end')
  world.shutTunnels.clear()
  world.run(FOUND_MS)
  t.deepEqual([world.way('a', 'b'), world.way('b', 'a')], ['open open', 'open open'])
})

test('the path to a node that does not gossip either is unknown', t => {
  const world = new TunnelWorld(['a', 'b'])
  world.run(10_000)
  for (const shut of [world.shutTunnels, world.shutMesh]) shut.add('a b').add('b a')
  world.run(FOUND_MS)
  t.is(world.way('a', 'b'), 'unknown unknown')
  for (const shut of [world.shutTunnels, world.shutMesh]) shut.clear()
  world.run(FOUND_MS)
  t.is(world.way('a', 'b'), 'open open')
  t.deepEqual(world.changes.filter(({ way }) => way === 'closed'), [])
})

test('a node of an older release: unknown, and it gets no probe', t => {
  const world = new TunnelWorld(['a', 'b'], ['old'])
  world.run(3_600_000)
  t.like(world.nodes.get('a')!.view('old'), { out: 'unknown', in: 'unknown' })
  t.is(world.old.get('old'), 0)
  world.old.delete('old')
  world.start('old', 2)
  world.meet('old')
  world.run(FOUND_MS)
  t.is(world.way('a', 'old'), 'open open', 'it was updated')
})

test("when a node's address changes, what was known of the old one is forgotten at once", t => {
  const world = new TunnelWorld(['a', 'b'])
  world.run(100)
  world.do('a', world.nodes.get('a')!.moved(world.nowMs, 'b'))
  t.like(world.nodes.get('a')!.view('b'), { out: 'open', seenFrom: '', heardFrom: '' })
  world.run(100)
  t.like(world.nodes.get('a')!.view('b'), { out: 'open', seenFrom: '10.0.0.7' })
})

test("a restarted node's probes are accepted, although its numbers start again", t => {
  const world = new TunnelWorld(['a', 'b'])
  world.run(60_000)
  world.start('b', 2)
  world.meet('b')
  world.run(FOUND_MS)
  t.deepEqual([world.way('a', 'b'), world.way('b', 'a')], ['open open', 'open open'])
  t.is(world.nodes.get('a')!.counts.refused, 0)
})

test('packet workers that stall for seconds are not mistaken for a closed port', t => {
  const world = new TunnelWorld(['a', 'b'])
  world.run(10_000)
  for (const name of ['a', 'b']) {
    world.busyMs.set(name, 5000)
    world.run(60_000)
    world.busyMs.delete(name)
    world.run(10_000)
  }
  t.deepEqual(world.changes.filter(({ way }) => way === 'closed'), [])
})

for (const gossipMs of [1000, 2500, 8000, 20_000]) {
  test(`gossip that takes ${gossipMs} ms shows that the paths are open, and the probes end`, t => {
    const world = new TunnelWorld(['a', 'b', 'c', 'd'], [], TUNNEL_TIMINGS)
    world.gossipMs = gossipMs
    world.run(120_000)
    t.deepEqual([world.way('a', 'b'), world.way('d', 'c')], ['open open', 'open open'])
    const { probes, words } = world
    world.run(600_000)
    t.like(world, { probes, words })
    const roundsMax = Math.ceil(2 * gossipMs / TUNNEL_TIMINGS.peerEveryMs) // until the first response
    t.true(probes <= 12 * roundsMax * TUNNEL_TIMINGS.tries, `${probes} probes on 12 paths`)
    t.deepEqual(world.changes.filter(({ way }) => way === 'closed'), [])
  })
}

test('slow gossip does not shorten the pause between the rounds on a closed path', t => {
  const world = new TunnelWorld(['a', 'b'], [], TUNNEL_TIMINGS)
  world.gossipMs = 2500
  world.shutTunnels.add('a b').add('b a')
  world.run(600_000)
  const { peerEveryMs, tries, tryMs } = TUNNEL_TIMINGS
  const roundsMax = Math.ceil(600_000 / ((tries - 1) * tryMs + peerEveryMs))
  t.true(world.probes <= 2 * roundsMax * tries, `${world.probes} probes`)
  t.deepEqual(world.changes.filter(({ way }) => way === 'open'), [])
  world.gossipMs = 2
  world.run(2 * FOUND_MS)
  t.is(world.way('a', 'b'), 'closed closed')
})

for (const [what, outageMs, hasMoved] of [['long ago', 120_000, false], ['to an old address', 5000, true]] as const) {
  test(`the late acknowledgment of a probe that was sent ${what} does not open a path`, t => {
    const world = new TunnelWorld(['a', 'b'])
    world.run(10_000)
    world.shutMesh.add('b a')
    world.run(FOUND_MS)
    world.shutTunnels.add('a b')
    if (hasMoved) world.do('a', world.nodes.get('a')!.moved(world.nowMs, 'b'))
    world.run(outageMs)
    world.shutMesh.clear()
    world.changes.length = 0
    world.run(2 * FOUND_MS)
    t.is(world.way('a', 'b'), 'closed closed')
    t.deepEqual(world.changes.filter(({ at, direction, way }) => `${at} ${direction} ${way}` === 'a out open'), [])
  })
}

test('a loss of 20% closes nothing', t => {
  const world = new TunnelWorld(['a', 'b', 'c'])
  world.lossPercent = 20
  world.run(600_000)
  t.deepEqual(world.changes.filter(({ way }) => way === 'closed'), [])
})

test('while all is open there are four rounds an hour, and a requested check ends soon', t => {
  const world = new TunnelWorld(['a', 'b'], [], TUNNEL_TIMINGS)
  world.run(10_000)
  const { probes } = world
  world.run(3_600_000)
  t.true(world.probes - probes >= 6 && world.probes - probes <= 10, String(world.probes - probes))
  world.shutTunnels.add('a b')
  world.do('a', world.nodes.get('a')!.look(world.nowMs, world.nowMs, 'b'))
  world.run(2500)
  t.is(world.way('a', 'b'), 'closed closed')
  world.shutTunnels.clear()
  world.run(FOUND_MS)
  t.is(world.way('a', 'b'), 'open open', 'what is closed is looked at until it is open')
})

test('a hundred nodes, each probing at the highest rate: two hundred datagrams a second', t => {
  const world = new TunnelWorld(Array.from({ length: 100 }, (_, n) => `node${n}`))
  world.run(120_000)
  const [probes, words] = [world.probes, world.words]
  world.run(60_000)
  const perSecond = (world.probes - probes + world.words - words) / 60
  t.true(perSecond > 150 && perSecond < 230, String(perSecond))
  world.shutTunnels.add('node1 node2')
  const beganMs = world.nowMs
  world.do('node1', world.nodes.get('node1')!.look(world.nowMs, world.nowMs, 'node2'))
  world.run(2500)
  t.is(world.way('node1', 'node2'), 'closed closed', 'who asks knows it soon')
  t.true(world.changes.at(-1)!.atMs - beganMs < 2500)
})

test('the probes of a node that restarts with a lower epoch count once it has raised it', t => {
  const world = new TunnelWorld(['a', 'b'])
  world.run(1000)
  world.start('a', 0)
  world.meet('a')
  world.run(60_000)
  t.is(world.way('a', 'b'), 'closed closed')
  world.epochs.set('a', 2)
  world.run(60_000)
  t.is(world.way('a', 'b'), 'open open')
})

test('a replayed probe gets no response', t => {
  const world = new TunnelWorld(['a', 'b', 'c'])
  world.run(100)
  const sign: TunnelSign = { kind: 'probe', from: 'a', to: 'b', epoch: 1, number: 1 }
  const { words } = world
  world.arrive('b', sign)
  world.arrive('b', { ...sign, epoch: 0, number: 9 })
  world.arrive('c', { ...sign, number: 9 })
  world.arrive('b', { ...sign, from: 'stranger' })
  t.is(world.words, words)
  t.is(world.nodes.get('b')!.counts.refused, 3)
  world.arrive('b', { ...sign, number: 9 })
  t.is(world.words, words + 1)
})

const messages: (TunnelSign | TunnelWord)[] = [
  { kind: 'probe', from: 'node-1', to: 'node-2', epoch: 0xffff_ffff, number: 1 },
  { kind: 'word', purpose: 'question', way: 'closed', about: 3, heardEpoch: 1, heardNumber: 2,
    heardBits: 0xffff_ffff, heardFrom: '192.168.56.12' },
]
for (const message of messages) {
  test(`encoded and decoded: ${message.kind}`, t => {
    const octets = encodeTunnel(message)
    t.deepEqual(decodeTunnel(octets), message)
    t.deepEqual(decodeTunnel(Buffer.concat([octets, Buffer.of(1)])), message, 'a later release adds')
    for (let length = 0; length < octets.length; length++) {
      t.is(decodeTunnel(octets.subarray(0, length)), null)
    }
    t.is(decodeTunnel(Uint8Array.of(octets[0]!, 9, ...octets.subarray(2))), null)
  })
}

test('an IPv6 source follows the fields that older releases read', t => {
  const [word, unheard] = ['fd00:56::8000:12', ''].map(heardFrom => ({ ...messages[1] as TunnelWord, heardFrom }))
  t.deepEqual(decodeTunnel(encodeTunnel(word!)), word!)
  t.deepEqual(encodeTunnel(word!).subarray(0, -16), encodeTunnel(unheard!))
  t.deepEqual(decodeTunnel(encodeTunnel(unheard!)), unheard!)
})

test('after a partition in which only one node declared the other dead, their tunnel is open', t => {
  const world = new TunnelWorld(['a', 'b'])
  world.run(600_000)
  world.do('a', world.nodes.get('a')!.setPeers(world.nowMs, []))
  world.meet('a')
  world.run(60_000)
  t.deepEqual([world.way('a', 'b'), world.way('b', 'a')], ['open open', 'open open'])
  t.deepEqual(world.changes.filter(({ way }) => way === 'closed'), [])
})
