// Updates, rollbacks, rebalances and removals of one service on a simulated cluster of three managers.
import test from 'ava'
import { ConflictError } from '../../../base/errors.ts'
import { QUIET_NETWORK, World } from '../../tables/simulation.test-kit.ts'
import * as changes from './changes.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { planRebalance } from './rebalance.ts'
import { TOMBSTONE_KEEP_MS } from '../removals.ts'
import {
  previousKey, type RolloutRow, type ServiceSpec, TABLE_SERVICE, type ServiceTemplate, type UpdatePolicy,
} from '../rows.ts'
import { BAD_COMMAND, CRASHING_COMMAND, NETWORK, ServiceHost } from '../simulation/service-host.test-kit.ts'
import { specOf } from '../services.test-kit.ts'

const ID = 'web'
const LOOK_MS = 50
const SETTLE_MS = 40_000
const ORDERS = ['stop-first', 'start-first'] as const

class Cluster {
  readonly world = new World(11, 3, QUIET_NETWORK, SERVICE_TABLES)
  readonly hosts: ServiceHost[] = []
  /** The fewest and the most processes with a good program that run() has seen. */
  fewest = Infinity
  most = 0

  constructor(replicas: number, policy: Partial<UpdatePolicy> = {}, more: Partial<ServiceSpec> = {},
    prepare: (cluster: Cluster) => void = () => {}) {
    const { hosts, world } = this
    for (const node of world.nodes) hosts.push(new ServiceHost(world, node, hosts, true))
    world.onChange = (node, changed) => hosts[node.index]!.changed(changed)
    world.onWord = (to, from, octets) => hosts[to.index]!.hear(from, octets)
    for (const host of hosts) host.boot()
    world.runFor(1000)
    prepare(this)
    const update = { ...specOf(ID, 1).update, ...policy }
    const spec = specOf(ID, replicas, { networks: [{ id: NETWORK, aliases: [] }] },
      { update, rollback: update, ...more })
    hosts[0]!.write(...changes.creation(this.facts, ID, spec, this.wallMs).writes)
    world.runFor(15_000)
  }

  get facts() {
    return this.hosts[0]!.facts
  }

  get wallMs(): number {
    return this.world.wallMs(this.hosts[0]!.node)
  }

  get spec(): ServiceSpec {
    return this.facts.rows.get(ID)!.spec
  }

  get rollout(): RolloutRow {
    return this.facts.rollouts.get(ID)!
  }

  /** The processes that run a good program. */
  get good() {
    return this.hosts.flatMap(({ local, node }) => [...local.values()].map(task => ({ ...task, node: node.index })))
      .filter(({ program, state }) => state === 'running' && program !== CRASHING_COMMAND)
  }

  get ids(): string[] {
    return this.good.map(({ id }) => id).sort()
  }

  get perNode(): number[] {
    return this.hosts.map((_, n) => this.good.filter(({ node }) => node === n).length)
  }

  run(ms: number): void {
    for (let left = ms; left > 0; left -= LOOK_MS) {
      this.world.runFor(LOOK_MS)
      this.fewest = Math.min(this.fewest, this.good.length)
      this.most = Math.max(this.most, this.good.length)
    }
  }

  update(task: Partial<ServiceTemplate>, forMs = SETTLE_MS, more: Partial<ServiceSpec> = {}): void {
    const spec = { ...this.spec, task: { ...this.spec.task, ...task }, ...more }
    this.hosts[0]!.write(...changes.update(this.facts, ID, spec, this.wallMs, task.force !== undefined).writes)
    this.run(forMs)
  }

  rollBack(): void {
    const { spec } = this.facts.rows.get(previousKey(ID))!
    this.hosts[0]!.write(...changes.rollback(this.facts, ID, spec, this.wallMs).writes)
    this.run(SETTLE_MS)
  }

  rebalance(forMs = SETTLE_MS): number {
    const { moves, row } = planRebalance(this.facts, this.facts.services[0]!, this.wallMs)
    if (row !== null) this.hosts[0]!.write(changes.rolloutWrite(ID, row))
    this.run(forMs)
    return moves
  }

  kill(node: number): void {
    this.hosts[node]!.kill(true)
    this.world.runFor(SETTLE_MS)
  }

  boot(node: number): void {
    this.hosts[node]!.boot()
    this.world.runFor(10_000)
  }
}

/** A service whose third node has just returned, and has none of its tasks. */
function lopsided(...words: ConstructorParameters<typeof Cluster>): Cluster {
  const cluster = new Cluster(...words)
  cluster.kill(2)
  cluster.boot(2)
  return cluster
}

test('an image that cannot be pulled pauses the update, and the old task runs on', t => {
  const cluster = new Cluster(1)
  const before = cluster.ids
  cluster.update({ command: [BAD_COMMAND] })
  t.is(cluster.rollout.state, 'paused')
  t.deepEqual(cluster.ids, before)
  t.is(cluster.facts.tasks.filter(({ state }) => state === 'rejected').length, 1)
})

test('a rollback whose rows arrive in separate messages is still a rollback', t => {
  const cluster = new Cluster(1)
  cluster.update({ command: ['new'] })
  const { spec } = cluster.facts.rows.get(previousKey(ID))!
  const states = new Set<string>()
  for (const write of changes.rollback(cluster.facts, ID, spec, cluster.wallMs).writes) {
    cluster.hosts[0]!.write(write)
    cluster.run(500)
    states.add(cluster.rollout.state)
  }
  cluster.run(SETTLE_MS)
  t.deepEqual([...states, cluster.rollout.state], ['rollback_started', 'rollback_completed'])
})

test('the old task serves during the pull, and has ended before the new one starts with its address', t => {
  const cluster = new Cluster(1)
  const [old] = cluster.good
  for (const host of cluster.hosts) host.pullMs = () => 20_000
  cluster.update({ command: ['new'] }, 19_000)
  t.deepEqual(cluster.facts.tasks.map(({ state }) => state), ['running', 'preparing'])
  cluster.run(10_000)
  t.like(cluster.good, [{ program: 'new', address: old!.address, node: old!.node }])
  t.is(cluster.most, 1)
  t.is(cluster.rollout.state, 'completed')
})

test('a task does not stop for its standby while another slot has gone down during the pull', t => {
  const cluster = new Cluster(3)
  for (const host of cluster.hosts) host.pullMs = () => 10_000
  cluster.update({ command: ['new'] }, 5000)
  const last = cluster.good.find(({ slot }) => slot === '3')!
  cluster.hosts[last.node]!.end(cluster.hosts[last.node]!.local.get(last.id)!, 1)
  cluster.run(2 * SETTLE_MS)
  t.is(cluster.fewest, 2)
  t.deepEqual(cluster.good.map(({ program }) => program), ['new', 'new', 'new'])
})

test('constraints that no node meets stop no task, and ones that can be met move one task at a time', t => {
  const cluster = new Cluster(3)
  const before = cluster.ids
  cluster.update({ constraints: ['node.hostname==nosuch'] })
  t.deepEqual(cluster.ids, before)
  cluster.update({ constraints: ['node.hostname==node1'] })
  t.deepEqual([cluster.perNode, cluster.fewest], [[0, 3, 0], 2])
})

for (const order of ORDERS) {
  test(`${order}: bad updates in a row cost one replica, and a rollback returns to the version that ran`, t => {
    const cluster = new Cluster(3, { order })
    for (const n of ['1', '2', '3']) {
      cluster.update({ command: [CRASHING_COMMAND, n] }, 8000)
      t.is(cluster.rollout.state, 'paused')
    }
    cluster.rollBack()
    t.deepEqual([cluster.spec.task.command[0], cluster.rollout.state], ['sleep', 'rollback_completed'])
    t.deepEqual([cluster.good.length, cluster.fewest], [3, 2])
  })

  test(`${order}: a forced update uses a node that has returned, and an ordinary one moves nothing`, t => {
    const cluster = lopsided(3, { order })
    const before = cluster.perNode
    t.is(before[2], 0)
    cluster.update({ command: ['new'] })
    t.deepEqual(cluster.perNode, before)
    cluster.update({ force: 1 })
    t.deepEqual(cluster.perNode, [1, 1, 1])
  })

  for (const parallelism of [1, 0]) {
    test(`${order}, parallelism ${parallelism}: a rebalance replaces only the tasks that must move`, t => {
      const cluster = lopsided(7, { order, parallelism })
      const before = cluster.ids
      const row = cluster.facts.rows.get(ID)
      t.is(cluster.rebalance(), 2)
      t.deepEqual(cluster.perNode.toSorted(), [2, 2, 3])
      t.is(cluster.ids.filter(id => before.includes(id)).length, 5)
      t.true(cluster.fewest >= (order === 'start-first' ? 7 : parallelism === 1 ? 6 : 5))
      t.like(cluster.rollout, { state: 'completed', message: 'rebalance completed' })
      t.is(cluster.facts.rows.get(ID), row)
      t.is(cluster.rebalance(0), 0)
    })
  }
}

test('start-first keeps the old task until the new one runs, also while a node is down', t => {
  const cluster = new Cluster(1, { order: 'start-first' }, {}, one => one.kill(2))
  for (const host of cluster.hosts) host.pullMs = () => 10_000
  cluster.update({ command: ['new'] })
  t.deepEqual([cluster.fewest, cluster.good[0]!.program], [1, 'new'])
})

test('an automatic rollback keeps a change of the replicas that came after the update', t => {
  const cluster = new Cluster(2, { failureAction: 'rollback' })
  cluster.update({ command: [CRASHING_COMMAND] }, 100)
  cluster.update({}, SETTLE_MS, { replicas: 4 })
  t.like(cluster.spec, { replicas: 4, task: { command: ['sleep', '1000'] } })
  t.is(cluster.good.length, 4)
})

test('an update that continues past its failures is not what a rollback returns to', t => {
  const cluster = new Cluster(2, { failureAction: 'continue' })
  cluster.update({ command: [CRASHING_COMMAND] })
  t.like(cluster.rollout, { state: 'completed', hasFailed: true })
  cluster.update({ command: [BAD_COMMAND] })
  cluster.rollBack()
  t.deepEqual(cluster.good.map(({ program }) => program), ['sleep', 'sleep'])
})

test('a paused update whose tasks have all run since is what a rollback returns to', t => {
  const cluster = new Cluster(1)
  cluster.update({ command: ['new'] }, 4000)
  const [task] = cluster.good
  cluster.hosts[task!.node]!.end(cluster.hosts[task!.node]!.local.get(task!.id)!, 1)
  cluster.run(SETTLE_MS)
  t.is(cluster.rollout.state, 'paused')
  cluster.update({ command: [BAD_COMMAND] })
  cluster.rollBack()
  t.deepEqual(cluster.spec.task.command, ['new'])
})

const VOLUME: Partial<ServiceSpec> = { task: specOf(ID, 1, { networks: [{ id: NETWORK, aliases: [] }],
  mounts: [{ type: 'volume', source: 'data', target: '/data' }] }).task }

test('an update waits for a slot whose node is down, and reports why', t => {
  const cluster = new Cluster(3, {}, VOLUME)
  cluster.kill(2)
  const before = cluster.ids
  cluster.update({ command: ['new'] })
  t.deepEqual(cluster.ids, before)
  t.regex(cluster.rollout.message,
    /^update in progress; waiting for slot \d, which has no task: volume "data" is on node2/)
  cluster.boot(2)
  cluster.run(SETTLE_MS)
  t.like(cluster.rollout, { state: 'completed', message: 'update completed' })
})

test('slots with a named volume are moved neither by a forced update nor by a rebalance', t => {
  const cluster = new Cluster(4, {}, VOLUME, one => one.kill(2))
  cluster.boot(2)
  cluster.update({ force: 1 })
  t.deepEqual(cluster.perNode, [2, 2, 0])
  t.throws(() => cluster.rebalance(), { instanceOf: ConflictError, message: /nodes that hold volume "data"/ })
})

test('a rebalance that fails is paused and rolls nothing back, and an open update refuses one', t => {
  const cluster = lopsided(4, { failureAction: 'rollback' })
  cluster.update({ command: ['new'] }, 100)
  t.throws(() => cluster.rebalance(), { message: /its last update has not completed/ })
  cluster.run(SETTLE_MS)
  cluster.rebalance(4000)
  const target = cluster.hosts[2]!
  target.end([...target.local.values()].at(-1)!, 1)
  cluster.run(SETTLE_MS)
  t.regex(cluster.rollout.message, /^rebalance paused due to failure/)
  t.deepEqual(cluster.spec.task.command, ['new'])
})

test('with a node of an older release, tasks are replaced in place without standby, and nothing is rebalanced', t => {
  const cluster = new Cluster(3, {}, {}, ({ hosts }) => { hosts[1]!.isOld = true })
  cluster.update({ command: ['new'], force: 1 })
  t.deepEqual(cluster.good.map(({ program }) => program), ['new', 'new', 'new'])
  t.true(cluster.facts.tasks.every(({ standby }) => standby === undefined))
  t.throws(() => cluster.rebalance(), { message: /needs feature level 3.* node node1$/ })
})

test('a removed service stays removed when another manager changes it concurrently, and its rows expire', t => {
  const cluster = new Cluster(2)
  const [first, second] = cluster.hosts as [ServiceHost, ServiceHost]
  const stale = changes.update(second.facts, ID, { ...cluster.spec, replicas: 3 }, cluster.wallMs + 1)
  first.write(...changes.removal(first.facts, ID, cluster.wallMs))
  cluster.world.runFor(10)
  second.write(...stale.writes)
  cluster.run(10_000)
  t.deepEqual([cluster.good.length, cluster.most], [0, 2])
  for (const host of cluster.hosts) t.deepEqual([...host.rows(TABLE_SERVICE).keys()], [`${ID}/removed`])
  cluster.world.leap(TOMBSTONE_KEEP_MS)
  cluster.world.runFor(10_000)
  t.is(first.rows(TABLE_SERVICE).size, 0)
})
