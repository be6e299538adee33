// When the repair of a task is skipped.
import test from 'ava'
import { Drift, SKIPS_MAX } from './drift.ts'

function makeNode() {
  const node = { host: 0, task: 0, inode: 1, wanted: 1, open: 0 }
  const drift = new Drift(netns => {
    node.open += 1
    return { read: () => netns === null ? node.host : node.task, close: () => void (node.open -= 1) }
  })
  return { drift, node,
    runs: (repair = async () => true) => drift.repairIfNeeded('a', node.inode, node.wanted, repair) }
}

test('a repair runs once after each change, also one during a repair', async t => {
  const { drift, node, runs } = makeNode()
  t.true(await runs(async () => ++node.task > 0))
  t.deepEqual([await runs(), await runs()], [true, false])
  for (const what of ['host', 'task', 'inode', 'wanted'] as const) {
    node[what] += 1
    t.deepEqual([await runs(), await runs()], [true, false], what)
  }
  drift.forget('a')
  t.is(node.open, 0)
})

test('a repair is repeated until it is complete, and now and then afterwards', async t => {
  const { runs } = makeNode()
  await t.throwsAsync(runs(() => Promise.reject(new Error('refused'))))
  t.true(await runs(async () => false))
  t.true(await runs())
  for (let n = 0; n < SKIPS_MAX; n += 1) t.false(await runs())
  t.true(await runs())
})
