// With `--on-node-loss wait`, a task on a node that is down keeps its slot.
import type { NodeFact } from '../facts.ts'
import { isExclusive } from '../spec/node-loss.ts'
import { nodeArgument, removalAdvice, suspendedText, type VolumesOn } from './node-removal.ts'
import type { NextTask, SlotPlan } from './slot-plans.ts'

/** No node and the reason, if the slot has to wait; otherwise null. */
export function waitForLostTask(
  { lost, service }: SlotPlan,
  nodes: ReadonlyMap<string, NodeFact>,
  volumesOn: VolumesOn,
): Pick<NextTask, 'node' | 'others' | 'reason'> | null {
  const [node] = isExclusive(service) ? lost.flatMap(task => nodes.get(task.node) ?? []) : []
  if (node === undefined) return null
  const where = node.hasDiskFault === true ? suspendedText(node.name)
    : `${node.name}; ${removalAdvice(node, volumesOn, nodeArgument(node, nodes.values()))}`
  return { node: null, others: NO_NODES, reason: `its task may still run on ${where}` }
}

const NO_NODES: readonly string[] = []
