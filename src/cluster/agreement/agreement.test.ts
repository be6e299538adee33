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
  await cluster.until(() => four.node.peers.get(five.node.name)?.state !== 'alive')
  t.deepEqual([three.read('a'), four.read('a')], [null, null])
  const demotions = [one, two, three, five].map(({ id }) => writeOf(`role/${id}`, 'worker'))
  await cluster.finish(four.agreement.force(() => ({ writes: demotions })))
  t.is(four.read('a'), 1)
  t.false(four.agreement.isRequired)
})

const force = manager => manager.agreement.force(() => ({ writes: [] }))

/** Runs until a promise settles, while a manager gets 40 ms of every 4.5 seconds. */
async function whileStalling(cluster, { node }, promise) {
  let isSettled = false
  promise.catch(() => {}).then(() => isSettled = true)
  while (!isSettled) {
    cluster.world.pause(node)
    await cluster.runFor(4500)
    cluster.world.resume(node)
    await cluster.runFor(40)
  }
  return promise
}

test('managers that are up but do not reply are no reason to advise or to force a new cluster', async t => {
  const cluster = await settled(3)
  const [one, , three] = cluster.all
  cluster.drops = from => from === one
  three.kill()
  await cluster.runFor(4000)
  const { message } = await t.throwsAsync(cluster.finish(put(one, 'a', 1)), { message: /node1 \(no reply\)/ })
  t.notRegex(message, /force/)
  await t.throwsAsync(cluster.finish(force(one)), { message: /did not reply, but are not down: node1;/ })
  t.true(one.agreement.isRequired)
})

test('a stalled manager reports its own stall, also if it regards the others as down', async t => {
  for (const regardsAsDown of [false, true]) {
    const cluster = await settled(3)
    const [one] = cluster.all
    cluster.drops = (_, to) => to === one
    if (regardsAsDown) cluster.isolate(one)
    await cluster.runFor(4000)
    const message = /^[^:]*: this node was stalled for \d+ of the last \d+ seconds; check its disk[^;]*$/
    await t.throwsAsync(whileStalling(cluster, one, put(one, 'a', 1)), { message })
    await t.throwsAsync(whileStalling(cluster, one, force(one)), { message })
    t.true(one.agreement.isRequired)
  }
})

test('a new cluster is not forced if the managers are down for gossip, but reply late', async t => {
  const cluster = await settled(3)
  const [one, ...others] = cluster.all
  cluster.world.cut(others.map(({ node }) => node), [one.node])
  await cluster.runFor(4000)
  for (const { node } of others) cluster.world.pause(node)
  const forced = t.throwsAsync(force(one), { message: /a majority of the managers is reachable/ })
  await cluster.runFor(2000)
  for (const { node } of others) cluster.world.resume(node)
  await cluster.finish(forced)
})

test('a stall only delays a forced new cluster if the other managers are gone', async t => {
  const cluster = await settled(3)
  const [one] = cluster.all
  cluster.isolate(one)
  await cluster.runFor(4000)
  const forced = force(one)
  cluster.world.pause(one.node)
  await cluster.runFor(5000)
  cluster.world.resume(one.node)
  await cluster.runFor(1000)
  t.true(one.agreement.isRequired)
  await cluster.finish(forced)
  t.false(one.agreement.isRequired)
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

test('a manager that was off while all other voters were replaced accepts changes', async t => {
  const cluster = new Managers(1, 3, 2).start()
  const [one, two, three, four, five] = cluster.all
  await cluster.until(() => cluster.isSettled)
  await cluster.runFor(1100)
  one.kill()
  for (const [old, next] of [[two, four], [three, five]]) {
    await cluster.finish(put(old, `role/${next.id}`, 'manager'))
    t.true(await cluster.until(() => next.agreement.voters.some(({ node }) => node === next.id)))
    await cluster.finish(put(next, `role/${old.id}`, 'worker'))
    old.kill()
  }
  await cluster.runFor(4000)
  one.start()
  t.true(await cluster.until(() => one.roleOf(three.id) === 'worker'))
  await cluster.finish(put(one, 'a', 1))
  t.true(await cluster.until(() => five.read('a') === 1))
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

test('without positions, voters refuse a row that gossip would hold back as from the future', async t => {
  const cluster = await settled(3)
  cluster.allowsPositions = false
  await cluster.runFor(3000)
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

test('with slow disks, competing managers forward their changes, and none fails', async t => {
  const cluster = await settled(3)
  for (const manager of cluster.all) manager.syncMs = 5000
  const ballots = () => cluster.all.reduce((sum, { counters }) => sum + counters.ballots, 0)
  const before = ballots()
  const add = manager => manager.agreement.change(() => ({ writes: [writeOf('n', (manager.read('n') ?? 0) + 1)] }))
  const changes = Promise.all([...cluster.all, ...cluster.all, ...cluster.all].map(add))
  t.true(await cluster.until(() => cluster.all.every(manager => manager.read('n') === 9), 70_000))
  await cluster.finish(changes)
  t.true(ballots() - before <= 3, `${ballots() - before} ballots`)
})

test('independent changes share an entry, and those with a common row or claim do not', async t => {
  const cluster = await settled(3)
  const [one] = cluster.all
  const entriesFor = async (keys, claims = []) => {
    const before = one.counters.entries
    await cluster.finish(
      Promise.all(
        keys.map(key =>
          one.agreement.change(() => ({ writes: [writeOf(key, (one.read(key) ?? 0) + 1)], claims }), { mayShare: true })
        ),
      ),
    )
    return one.counters.entries - before
  }
  t.deepEqual([await entriesFor(['a', 'b', 'c']), await entriesFor(['a', 'a']),
    await entriesFor(['b', 'c'], ['ports'])],
    [1, 2, 2])
  t.deepEqual(['a', 'b', 'c'].map(key => one.read(key)), [3, 2, 2])
})

test('a manager takes over from a leader that has stopped replying', async t => {
  const cluster = await settled(3)
  const [one, two] = cluster.all
  await cluster.finish(put(one, 'a', 1))
  cluster.world.pause(one.node)
  await cluster.finish(put(two, 'a', 2))
  t.is(two.read('a'), 2)
})

test('what deposed managers agree on after a forced new cluster has no effect, and they get the valid rows back', async t => {
  const cluster = await settled(3)
  const [one, two, three] = cluster.all
  for (const key of ['app', 'db']) await cluster.finish(put(one, key, 'first'))
  cluster.isolate(one)
  await cluster.runFor(4000)
  await cluster.finish(
    one.agreement.force(() => ({ writes: [two, three].map(({ id }) => writeOf(`role/${id}`, 'worker')) })),
  )
  await put(one, 'app', 'new')
  for (const [key, value] of [['app', 'old'], ['db', null], ['other', 'old']])
    await cluster.finish(put(two, key, value))
  cluster.heal()
  const rowsOf = manager => ['app', 'db', 'other'].map(key => manager.read(key)).join()
  t.true(await cluster.until(() => {
    t.is(rowsOf(one), 'new,first,')
    return cluster.all.every(manager => rowsOf(manager) === 'new,first,' && !manager.node.tables.hasStaleRows)
  }))
})

test('a row that a manager writes alone while the cluster has voters is refused', async t => {
  const cluster = await settled(3)
  const [one, two, three] = cluster.all
  await cluster.finish(put(one, 'app', 'agreed'))
  cluster.isolate(three)
  three.kill()
  three.loseVotes()
  three.start()
  cluster.world.step(three.node, { type: 'write', writes: [writeOf('app', 'alone'), writeOf('other', 'alone')] })
  cluster.heal()
  t.true(await cluster.until(() => three.read('app') === 'agreed' && three.read('other') === null))
  t.deepEqual([two.read('app'), two.read('other')], ['agreed', null])
})

test('an agreed row from the future takes effect at once, and the next entry replaces it', async t => {
  const cluster = await settled(3)
  const [one, two, three] = cluster.all
  cluster.world.cut([two.node, three.node], [one.node])
  await cluster.runFor(61_000)
  one.node.aheadMs = 86_400_000
  await cluster.finish(put(one, 'a', 1))
  one.node.aheadMs = 0
  cluster.heal()
  t.true(await cluster.until(() => two.read('a') === 1))
  await cluster.finish(put(two, 'a', 2))
  t.true(await cluster.until(() => cluster.all.every(manager => manager.read('a') === 2)))
})

test('a change that would start the voting is not made if a manager does not reply', async t => {
  const cluster = new Managers(1, 3)
  cluster.isEnabled = null
  cluster.start()
  await cluster.runFor(2000)
  const [one, two, three] = cluster.all
  cluster.drops = (_, to, { type }) => to === three && type === 'accept'
  await t.throwsAsync(cluster.finish(put(one, 'mode', 'majority')), { message: /^the change was not made/ })
  cluster.drops = () => false
  await cluster.finish(put(two, 'a', 1))
  t.deepEqual([two.read('mode'), two.agreement.voters], [null, []])
  await cluster.finish(put(one, 'mode', 'majority'))
  t.is(one.agreement.voters.length, 3)
})

test('a power cut loses an unsynced vote, but no acknowledged change', async t => {
  const cluster = await settled(3)
  const [one, two, three] = cluster.all
  for (const manager of cluster.all) manager.syncMs = 300
  cluster.world.cut([one.node], [two.node, three.node])
  await cluster.finish(put(one, 'a', 1))
  void two.agreement.handle(one.id, { type: 'prepare', ballot: { round: 999, by: 'x' } })
  for (const manager of cluster.all) manager.cutPower()
  t.not(two.votes.promised.round, 999)
  for (const manager of [two, three]) manager.start()
  t.true(await cluster.until(() => two.read('a') === 1))
})
