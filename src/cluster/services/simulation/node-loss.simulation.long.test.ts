import test from 'ava'
import { runNodeLossHistory } from './node-loss-history.test-kit.ts'

const SEEDS = Array.from({ length: 40 }, (_, n) => n + 1)

for (const seed of SEEDS) {
  test.serial(`with --on-node-loss wait, no slot ever has two processes: seed ${seed}`, t => {
    t.is(runNodeLossHistory(seed, 'wait'), null)
  })
}

test.serial('the same check fails with --on-node-loss replace', t => {
  t.true(SEEDS.some(seed => runNodeLossHistory(seed, 'replace')?.includes('has two processes')))
})
