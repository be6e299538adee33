// What one node pays when it is idle, or when a node joins, does not grow with the cluster.
// alone: it simulates 500 nodes
import test from 'ava'
import { idleCost, joinCost } from './node-cost.test-kit.ts'

test.serial('an idle node of 500 sends at most twice as many bytes as one of 25', t => {
  const [small, large] = [idleCost(25), idleCost(500)]
  t.log({ small, large })
  t.true(large.total <= 2 * small.total)
})

test.serial('a join costs each other node fewer than 100 messages, among 25 nodes and among 200', t => {
  const [small, large] = [joinCost(25, 200), joinCost(200, 200)]
  t.log({ small, large })
  for (const { sentByOther } of [small, large]) t.true(sentByOther.messages < 100)
})
