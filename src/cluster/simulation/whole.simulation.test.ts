// Mesh and tables together in virtual time: what has to hold for a node as a whole.
import test from 'ava'
import { ENDPOINTS, SPECS } from '../tables/simulation.test-kit.ts'
import { testCut, value, writeOnBothSides } from './whole-scenarios.test-kit.ts'
import { WholeCluster } from './whole.test-kit.ts'

const HOUR_MS = 3_600_000

testCut(3, 1, 5000)
testCut(3, 1, 60_000)
testCut(5, 2, 60_000)

test.serial('a cut of 25 hours: what was deleted stays deleted', t => {
  for (const seed of [1, 2, 3]) {
    const whole = new WholeCluster(seed, 5)
    whole.nodes.get('n1')!.write({ table: SPECS, key: 'deleted', value: value('x') })
    t.true(whole.isEqualWithin(2000))
    whole.cutOff(2)
    whole.cluster.run(20_000)
    writeOnBothSides(whole)
    whole.cluster.run(60_000)
    whole.cluster.time.leap(25 * HOUR_MS)
    whole.cluster.run(60_000)
    whole.cluster.network.heal()
    t.true(whole.isEqualWithin(2000), `seed ${seed}`)
    for (const { tables } of whole.nodes.values()) t.is(tables.get(SPECS, 'deleted'), null)
    for (const { tables } of whole.nodes.values()) {
      t.is([...tables.rows(SPECS)].length, 6, `seed ${seed}: nothing was lost`)
    }
  }
})

for (const [name, hasDisk, downMs] of [
  ['killed, back at once', true, 100], ['killed, back after being declared dead', true, 20_000],
  ['killed, with its disk lost', false, 3000],
] as const) {
  test.serial(`a node that is ${name}: nothing of before after 1 s, the rest all there`, t => {
    for (const seed of [1, 2, 3]) {
      const whole = new WholeCluster(seed, 5, 0.02)
      writeOnBothSides(whole)
      t.true(whole.isEqualWithin(2000))
      const back = whole.restart('n2', downMs, hasDisk)
      back.write({ table: ENDPOINTS, key: 'n2/2', value: value('new') })
      const shown = () => [...whole.nodes.values()].every(({ tables }) =>
        tables.get(ENDPOINTS, 'n2/2') !== null && tables.get(ENDPOINTS, 'n2/1') === null)
      t.true(whole.cluster.time.runUntil(shown, 1000), `seed ${seed}: new row shown, old one not`)
      t.true(whole.isEqualWithin(2000), `seed ${seed}`)
      t.is(back.tables.get(SPECS, 'of n2') === null, false, 'what was shared is got back')
    }
  })
}

test.serial('a node that fails takes its endpoints out of sight, not out of the tables', t => {
  const whole = new WholeCluster(1, 5)
  writeOnBothSides(whole)
  t.true(whole.isEqualWithin(2000))
  const victim = whole.nodes.get('n3')!
  victim.node.crash()
  whole.nodes.delete('n3')
  const isHidden = () => [...whole.nodes.values()].every(({ tables }) =>
    tables.get(ENDPOINTS, 'n3/1') === null)
  t.true(whole.cluster.time.runUntil(isHidden, 20_000))
  for (const { tables } of whole.nodes.values()) {
    t.is([...tables.allRows(ENDPOINTS)].length, 5)
    t.is([...tables.rows(ENDPOINTS)].length, 4)
  }
})
