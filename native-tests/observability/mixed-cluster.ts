// A cluster of two managers (node1, node2) and a worker (node3).
import { clusterOf, joinThrough, untilWhole } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'

/** Does nothing if the previous file of this lab has formed it. */
export async function formMixedCluster(lab: Lab): Promise<void> {
  if (await clusterOf(lab, 'node1') !== null) return
  await lab.client('node1').initCluster({ name: 'lab' })
  await joinThrough(lab, 'node1', 'node2', 'manager')
  await joinThrough(lab, 'node1', 'node3', 'worker')
  await untilWhole(lab)
}
