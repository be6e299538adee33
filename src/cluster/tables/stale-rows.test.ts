// Whole histories in which nodes return after days, or with a disk that is older than the tombstones.
import test from 'ava'
import { octets } from './pair.test-kit.ts'
import { type SimNode, SPECS, World } from './simulation.test-kit.ts'

const HOUR_MS = 3_600_000

const keysOf = (node: SimNode): string[] => [...node.tables!.rows(SPECS)].map(({ key }) => key).sort()

function passDays(world: World, days: number): void {
  for (let hours = 0; hours < 24 * days; hours += 6) {
    world.leap(6 * HOUR_MS)
    world.runFor(11_000)
  }
}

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
  passDays(world, 2)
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
  while (!node.tables!.isOutdated) world.runFor(0.1)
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

/** The first four nodes have run for two days, and have the rows `kept` and `removed`. */
function agedWorld(seed: number) {
  const world = new World(seed, 5)
  const write = (node: SimNode, key: string, value: Uint8Array | null = octets('x')): void => {
    world.step(node, { type: 'write', writes: [{ table: SPECS, key, value }] })
    world.runFor(3000)
  }
  world.start(...world.nodes.slice(0, 4))
  for (const key of ['kept', 'removed']) write(world.nodes[0]!, key)
  passDays(world, 2)
  /** Rows that vanished or returned on a node, even for a moment. */
  const faults: string[] = []
  world.onChange = (node, changes) => {
    for (const { isShown, key, table, wasShown } of changes)
      if (table === SPECS && isShown !== wasShown && isShown === (key === 'removed')) faults.push(`${node.name} ${key}`)
  }
  return { faults, world, write }
}

for (const seed of [1, 2, 3]) {
  for (const size of [1, 2]) {
    test(`both sides of a long partition with ${size} of 4 nodes keep their changes (seed ${seed})`, t => {
      const { faults, world, write } = agedWorld(seed)
      const [left, right] = [world.nodes.slice(0, size), world.nodes.slice(size, 4)]
      world.cut(left, right)
      world.cut(right, left)
      write(left[0], 'removed', null)
      write(left[0], 'left')
      write(right[0], 'right')
      passDays(world, 5)
      world.heal()
      for (let ms = 0; ms < 5000; ms += 1) {
        if (world.running().some(({ tables }) => tables.hasStaleRows || tables.wasAway)) faults.push('stale')
        world.runFor(1)
      }
      passDays(world, 1)
      t.deepEqual(faults, [])
      for (const node of world.running())
        t.deepEqual([keysOf(node), node.tables.sizes().tombstones], [['kept', 'left', 'right'], 0])
    })
  }

  test(`a deletion reaches a returning node through one that joined days later (seed ${seed})`, t => {
    const { faults, world, write } = agedWorld(seed)
    const [first, second, third, absent, newcomer] = world.nodes
    world.kill(absent)
    write(first, 'removed', null)
    passDays(world, 5)
    world.start(newcomer)
    world.runFor(5000)
    for (const node of [first, second, third]) world.kill(node)
    world.start(absent)
    world.runFor(5000)
    t.deepEqual([faults, world.running().map(keysOf)], [[], [['kept'], ['kept']]])
  })

  test(`one current copy corrects three snapshots that have met each other first (seed ${seed})`, t => {
    const { faults, world, write } = agedWorld(seed)
    const [current, ...reverted] = world.running()
    const disks = reverted.map(node => structuredClone(node.disk))
    write(current, 'removed', null)
    write(current, 'later')
    passDays(world, 2)
    t.is(current.tables.sizes().tombstones, 0)
    for (const node of world.running()) world.kill(node)
    for (const node of reverted) node.disk = disks.shift()
    world.start(...reverted)
    write(reverted[0], 'new')
    passDays(world, 2)
    world.start(current)
    world.runFor(10_000)
    t.deepEqual(faults, [])
    for (const node of world.running())
      t.deepEqual([keysOf(node), node.tables.isOutdated], [['kept', 'later', 'new'], false])
  })
}
