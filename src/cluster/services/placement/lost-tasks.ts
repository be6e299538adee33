// With `--on-node-loss wait`, a task on a node that is down keeps its slot.
import type { NodeFact } from '../facts.ts'
import { isExclusive } from '../spec/node-loss.ts'
import type { NextTask, SlotPlan } from './slot-plans.ts'

/** No node and the reason, if the slot has to wait; otherwise null. */
export function waitForLostTask(
  { lost, service }: SlotPlan,
  nodes: ReadonlyMap<string, NodeFact>,
): Pick<NextTask, 'node' | 'others' | 'reason'> | null {
  const [name] = isExclusive(service) ? lost.flatMap(task => nodes.get(task.node)?.name ?? []) : []
  if (name === undefined) return null
  return { node: null, others: NO_NODES, reason: `its task may still run on ${name}; ${removalAdvice(name)}` }
}

const NO_NODES: readonly string[] = []

export function removalAdvice(node: string, options = ''): string {
  return `reconnect ${node}, or make sure that it is off and run \`tapmesh node rm${options} ${node}\``
}
