// Membership scenarios in virtual time that both tiers run, with different sizes and seeds. Each function declares
// one test.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { sized } from '../../base/sizes.test-kit.ts'
import { runHistory } from './history.test-kit.ts'
import { NO_KEEP_ALIVES, SimulatedCluster } from './mesh.test-kit.ts'

const LOSSY = { loss: 0.02, duplication: 0.01, reordering: 0.02 }
export const QUIET = { keepAliveTimings: NO_KEEP_ALIVES }
export const SEEDS = sized([1], [1, 2, 3])

/** Runs for seconds without a pause, and reports its result before the next one starts. */
export function simulate(title: string, run: (t: ExecutionContext) => void): void {
  test.serial(title, async t => {
    run(t)
    await nextTurn()
  })
}

export function testLoss(nodes: number, forMs: number): void {
  simulate(`${nodes} members with loss: nobody is said to have failed`, t => {
    for (const seed of SEEDS) {
      const cluster = new SimulatedCluster({ seed, conditions: LOSSY, mesh: QUIET })
      cluster.grow(nodes)
      cluster.run(forMs)
      t.deepEqual(cluster.deaths(), [], `seed ${seed}`)
      t.true(cluster.converges(100), `seed ${seed}`)
      const octets = cluster.nodes.map(node => node.transport.counters.datagramOctetsOut)
      const perSecond = Math.max(...octets) * 1000 / cluster.time.nowMs()
      t.true(nodes > 10 || perSecond < 500, `seed ${seed}: ${perSecond} octets per second`)
    }
  })
}

export function testKill(nodes: number, withinMs: number): void {
  simulate(`who is killed among ${nodes} is known to be dead within ${withinMs} ms`, t => {
    for (const seed of SEEDS) {
      const cluster = new SimulatedCluster({ seed, conditions: { loss: 0.02 } })
      cluster.grow(nodes)
      cluster.run(5000)
      const victim = cluster.nodes[1 + seed % (nodes - 1)]!
      victim.crash()
      const isKnown = () => cluster.running.every(node => node.state(victim.name) === 'dead')
      t.true(cluster.time.runUntil(isKnown, withinMs), `seed ${seed}`)
      t.is(new Set(cluster.deaths().map(text => text.split(' ')[2])).size, 1, `seed ${seed}`)
    }
  })
}

export function testCut(nodes: number, part: number, forMs: number): void {
  simulate(`${nodes} members, ${part} cut off for ${forMs / 1000} s, are one again in 2 s`, t => {
    for (const seed of forMs > 1e6 ? [1] : SEEDS) {
      const cluster = new SimulatedCluster({ seed, conditions: { loss: 0.02 }, mesh: QUIET })
      cluster.grow(nodes)
      cluster.run(5000)
      const addresses = cluster.nodes.map(({ address }) => address)
      cluster.network.partition([addresses.slice(0, part), addresses.slice(part)])
      cluster.run(forMs)
      if (forMs > 30_000) {
        t.true(cluster.converges(10, cluster.nodes.slice(part)), `seed ${seed}: one side`)
      }
      cluster.network.heal()
      t.true(cluster.converges(2000), `seed ${seed}`)
      cluster.run(60_000)
      t.true(cluster.converges(10), `seed ${seed}: and stay so`)
    }
  })
}

export function testHistory(seed: number): void {
  simulate(`whatever happens, all see the same in the end: seed ${seed}`, t => {
    t.is(runHistory(seed), null)
  })
}
