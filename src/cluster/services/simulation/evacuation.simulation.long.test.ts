// Draining keeps a stop-first service up, and always finishes.
import test from 'ava'
import { MOVE_MS } from '../tasks/evacuation.ts'
import { DrainedCluster, START_MS } from './evacuation.test-kit.ts'
import { JobCluster } from './jobs.test-kit.ts'
import { RestartingCluster } from './node-restarts.test-kit.ts'
import { TABLE_NODE_SPEC } from '../rows.ts'
import { BAD_COMMAND, CRASHING_COMMAND, rowWrite } from './service-host.test-kit.ts'

const NEVER_MS = 1e9
/** One stop, without a wait for any replacement. */
const AT_ONCE_MS = START_MS
const SEEDS = Array.from({ length: 12 }, (_, n) => n + 1)

test('nodes that are drained together, or shortly after each other, share the parallelism', t => {
  for (const seed of SEEDS) {
    const parallelism = 1 + (seed % 2)
    const cluster = new DrainedCluster({ seed, full: 3, replicas: 6, update: { parallelism } })
    for (const host of cluster.full) {
      cluster.set('drain', [host])
      cluster.world.runFor([0, 30, 480, 2000][seed % 4]!)
    }
    cluster.until(() => cluster.tasks(cluster.empty).length === 6)
    t.is(cluster.fewest, 6 - parallelism, `seed ${seed}`)
  }
})

test('a drain and an update share the parallelism', t => {
  for (const seed of SEEDS) {
    const cluster = new DrainedCluster({ seed, full: 2, replicas: 6, update: { monitorMs: 500 } })
    cluster.update('other')
    cluster.world.runFor((seed - 1) * 900)
    cluster.set('drain', [cluster.full[seed % 2]!])
    const isDone = () => cluster.tasks().filter(({ generation }) => generation === 2).length === 6
    cluster.until(() => isDone() && cluster.tasks([cluster.full[seed % 2]!]).length === 0, 90_000)
    t.is(cluster.fewest, 5, `seed ${seed}`)
  }
})

test('nodes without standby tasks refill the slots one by one', t => {
  const cluster = new DrainedCluster()
  for (const host of cluster.empty) host.isStoppingFirst = true
  cluster.drain()
  cluster.until(() => cluster.tasks().length === 3)
  t.is(cluster.fewest, 2)
})

const UNMOVABLE: [string, ConstructorParameters<typeof DrainedCluster>[0]][] = [
  ['there is no other node', { empty: 0 }],
  ['no other node meets the constraints', { empty: 1, task: { constraints: ['node.labels.zone==a'] } }],
  ['a volume pins the slots', { task: { mounts: [{ type: 'volume', source: 'data', target: '/data' }] } }],
  ['the service is global', { replicas: null }],
]
for (const [name, options] of UNMOVABLE) {
  test(`all tasks stop at once if ${name}`, t => t.true(new DrainedCluster(options).drain() < AT_ONCE_MS))
}

test('the tasks of a job stop at once', t => {
  const cluster = new JobCluster(1, 2)
  cluster.runMs = () => NEVER_MS
  cluster.create(6)
  cluster.world.runFor(5000)
  const { local, node } = cluster.manager
  const tasks = [...local.values()]
  cluster.manager.write(rowWrite(TABLE_NODE_SPEC, node.id, { availability: 'drain', labels: {} }))
  cluster.world.runFor(AT_ONCE_MS)
  t.deepEqual(tasks.map(({ state }) => state), ['ended', 'ended', 'ended'])
})

test('tasks without a place stop only when those that have one are running', t => {
  const cluster = new DrainedCluster({ full: 2, empty: 1, replicas: 4, task: { maxReplicasPerNode: 2 } })
  t.true(cluster.drain() < 20_000)
  t.is(cluster.fewest, 2)
})

for (const command of [BAD_COMMAND, CRASHING_COMMAND]) {
  test(`the drain does not wait for its deadline if replacements are ${command}`, t => {
    const cluster = new DrainedCluster()
    cluster.update(command)
    cluster.world.runFor(15_000)
    t.true(cluster.drain() < 30_000)
  })
}

test('a drain that outlasts the deadline stays within the parallelism', t => {
  const cluster = new DrainedCluster({ replicas: 100, isChecked: false })
  t.true(cluster.drain(900_000) > 2 * MOVE_MS)
  t.is(cluster.fewest, 99)
})

test('one replacement that hangs delays the drain once', t => {
  const cluster = new DrainedCluster({ replicas: 6 })
  for (const host of cluster.empty) host.pullMs = ({ slot }) => (slot === '1' ? NEVER_MS : START_MS)
  t.true(cluster.drain(MOVE_MS + 40_000) > MOVE_MS)
  t.is(cluster.fewest, 4)
})

test('if all replacements hang, the batches double', t => {
  const cluster = new DrainedCluster({ replicas: 16, isChecked: false })
  for (const host of cluster.empty) host.pullMs = () => NEVER_MS
  cluster.set('drain')
  const left = [1, 2, 3, 4, 5].map(period => {
    cluster.world.runFor(period === 1 ? MOVE_MS / 2 : MOVE_MS)
    return cluster.tasks().length
  })
  t.deepEqual(left, [15, 14, 12, 8, 0])
})

for (const order of ['stop-first', 'start-first'] as const) {
  test(`restarts of the daemon neither hasten nor postpone the deadline: ${order}`, t => {
    const cluster = new DrainedCluster({ replicas: 2, update: { order } })
    const [host] = cluster.full
    for (const other of cluster.empty) other.pullMs = () => NEVER_MS
    cluster.set('drain')
    const left = [1, 2, 3, 4, 5, 6, 7].map(() => {
      cluster.world.runFor(19_000)
      const { length } = cluster.tasks()
      host!.kill(false)
      cluster.world.runFor(200)
      host!.boot()
      return length
    })
    t.deepEqual(left, [...Array(6).fill(order === 'stop-first' ? 1 : 2), 0])
  })
}

test('a drained node that does not stop its task holds up another one only until the deadline', t => {
  const cluster = new DrainedCluster({ full: 2, replicas: 2 })
  const [first, second] = ['1', '2'].map(slot => cluster.full.find(host => cluster.tasks([host])[0]!.slot === slot)!)
  const changed = first!.changed.bind(first)
  first!.changed = changes => changed(changes.filter(({ table }) => table !== TABLE_NODE_SPEC))
  cluster.set('drain')
  t.true(cluster.until(() => cluster.tasks([second!]).length === 0, MOVE_MS + 10_000) > MOVE_MS)
})

test('a drained node that is cut off stops its tasks, and the others replace them', t => {
  const cluster = new DrainedCluster()
  cluster.set('drain')
  cluster.until(() => cluster.tasks().length === 2)
  cluster.world.runFor(1000)
  const [full, empty] = [cluster.full, cluster.empty].map(hosts => hosts.map(({ node }) => node))
  cluster.world.cut(full!, empty!)
  cluster.world.cut(empty!, full!)
  cluster.until(() => cluster.tasks(cluster.full).length === 0 && cluster.tasks().length === 3)
  const before = cluster.tasks()
  cluster.world.heal()
  cluster.world.runFor(20_000)
  t.deepEqual(cluster.tasks(), before)
})

test('a drain waits for a restarting node that could take the tasks', t => {
  const cluster = new RestartingCluster(1, { nodes: 2 })
  const [a, b] = cluster.hosts
  cluster.create(4)
  cluster.stop(b!)
  a!.write(rowWrite(TABLE_NODE_SPEC, a!.node.id, { availability: 'drain', labels: {} }))
  cluster.world.runFor(20_000)
  t.is(cluster.tasks().length, 4)
  b!.boot()
  cluster.until('the tasks have moved', () => cluster.tasks([b!]).length === 4)
})
