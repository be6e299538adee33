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
