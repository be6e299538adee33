// Nodes whose clocks were ahead work again as soon as the clocks are right.
import test, { type ExecutionContext } from 'ava'
import { acquainted, octets, peer, rowOf } from './pair.test-kit.ts'
import { compareStamps } from './rows.ts'
import { ENDPOINTS, type SimNode, SPECS, World } from './simulation.test-kit.ts'

const DAY_MS = 86_400_000
/** Less than the absence after which rows are stale. */
const AHEAD_MS = DAY_MS / 2

function cluster(t: ExecutionContext, count: number) {
  const world = new World(count, count)
  world.keepsRows = true
  world.start(...world.nodes)
  const write = (node: SimNode, table: string, key: string, text: string | null): void =>
    world.step(node, { type: 'write', writes: [{ table, key, value: text === null ? null : octets(text) }] })
  const restart = (nodes: readonly SimNode[], aheadMs: number): void => {
    for (const node of nodes) {
      world.kill(node)
      node.aheadMs = aheadMs
    }
    world.start(...nodes)
  }
  /** After a few seconds, all nodes show these values and hold nothing back. */
  const allShow = (expected: string): void => {
    world.runFor(5000)
    for (const { name, tables } of world.nodes) {
      const values = [...tables!.rows(SPECS), ...tables!.rows(ENDPOINTS)].map(row => Buffer.from(row.value!).toString())
      t.is(values.sort().join(' '), expected, name)
      t.is(tables!.sizes().quarantined, 0, name)
      for (const table of tables!.tableNames()) t.is(tables!.digest(table), world.nodes[0]!.tables!.digest(table))
    }
  }
  world.runFor(1000)
  write(world.nodes[0]!, SPECS, 'old', 'old')
  allShow('old')
  return { allShow, restart, world, write }
}

for (const count of [2, 3]) {
  for (const aheadMs of [AHEAD_MS, 30 * DAY_MS]) {
    test(`one of ${count} nodes starts ${aheadMs / DAY_MS} days ahead, and then with the right time`, t => {
      const { allShow, restart, world, write } = cluster(t, count)
      const [first, wrong] = world.nodes as [SimNode, SimNode]
      restart([wrong], aheadMs)
      write(wrong, SPECS, 'late', 'late')
      write(wrong, SPECS, 'old', null)
      write(wrong, ENDPOINTS, `${wrong.id}/1`, 'own')
      world.runFor(5000)
      restart([wrong], 0)
      write(wrong, SPECS, 'later', 'later')
      allShow('late later own')

      write(first, SPECS, 'late', null)
      allShow('later own')
      world.leap(AHEAD_MS)
      allShow('later own')
    })
  }
}

test('with two other nodes, a node follows them while its clock is still wrong', t => {
  const { allShow, restart, world, write } = cluster(t, 3)
  restart(world.nodes.slice(2), AHEAD_MS)
  write(world.nodes[2]!, SPECS, 'late', 'late')
  allShow('late old')
})

test('a node that accepted a row from the future takes its later versions', t => {
  const { allShow, restart, world, write } = cluster(t, 5)
  const wrong = world.nodes.slice(3)
  const right = world.nodes.slice(0, 3)
  world.cut(wrong, right)
  world.cut(right, wrong)
  restart(wrong, AHEAD_MS)
  write(wrong[0]!, SPECS, 'late', 'late')
  world.runFor(5000)
  restart(wrong, 0)
  world.heal()
  allShow('late old')
  write(right[0]!, SPECS, 'late', 'changed')
  allShow('changed old')
})

test('a cluster whose clocks are all set back goes on', t => {
  const { allShow, restart, world, write } = cluster(t, 3)
  restart(world.nodes, AHEAD_MS)
  write(world.nodes[0]!, SPECS, 'late', 'late')
  allShow('late old')
  world.runFor(120_000)
  restart(world.nodes, 0)
  write(world.nodes[1]!, SPECS, 'late', 'changed')
  write(world.nodes[2]!, ENDPOINTS, `${world.nodes[2]!.id}/1`, 'own')
  allShow('changed old own')
})

test('rows are not written again while no node would accept their proof', t => {
  let fault: string | null = null
  const a = acquainted({ check: () => fault })
  a.aheadMs = AHEAD_MS
  a.write(SPECS, 'k', 'x')
  a.aheadMs = 0
  fault = 'early-certificate'
  a.pass(3000)
  t.deepEqual(a.notices, [])
  fault = null
  a.pass(3000)
  t.like(a.notices, [{ what: 'clock-repaired' }])
  t.true(a.tables.get(SPECS, 'k')!.stamp.ms <= a.options.wallMs())
})

test('a row from the future that no node sends again is forgotten', t => {
  const a = acquainted()
  a.get(peer('b'), [rowOf('b', SPECS, 'k', 'withdrawn', AHEAD_MS)])
  a.pass(62_000)
  a.leap(AHEAD_MS)
  t.is(a.text(SPECS, 'k'), null)
})

test('a row that the managers agreed on keeps its stamp, and later ones are above it', t => {
  const a = acquainted()
  a.aheadMs = AHEAD_MS
  a.leap(61_000) // the clocks of the others are forgotten
  const [row] = a.tables.stamp(a.nowMs, [{ table: SPECS, key: 'k', value: octets('x') }])
  a.step({ type: 'agreed', rows: [{ row: row!, ageMs: 0 }], isNews: true })
  a.leap(120_000)
  a.write(ENDPOINTS, 'a-id/1', 'x')
  a.aheadMs = 0
  for (const name of ['b', 'c']) a.get(peer(name), [rowOf(name, SPECS, name, 'x')])
  a.pass(3000)
  t.like(a.notices, [{ what: 'clock-repaired' }])
  t.is(a.tables.get(SPECS, 'k'), row!)
  const [next] = a.tables.stamp(a.nowMs, [{ table: SPECS, key: 'k', value: null }])
  t.true(compareStamps(next!.stamp, row!.stamp) > 0)
  t.false(a.tables.isEarly(a.nowMs, next!))
})
