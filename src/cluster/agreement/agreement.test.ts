import test from 'ava'
import { QUIET_NETWORK } from '../tables/simulation.test-kit.ts'
import { Managers, writeOf } from './managers.test-kit.ts'

async function settled(managers, network) {
  const cluster = new Managers(1, managers, 0, network).start()
  await cluster.until(() => cluster.isSettled)
  await cluster.runFor(1100)
  return cluster
}

const put = (manager, key, value) => manager.agreement.change(() => ({ writes: [writeOf(key, value)] }))

test('a minority refuses a change within two seconds once it knows that the others are down', async t => {
  const cluster = await settled(3)
  const [one, two] = cluster.all
  cluster.isolate(one)
  await cluster.runFor(4000)
  const startMs = cluster.world.nowMs
  const changes = [put(one, 'a', 1), put(one, 'b', 1), put(one, 'c', 1)]
  await cluster.finish(Promise.allSettled(changes))
  t.true(cluster.world.nowMs - startMs < 2000)
  for (const change of changes) await t.throwsAsync(change, { message: /not made: .*node1 \(down\), node2 \(down\)/ })
  await cluster.finish(put(two, 'a', 2))
  cluster.heal()
  t.true(await cluster.until(() => one.read('a') === 2))
  t.is(two.read('b'), null)
})

test('a change whose votes are lost has an unknown outcome, and the others complete it', async t => {
  const cluster = await settled(3)
  const [one, two] = cluster.all
  cluster.drops = (_, to, message) => {
    if (message.isAccepted === true) cluster.isolate(one)
    return to === one && message.isAccepted === true
  }
  const { facts } = await t.throwsAsync(cluster.finish(put(one, 'a', 1)), {
    message: /^the outcome of the change is unknown/,
  })
  t.is(facts.outcome, 'unknown')
  t.true(await cluster.until(() => two.read('a') === 1))
})

test('a forced new cluster keeps a change that a lost manager acknowledged, but had not gossiped', async t => {
  const cluster = await settled(5)
  const [one, two, three, four, five] = cluster.all
  cluster.isolate(four, five)
  cluster.world.cut([one.node], [two.node, three.node])
  await cluster.finish(put(one, 'a', 1))
  for (const lost of [one, two, five]) lost.kill()
  cluster.heal()
  t.is(three.read('a'), null)
  const demotions = [one, two, three, five].map(({ id }) => writeOf(`role/${id}`, 'worker'))
  await cluster.finish(four.agreement.force(() => ({ writes: demotions })))
  t.is(four.read('a'), 1)
  t.false(four.agreement.isRequired)
})

test('a demotion that would leave no majority is refused', async t => {
  const cluster = await settled(5)
  const [one, two, , four, five] = cluster.all
  four.kill()
  five.kill()
  await cluster.runFor(4000)
  await t.throwsAsync(cluster.finish(put(one, `role/${two.id}`, 'worker')), {
    message: /first start or remove node3, node4/,
  })
  await cluster.finish(put(one, `role/${five.id}`, 'worker'))
  t.is(one.agreement.voters.length, 4)
})

test('a manager that missed more than the recent entries fetches all rows in pages', async t => {
  const cluster = await settled(3)
  const [one, two, three] = cluster.all
  const large = 'x'.repeat(4000)
  cluster.isolate(three)
  await cluster.finish(Promise.all(Array.from({ length: 300 }, (_, n) => put(one, `k${n}`, large))))
  one.kill()
  cluster.heal()
  cluster.world.cut([two.node], [three.node])
  const read = three.agreement.change(() => ({ writes: [], result: () => [three.read('k0'), three.read('k299')] }))
  t.deepEqual(await cluster.finish(read), [large, large])
})

test('a background write waits for a majority, and is dropped if a command has changed its row', async t => {
  const cluster = await settled(3)
  const [one, two] = cluster.all
  cluster.isolate(one)
  one.background.add([writeOf('a', 'background'), writeOf('b', 'background')])
  one.background.add([writeOf('c', 'background')])
  await cluster.runFor(12_000)
  t.is(one.read('c'), null)
  await cluster.finish(put(two, 'a', 'command'))
  cluster.heal()
  t.true(await cluster.until(() => two.read('c') === 'background'))
  t.deepEqual([two.read('a'), two.read('b')], ['command', null])
})

test('managers that all make one change after another take turns', async t => {
  for (const delayMinMs of [0.2, 40]) {
    const cluster = await settled(3, { ...QUIET_NETWORK, delayMinMs })
    const counts = cluster.all.map(() => 0)
    const series = cluster.all.map(async (manager, n) => {
      for (; Math.max(...counts) < 30; counts[n] += 1) await put(manager, `k${n}`, counts[n])
    })
    t.true(await cluster.until(() => Math.max(...counts) >= 30, 120_000))
    await cluster.finish(Promise.all(series))
    t.true(Math.min(...counts) >= 10, counts.join())
  }
})

test('voters refuse a row that gossip would hold back, because it is stamped in the future', async t => {
  const cluster = await settled(3)
  const [one, two, three] = cluster.all
  cluster.world.cut([two.node, three.node], [one.node])
  await cluster.runFor(61_000)
  one.node.aheadMs = 86_400_000
  await t.throwsAsync(cluster.finish(put(one, 'a', 1)), { code: 'TM_NO_MAJORITY' })
  t.not(one.votes.accepted, null)
  // The entry that only its proposer has accepted must not block the next ones.
  one.node.aheadMs = 0
  cluster.heal()
  t.true(await cluster.until(() => one.votes.accepted === null))
  await cluster.finish(put(one, 'b', 2))
  t.is(two.read('a'), null)
})
