// How soon a change reaches nearly all nodes of a large simulated cluster, in virtual time.
import { join } from 'node:path'
import type * as Simulation from '../../src/cluster/tables/simulation.test-kit.ts'
import { median } from '../common/statistics.ts'
import type { Measurement } from './measurement.ts'

const NODES = 500
const CHANGES = 20
const LOSS_PER_MILLE = 20
const SETTLE_MS = 4000
const CHANGE_EVERY_MS = 2000

export const spread: Measurement = {
  name: 'spread',
  about: `virtual time until a change has reached 99% of ${NODES} simulated nodes, with 2% packet loss`,
  isDeterministic: true,
  async run(tree, scaled) {
    const { QUIET_NETWORK, SPECS, World } =
      await import(join(tree, 'src/cluster/tables/simulation.test-kit.ts')) as typeof Simulation
    const world = new World(1, scaled(NODES), { ...QUIET_NETWORK, lossPerMille: LOSS_PER_MILLE })
    const { nodes } = world
    world.start(...nodes)
    world.runFor(SETTLE_MS)
    const timesMs = Array.from({ length: CHANGES }, (_, i) => {
      const key = `k${i}`
      const beganMs = world.nowMs
      const arrivalsMs: number[] = []
      world.onChange = (_node, changes) => {
        if (changes.some(change => change.key === key)) arrivalsMs.push(world.nowMs - beganMs)
      }
      const writes = [{ table: SPECS, key, value: new Uint8Array(100) }]
      world.step(nodes[i % nodes.length]!, { type: 'write', writes })
      world.runFor(CHANGE_EVERY_MS)
      return arrivalsMs[Math.ceil(0.99 * nodes.length) - 1] ?? Infinity
    })
    return { medianMs: median(timesMs), worstMs: Math.max(...timesMs) }
  },
  targets: ({ worstMs }) => [{ what: `slowest of ${CHANGES} changes, in ms`, value: worstMs!, max: 500 }],
}
