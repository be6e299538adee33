// Nodes that have more tombstones than they may keep must agree on which to cut.
import test from 'ava'
import { TOMBSTONES_MAX } from './expiry.ts'
import { acquainted, peer, rowOf } from './pair.test-kit.ts'
import { SPECS, World } from './simulation.test-kit.ts'

const EXCESS = 300
const tombstones = (from: number, count: number) =>
  Array.from({ length: count }, (_, n) => rowOf('b', SPECS, `k${from + n}`, null, Math.floor((from + n) / 10)))

test('nodes do not fetch from each other the tombstones that they have cut', t => {
  const world = new World(1, 2)
  for (const node of world.nodes) {
    world.start(node)
    world.runFor(4000)
  }
  const rows = tombstones(0, TOMBSTONES_MAX + EXCESS).map(row => ({ row, ageMs: 0 }))
  for (const node of world.nodes) world.step(node, { type: 'rows', rows: node.index === 0 ? rows : rows.toReversed() })
  world.runFor(60_000)
  const [a, b] = world.nodes.map(({ tables }) => tables!)
  t.deepEqual([a!.counters.tombstonesCut, b!.counters.tombstonesCut], [EXCESS, EXCESS])
  t.is(a!.digest(SPECS), b!.digest(SPECS))
  t.deepEqual([EXCESS - 10, EXCESS].map(n => a!.latest(SPECS, `k${n}`) !== null), [false, true])
})

test('beside an older release, a node keeps the excess until its upkeep, as that does', t => {
  const a = acquainted({ hasOldLimits: () => true })
  a.get(peer('b'), tombstones(0, TOMBSTONES_MAX + EXCESS))
  t.is(a.tables.sizes().tombstones, TOMBSTONES_MAX + EXCESS)
  a.pass(10_000)
  t.is(a.tables.sizes().tombstones, TOMBSTONES_MAX)
})
