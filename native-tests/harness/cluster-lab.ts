// A lab of three nodes that files can share, whether they start with a cluster or without one.
import t from 'tap'
import { clusterOf, joinThrough, untilEqual, untilWhole } from './cluster.ts'
import { type Lab, type Timers, useLab } from './lab.ts'
import type { Needs } from './needs.ts'

/** The timers of the files that share this lab in the gate. */
export const QUICK_ROTATION = { keyRotationGapSeconds: 5 } as const satisfies Timers
/** After a node has left, managers rotate the keys as soon as the gap allows. This gap prevents that. */
export const NO_ROTATION = { keyRotationGapSeconds: 3600 } as const satisfies Timers

type Options = Readonly<{ start: 'cluster' | 'standalone'; timers: Timers; needs?: Needs }>

/** The file starts with a new cluster of three managers, or with three nodes that are in no cluster. */
export function useClusterLab({ needs, start, timers }: Options): Lab {
  const lab = useLab({ nodes: 3, peers: 'none', needs, timers })
  if (lab.lacks !== false) return lab
  t.before(() => prepare(lab, start).catch(error => lab.failSetUp(error)))
  return lab
}

async function prepare(lab: Lab, start: Options['start']): Promise<void> {
  for (const node of lab.nodes.toReversed()) {
    if (await clusterOf(lab, node) !== null) await lab.client(node).leaveCluster(true)
  }
  if (start === 'standalone') return
  await lab.client('node1').initCluster({ name: 'lab' })
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'manager')
  await untilWhole(lab)
  await untilEqual(lab)
}
