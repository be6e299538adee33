import test from 'ava'
import { checkHistories, runHistory } from './history.test-kit.ts'

// Seeds 1, 2 and 4 find a vote before its sync, a minority that decides, and a broken promise. Even 40 seeds miss a
// proposer that ignores accepted entries, so such rules need direct tests, as in proposer.test.ts.
test.serial('the history of each object is linearizable under faults', t => checkHistories(t, 1, 12))

test.serial('the checker fails when managers write without a majority', async t => {
  const { violations } = await runHistory(1, { isEnabled: false })
  t.regex(violations.join(), /is not linearizable/)
})
