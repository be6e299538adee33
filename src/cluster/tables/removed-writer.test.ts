// Rows that a node has accepted from a removed node before it learned of the removal.
import test from 'ava'
import { acquainted, peer, rowOf } from './pair.test-kit.ts'
import { SPECS, WALL_START_MS } from './simulation.test-kit.ts'

for (const [kind, text] of [['row', 'late'], ['tombstone', null]] as const) {
  test(`a void ${kind} stays out of the digest when a peer sends it again`, t => {
    const removals = new Map<string, number>()
    const a = acquainted({ voidFromMs: node => removals.get(node) ?? null })
    const digest = a.tables.digest(SPECS)
    const late = rowOf('b', SPECS, 'web', text, 10)
    a.get(peer('b'), [late])
    t.not(a.tables.digest(SPECS), digest)
    removals.set('b-id', WALL_START_MS)
    a.tables.noteRemoval()
    a.pass(2000)
    t.is(a.tables.digest(SPECS), digest)
    a.get(peer('c'), [late])
    t.is(a.tables.digest(SPECS), digest, 'after the second copy')
    t.true(a.tables.hasStaleRows)
  })
}
