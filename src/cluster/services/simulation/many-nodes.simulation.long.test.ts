// A large cluster converges after each event, and replaces only lost tasks. TAPMESH_NODES sets its size.
// alone: it needs gigabytes of memory at 500 nodes
import test from 'ava'
import { violationsOf } from './guarantees-checker.test-kit.ts'
import { type Cost, ManyNodes } from './many-nodes.test-kit.ts'

const NODES = Number(process.env['TAPMESH_NODES'] ?? 100)
const REPLICAS = 200

let cluster: ManyNodes

/** Each event continues from the one before. */
function step(title: string, run: () => readonly [Cost, Partial<Cost>]): void {
  test.serial(`${NODES} nodes: ${title}`, t => {
    const [cost, expected] = run()
    const { median, most, seconds, starts, stops } = cost
    t.log(
      `${seconds} s, ${starts} starts, ${stops} stops; the median node sent ${Math.round(median.bytes / 1000)} kB in `
        + `${median.messages} messages, and the busiest ${Math.round(most.bytes / 1000)} kB in ${most.messages}`,
    )
    t.true(seconds < Infinity, 'the cluster converges')
    t.like(cost, expected)
  })
}

step('the cluster forms', () => {
  cluster = new ManyNodes(1, NODES, REPLICAS)
  return [cluster.measure(() => {}), { starts: 0, stops: 0 }]
})

step('a global service starts', () => [cluster.measure(() => cluster.deployNext('agent')), { starts: NODES, stops: 0 }])

step(`${REPLICAS} replicas start`,
  () => [cluster.measure(() => cluster.deployNext('web')), { starts: REPLICAS, stops: 0 }])

step('a rolling update replaces each replica once',
  () => [cluster.measure(() => cluster.deployNext('web')), { starts: REPLICAS, stops: REPLICAS }])

step('the tasks of a lost node are replaced', () => {
  const victim = cluster.hosts.findLast(host => cluster.running('web', [host]).length > 0)!
  const lost = cluster.running('web', [victim]).length
  return [cluster.measure(() => cluster.kill(victim, true)), { starts: lost, stops: 0 }]
})

let duplicates = 0

step('the majority replaces the tasks of a third that is cut off', () => {
  const minority = cluster.up.filter((_, n) => n % 3 === 2)
  const majority = cluster.up.filter(host => !minority.includes(host))
  duplicates = cluster.running('web', minority).length
  return [cluster.measure(() => cluster.split(minority), () => majority), { starts: duplicates, stops: 0 }]
})

step('the partition heals', () => [cluster.measure(() => cluster.heal()), { starts: 0, stops: duplicates }])

step('all daemons start at once', () => {
  const { up } = cluster
  const restart = (): void => {
    for (const host of up) cluster.kill(host, false)
    cluster.world.runFor(1000)
    for (const host of up) cluster.boot(host)
  }
  return [cluster.measure(restart), { starts: 0, stops: 0 }]
})

test.serial(`${NODES} nodes: no guarantee was violated`, t => t.deepEqual(violationsOf(cluster), []))
