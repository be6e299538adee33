// What the schedulers keep between flows, and the results on which the nodes of a cluster must agree.
import { crc32 } from 'node:zlib'
import test from 'ava'
import type { Scheduler } from '../fib/rows.ts'
import { maglevTable } from './maglev.ts'
import { pickBackend, pickedTurn } from './scheduler.ts'
import { MARK, serviceLab } from './services.test-kit.ts'
import { turnsOf } from './weighted-turns.ts'

function setUp(scheduler: Scheduler, firstTurn = 0) {
  const { one } = serviceLab(
    ['10.0.1.3', '10.0.1.9', '10.0.1.10'].map((address, id) => ({ id, address, weight: id + 1 })), scheduler,
  )
  one.rows.firstTurn = firstTurn
  one.adopt()
  const { flows, tables } = one.plane
  return { flows, tables, pick: (client = 1) => pickBackend(flows, tables, 0, 6 << 24 | 4097, client, 80) }
}

test('lc divides by the weight, and counts an open connection as 256 others', t => {
  const { flows, pick } = setUp('lc', 1)
  t.is(pick(), 1, 'a tie goes to the first turn of the node')
  flows.own.active.set([1, 0, 9])
  for (const [inactive, expected] of [[512, 1], [513, 0]] as const) {
    flows.own.inactive[1] = inactive
    t.is(pick(), expected)
  }
})

test('the reported turn is the position in the round', t => {
  for (const [scheduler, turns] of [['rr', [1, 2, 0, 1]], ['wrr', [1, 2, 3, 4, 5, 0, 1]]] as const) {
    const { flows, pick, tables } = setUp(scheduler, 1)
    t.deepEqual(turns.map(() => pickedTurn(flows, tables, 0, pick())), [...turns])
  }
})

test('a service that takes the row of another keeps its turn, and so does the other', t => {
  for (const [mark, expected] of [[MARK, 1], [0, 0]] as const) {
    const { flows: { own }, pick } = setUp('rr')
    own.cursorMarks.set([999, mark])
    own.cursors.set([2, 1])
    t.deepEqual([pick(), own.cursorMarks[1], own.cursors[1]], [expected, 999, 2])
  }
})

test('scaled weights keep their ratio, and a weight of 0 gets no turn', t => {
  const turns = turnsOf([0, 20_000, 10_001, 1])
  t.deepEqual([0, 1, 2, 3].map(n => turns.filter(turn => turn === n).length), [0, 2727, 1364, 1])
  t.is(turnsOf([4095, 1]).length, 4096)
})

// Recorded from this implementation. A change would move connections while a cluster is upgraded.
test('hash schedulers choose the same backends in every release', t => {
  const choices = (scheduler: Scheduler) => {
    const { pick } = setUp(scheduler)
    return Array.from({ length: 16 }, (_, client) => pick(client)).join('')
  }
  const table = maglevTable([{ address: 3, weight: 1000 }, { address: 1, weight: 1 }, { address: 2, weight: 300 }])
  t.deepEqual([choices('maglev'), choices('sh'), crc32(table)], ['2211122021112222', '1212212110111121', 762_005_375])
})
