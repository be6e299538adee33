// A node returns with a disk that is older than the tombstones.
import test from 'ava'
import { octets } from './pair.test-kit.ts'
import { type SimNode, SPECS, World } from './simulation.test-kit.ts'

const HOUR_MS = 3_600_000

const keysOf = (node: SimNode): string[] => [...node.tables!.rows(SPECS)].map(({ key }) => key).sort()

/** node0 creates two rows shortly before a backup. One is then deleted, and its tombstone expires. */
function restoredWorld(beforeBackup: (world: World, write: (key: string) => void) => void = () => {}) {
  const world = new World(1, 3)
  const [node, other] = world.nodes as [SimNode, SimNode]
  const write = (key: string, text: string | null = 'x', at = node): void =>
    world.step(at, { type: 'write', writes: [{ table: SPECS, key, value: text === null ? null : octets(text) }] })
  world.start(...world.nodes)
  world.runFor(1000)
  write('kept')
  write('removed')
  world.runFor(10_000)
  beforeBackup(world, write)
  const backup = structuredClone(node.disk)
  write('removed', null, other)
  for (let hours = 0; hours < 27; hours += 3) {
    world.runFor(3000)
    world.leap(3 * HOUR_MS)
  }
  world.runFor(11_000)
  if (node.tables !== null) world.kill(node)
  node.disk = backup
  return { world, node, other }
}

test('a row of the last minutes does not return, and one that still exists never disappears', t => {
  const { world, node, other } = restoredWorld()
  t.is(other.tables!.sizes().tombstones, 0)
  const hidden: string[] = []
  world.onChange = (_, changes) =>
    hidden.push(...changes.filter(one => one.wasShown && !one.isShown).map(one => one.key))
  world.start(node)
  world.runFor(5000)
  t.deepEqual(world.nodes.map(keysOf), [['kept'], ['kept'], ['kept']])
  t.deepEqual(hidden, ['removed'])
  t.is(node.tables!.digest(SPECS), other.tables!.digest(SPECS))
  t.true(node.disk.meta!.awayMs < HOUR_MS)
})

test('a crash before the stale rows are dropped does not bring them back', t => {
  const { world, node } = restoredWorld()
  world.start(node)
  const { wallMs } = node.disk.meta!
  while (node.disk.meta!.wallMs < wallMs + 500) world.runFor(0.1)
  t.deepEqual(keysOf(node), ['kept', 'removed'])
  world.kill(node)
  world.start(node)
  world.runFor(5000)
  t.deepEqual(world.nodes.map(keysOf), [['kept'], ['kept'], ['kept']])
})

test('a row that never left the node is kept', t => {
  const { world, node } = restoredWorld((world, write) => {
    world.cut(world.nodes.slice(0, 1), world.nodes)
    write('unsent')
    world.runFor(100)
    world.kill(world.nodes[0]!)
    world.heal()
  })
  world.start(node)
  world.runFor(5000)
  t.deepEqual(world.nodes.map(keysOf), Array.from({ length: 3 }, () => ['kept', 'unsent']))
})

/** node0 to node2 return after a day, each with one row more than the last. node3 makes them stale, and fails. */
function doubtfulWorld(seed: number): World {
  const world = new World(seed, 4)
  const nodes = world.nodes.slice(0, 3)
  const steady = world.nodes[3]!
  world.start(...world.nodes)
  const backups = nodes.map(node => {
    world.runFor(1000)
    world.step(steady, { type: 'write', writes: [{ table: SPECS, key: `row${node.index}`, value: octets('x') }] })
    world.runFor(20_000)
    return structuredClone(node.disk)
  })
  for (let hours = 0; hours < 27; hours += 3) {
    world.leap(3 * HOUR_MS)
    world.runFor(3000)
  }
  for (const node of nodes) world.kill(node)
  for (const node of nodes) node.disk = backups[node.index]!
  world.cut(nodes, nodes)
  world.start(...nodes)
  world.runFor(400)
  world.kill(steady)
  world.runFor(1000)
  world.heal()
  world.runFor(10_000)
  return world
}

for (const first of [0, 1, 2]) {
  test(`nodes whose copies are all stale keep every row if node${first} settles first`, t => {
    for (const seed of [1, 2, 3]) {
      const world = doubtfulWorld(seed)
      const nodes = world.running()
      t.true(nodes.every(node => node.tables!.hasStaleRows), `seed ${seed}`)
      const hidden: string[] = []
      world.onChange = (_, changes) =>
        hidden.push(...changes.filter(one => one.wasShown && !one.isShown).map(one => one.key))
      world.step(nodes[first]!, { type: 'settle' })
      world.runFor(10_000)
      t.deepEqual(hidden, [], `seed ${seed}`)
      t.deepEqual(nodes.map(keysOf), nodes.map(() => ['row0', 'row1', 'row2']), `seed ${seed}`)
      t.false(nodes.some(node => node.tables!.hasStaleRows), `seed ${seed}`)
    }
  })
}

test('after settling, the nodes prove later deletions again', t => {
  const world = doubtfulWorld(1)
  const [first, , last] = world.nodes as [SimNode, SimNode, SimNode]
  world.step(first, { type: 'settle' })
  world.start(world.nodes[3]!)
  world.runFor(30_000)
  const backup = structuredClone(last.disk)
  world.step(first, { type: 'write', writes: [{ table: SPECS, key: 'row0', value: null }] })
  for (let hours = 0; hours < 27; hours += 3) {
    world.runFor(3000)
    world.leap(3 * HOUR_MS)
  }
  world.runFor(11_000)
  t.is(first.tables!.sizes().tombstones, 0)
  world.kill(last)
  last.disk = backup
  world.start(last)
  world.runFor(5000)
  t.deepEqual(world.nodes.map(keysOf), world.nodes.map(() => ['row1', 'row2']))
})
