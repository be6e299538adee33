// How soon three nodes notice that one of them has died, returned or left, in virtual time.
import test from 'ava'
import { failureDetectionTimings } from '../mesh/failure-detection.ts'
import { SimulatedCluster, type SimulatedNode } from './mesh.test-kit.ts'

const SEEDS = [1, 2, 3, 4, 5]
const DOUBTED_MS = 3000
/** The suspicion timeout of three nodes. */
const DEAD_MIN_MS = 4000
const DEAD_MAX_MS = 8000
const BACK_MS = 1000
const LEFT_MS = 2000

type Trio = Readonly<{ cluster: SimulatedCluster; others: SimulatedNode[]; third: SimulatedNode }>

function trio(seed: number, multiplier = 1): Trio {
  const cluster = new SimulatedCluster({ seed, mesh: failureDetectionTimings(multiplier) })
  const nodes = cluster.grow(3)
  // Each seed meets another phase of the probe interval.
  cluster.run((2000 + 170 * seed) * multiplier)
  return { cluster, others: nodes.slice(0, 2), third: nodes[2]! }
}

const doubts = (node: SimulatedNode, name: string): boolean =>
  node.news.some(({ news }) => news.type === 'doubt' && news.name === name && news.reason !== null)

for (const multiplier of [1, 2, 20]) {
  const [doubtedMs, minMs, maxMs] = [DOUBTED_MS * multiplier, DEAD_MIN_MS * multiplier, DEAD_MAX_MS * multiplier]
  test(`multiplier ${multiplier}: doubted within ${doubtedMs} ms of a kill, dead in ${minMs} to ${maxMs} ms`, t => {
    for (const seed of SEEDS) {
      const { cluster: { time }, others, third } = trio(seed, multiplier)
      const killedMs = time.nowMs()
      third.crash()
      t.true(time.runUntil(() => others.every(node => doubts(node, 'n3')), doubtedMs), `seed ${seed}: doubted`)
      t.true(time.runUntil(() => others.every(node => node.state('n3') === 'dead'), killedMs + maxMs - time.nowMs()),
        `seed ${seed}: dead`)
      const firstMs = Math.min(...others.map(node => node.changes('failed', 'n3')[0]!.atMs)) - killedMs
      t.true(firstMs >= minMs, `seed ${seed}: dead after ${firstMs} ms`)
    }
  })
}

test('a dead node is back within a second of its start', t => {
  for (const seed of SEEDS) {
    const { cluster, others, third } = trio(seed)
    third.crash()
    cluster.run(DEAD_MAX_MS)
    t.deepEqual(others.map(node => node.state('n3')), ['dead', 'dead'])
    cluster.add('n3', 3).handle({ type: 'join', seeds: others.map(({ address }) => address) })
    t.true(cluster.converges(BACK_MS), `seed ${seed}`)
  }
})

for (const multiplier of [1, 20]) {
  test(`multiplier ${multiplier}: a node that leaves is gone within two seconds`, t => {
    for (const seed of SEEDS) {
      const { cluster, others, third } = trio(seed, multiplier)
      third.handle({ type: 'leave' })
      t.true(cluster.time.runUntil(() => others.every(node => node.state('n3') === 'left'), LEFT_MS), `seed ${seed}`)
    }
  })
}
