// The large clusters, long partitions and remaining seeds of swim.simulation.test.ts.
import '../../base/full-size.test-kit.ts'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { SimulatedCluster } from './mesh.test-kit.ts'
import { QUIET, simulate, testCut, testHistory, testKill, testLoss } from './swim-scenarios.test-kit.ts'

/** TAPMESH_SEEDS=1000-2000 runs another range. */
const [FIRST_SEED = 7, LAST_SEED = soakSized(16, 40)] = process.env['TAPMESH_SEEDS']?.split('-').map(Number) ?? []

testLoss(50, 60_000)
testLoss(100, 30_000)

// The Go peer needs 8.3 to 11.7 s.
testKill(50, 11_700)

testCut(25, 3, 60_000)
testCut(50, 25, 60_000)
testCut(5, 2, 2 * 3_600_000)

simulate('processes that stand still again and again do not make others look dead', t => {
  for (const [slow, forMs] of [[1, 8000], [4, 8000], [8, 8000], [4, 16_000]] as const) {
    const cluster = new SimulatedCluster({ seed: slow, mesh: QUIET })
    cluster.grow(32)
    const stopped = new Set(cluster.nodes.slice(-slow).map(({ name }) => name))
    for (let round = 0; round < 6; round += 1) {
      for (const node of cluster.nodes.slice(-slow)) node.pause()
      cluster.run(forMs)
      for (const node of cluster.nodes.slice(-slow)) node.resume()
      cluster.run(1000)
    }
    const deaths = cluster.deaths().filter(text => !stopped.has(text.split(' ')[2]!))
    t.deepEqual(deaths, [], `${slow} stopped for ${forMs} ms`)
    t.true(cluster.converges(10_000))
  }
})

for (let seed = FIRST_SEED; seed <= LAST_SEED; seed += 1) testHistory(seed)
