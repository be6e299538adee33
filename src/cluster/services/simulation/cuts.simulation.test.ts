// A minority of the nodes is partitioned and returns, with real failure detection. These are a few of the seeds that
// `scripts/simulate --cuts` runs in any number. A failing seed is printed.
import test from 'ava'
import { sized } from '../../../base/sizes.test-kit.ts'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { CUT_HISTORIES, runCutHistory } from './cut-history.test-kit.ts'

const SEEDS = sized(1, 3)

test.serial('cuts: both halves of an even partition run everything, and afterwards each task runs once', t => {
  t.is(runCutHistory(1, [2, 1]).fault, null)
  t.is(runCutHistory(1, [4, 2]).fault, null)
})

test.serial(`cuts: no task of the majority is stopped for one of a minority, seeds 1 to ${SEEDS}`,
  t => checkSeeds(t, CUT_HISTORIES, 1, SEEDS))
