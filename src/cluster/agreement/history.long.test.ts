import test from 'ava'
import { checkHistories, runHistory } from './history.test-kit.ts'

test.serial('the history of each object is linearizable under faults', t => checkHistories(t, 1, 40))

test.serial('the checker fails when managers write without a majority', async t => {
  const { violations } = await runHistory(1, { isEnabled: false })
  t.regex(violations.join(), /is not linearizable/)
})
