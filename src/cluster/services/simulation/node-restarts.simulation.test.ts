// Services while daemons restart. The wall clocks of the nodes are up to 24 seconds apart.
import test, { type ExecutionContext } from 'ava'
import { pick } from '../../../base/prng.ts'
import { sized } from '../../../base/sizes.test-kit.ts'
import { ASSUMED_MS } from '../../tables/restarts.ts'
import { RESTART_MS, RestartingCluster } from './node-restarts.test-kit.ts'
import { TABLE_NODE_SPEC } from '../rows.ts'
import { rowWrite, type ServiceHost } from './service-host.test-kit.ts'
import { VANISHED_MS } from '../placement/vacancies.ts'

const SEEDS = sized(1, 2)
/** An unannounced failure is detected within this time. */
const DETECTION_MS = 12_000

type Scenario = (t: ExecutionContext, cluster: RestartingCluster, ...hosts: ServiceHost[]) => void

function scenario(name: string, options: { nodes?: number; managers?: number }, run: Scenario): void {
  test.serial(name, t => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      t.log(`seed ${seed}`)
      const cluster = new RestartingCluster(seed, options)
      run(t, cluster, ...cluster.hosts)
    }
  })
}

for (const [who, options, index] of [
  ['a node', {}, 2], ['the only manager', { managers: 1 }, 0], ['one of two nodes', { nodes: 2 }, 1],
] as const) {
  scenario(`a planned restart of ${who} that takes 55 s moves no task and hides no row`, options, (t, cluster) => {
    cluster.create(6)
    const before = cluster.ids()
    cluster.stop(cluster.hosts[index]!)
    cluster.world.runFor(55_000)
    cluster.hosts[index]!.boot()
    cluster.world.runFor(20_000)
    t.deepEqual([cluster.ids(), cluster.withdrawn], [before, []])
    t.deepEqual(cluster.hosts.flatMap(({ facts }) => facts.nodes.filter(node => node.isRestarting)), [])
  })
}

scenario('any sequence of restarts and kills moves no task and hides no row', { nodes: 4 }, (t, cluster) => {
  const { hosts, world } = cluster
  cluster.create(8)
  const before = cluster.ids()
  for (let round = 0; round < 10; round++) {
    const isPlanned = pick(world.random, 2) === 0
    const chosen = hosts.filter(() => pick(world.random, 2) === 0)
    for (const host of chosen) {
      if (isPlanned) cluster.stop(host)
      else host.kill(false)
    }
    for (const host of chosen) {
      world.runFor(pick(world.random, isPlanned ? 10_000 : 500))
      host.boot()
    }
    world.runFor(500 + pick(world.random, 3000))
  }
  world.runFor(15_000)
  t.deepEqual([cluster.ids(), cluster.withdrawn], [before, []])
})

scenario('nodes that all restart wait for those whose announcement they missed', {}, (t, cluster, a, b, c) => {
  cluster.create(6)
  const before = cluster.ids()
  for (const host of [a, b, c]) cluster.stop(host)
  for (const host of [a, b, c]) {
    cluster.world.runFor(18_000)
    host.boot()
    t.true(cluster.hosts.every(owner => cluster.shows(host, owner)))
  }
  cluster.world.runFor(20_000)
  t.deepEqual([cluster.ids(), cluster.withdrawn], [before, []])
})

scenario('nodes that start meanwhile find the same deadline', { nodes: 5 }, (t, cluster, ...hosts) => {
  const [steady, killed, absent, alone, late] = hosts
  const { world } = cluster
  absent.kill(true)
  world.runFor(DETECTION_MS)
  cluster.create(8)
  const deadlineMs = world.nowMs + RESTART_MS
  cluster.stop(late)
  world.runFor(10_000)
  killed.kill(false)
  killed.boot()
  cluster.stop(alone)
  world.runFor(20_000)
  absent.boot()
  world.cut([alone.node], [steady.node, killed.node, absent.node])
  alone.boot()
  const viewers = [steady, killed, absent, alone]
  world.run(deadlineMs - 3000) // ages travel in whole seconds, rounded up
  t.deepEqual(viewers.map(viewer => cluster.shows(viewer, late)), [true, true, true, true])
  world.run(deadlineMs + 500)
  t.deepEqual(viewers.map(viewer => cluster.shows(viewer, late)), [false, false, false, false])
})

scenario('a node that misses its deadline has failed, without waiting for gossip', {}, (t, cluster, a, b, c) => {
  cluster.create(3)
  cluster.stop(c, 1000)
  t.true(cluster.until('it is hidden', () => !cluster.shows(a, c)) <= 1000)
  t.is(a.node.peers.get(c.node.name)!.state, 'alive')
  t.true(cluster.until('its task is replaced', () => cluster.tasks([a, b]).length === 3) < VANISHED_MS + DETECTION_MS)
  c.boot()
  cluster.until('it is shown again, and has stopped its task', () => cluster.shows(a, c) && cluster.ids().length === 3)
})

scenario('an old announcement does not delay the detection of a failure', {}, (t, cluster, a, _, c) => {
  cluster.create(3)
  cluster.stop(c)
  c.boot()
  cluster.world.runFor(500)
  c.kill(true)
  t.true(cluster.until('it is hidden', () => !cluster.shows(a, c)) < DETECTION_MS)
})

scenario('a node that returns learns of a failure that happened meanwhile', {}, (t, cluster, a, b, c) => {
  cluster.create(3)
  cluster.stop(a)
  c.kill(true)
  cluster.until('it is hidden', () => !cluster.shows(b, c))
  a.boot()
  t.true(cluster.until('it is hidden', () => !cluster.shows(a, c)) < 4000)
})

scenario('after a power failure, nodes that stay away are waited for only briefly', {}, (t, cluster, a) => {
  cluster.create(3)
  for (const host of cluster.hosts) host.kill(true)
  a.boot()
  t.true(cluster.until('all slots run', () => cluster.ids().length === 3) < ASSUMED_MS + VANISHED_MS + 2000)
})

scenario('new tasks get addresses and start on other nodes at once', {}, (t, cluster, ...hosts) => {
  cluster.create(3)
  for (const [n, host] of hosts.entries()) {
    const others = hosts.filter(other => other !== host)
    const before = cluster.ids([host])
    cluster.stop(host)
    cluster.update(others[0]!, { replicas: 6 + 3 * n })
    t.true(cluster.until('it has scaled', () => cluster.ids().length === 6 + 3 * n) < 3000)
    t.deepEqual(cluster.ids([host]), before)
    host.boot()
    cluster.world.runFor(3000)
  }
})

scenario('a task that is scaled away serves until the restarting node knows', {}, (t, cluster, a, b, c) => {
  cluster.create(6)
  cluster.stop(c)
  cluster.update(a, { replicas: 1 })
  cluster.world.runFor(30_000)
  t.is(cluster.ids().length, 6)
  for (const host of [a, b]) host.onStop = (_, isUnheard) => t.false(isUnheard)
  c.boot()
  cluster.until('it has scaled', () => cluster.ids().length === 1, 10_000)
})

for (const [replicas, order] of [[3, 'stop-first'], [3, 'start-first'], [null, 'stop-first']] as const) {
  scenario(`a ${order} update of ${replicas ?? 'global'} tasks waits for a restart`, {}, (t, cluster, a, _, c) => {
    const { hosts, world } = cluster
    cluster.create(replicas, order)
    cluster.update(a)
    world.runFor(pick(world.random, 6000))
    cluster.stop(c)
    world.runFor(5000)
    const known = cluster.ids()
    t.true(known.length >= 2)
    world.runFor(40_000)
    t.deepEqual(cluster.ids(), known)
    c.boot()
    cluster.until('the update is complete', () => {
      if (cluster.tasks().length < (order === 'start-first' ? 3 : 2)) t.fail('too few tasks run')
      return cluster.rollout(a)?.state === 'completed' && cluster.ids().length === 3
    })
    t.deepEqual(cluster.tasks().map(({ generation }) => generation), [2, 2, 2])
    if (replicas === null) t.deepEqual(hosts.map(host => cluster.tasks([host]).length), [1, 1, 1])
  })
}

scenario('an update reports for which node it waits, and goes on if that fails', {}, (t, cluster, a, b, c) => {
  cluster.create(3)
  cluster.stop(c)
  cluster.update(a)
  cluster.world.runFor(30_000)
  t.like(cluster.rollout(a), { slots: [], message: 'update in progress; waiting for node node2 to restart' })
  cluster.until('the update is complete', () => cluster.rollout(a)?.state === 'completed', 90_000)
  cluster.until('all tasks run', () => cluster.tasks([a, b]).length === 3)
  t.deepEqual(cluster.tasks([a, b]).map(({ generation }) => generation), [2, 2, 2])
})

for (const order of ['stop-first', 'start-first'] as const) {
  scenario(`a restarting node can be drained: ${order}`, {}, (t, cluster, a, b, c) => {
    cluster.create(3, order)
    cluster.stop(c)
    a.write(rowWrite(TABLE_NODE_SPEC, c.node.id, { availability: 'drain', labels: {} }))
    cluster.world.runFor(20_000)
    t.is(cluster.tasks([a, b]).length, order === 'start-first' ? 3 : 2)
    c.boot()
    cluster.until('its task has moved', () => cluster.tasks([a, b]).length === 3 && cluster.ids([c]).length === 0)
  })
}

scenario('removing a restarting node ends the wait', {}, (t, cluster, a, b, c) => {
  cluster.create(3)
  cluster.stop(c)
  cluster.world.runFor(DETECTION_MS)
  cluster.world.step(a.node, { type: 'remove', node: c.node.id, epoch: c.node.epoch })
  t.true(cluster.until('its task is replaced', () => cluster.tasks([a, b]).length === 3) < DETECTION_MS)
})
