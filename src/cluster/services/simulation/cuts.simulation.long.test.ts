// More seeds of cuts.simulation.test.ts: a minority of the nodes is cut off and comes back.
import test from 'ava'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { CUT_HISTORIES, runCutHistory } from './cut-history.test-kit.ts'

for (const [nodes, part] of [[2, 1], [4, 2]] as const) {
  test.serial(`cuts: of ${nodes} nodes both halves run everything, and then all runs once`, t => {
    for (let seed = 1; seed <= 8; seed += 1) {
      t.is(runCutHistory(seed, [nodes, part]).fault, null, `seed ${seed}`)
    }
  })
}

test.serial('cuts: no task of the majority is stopped for one of a minority, 60 seeds',
  t => checkSeeds(t, CUT_HISTORIES, 1, 60))
