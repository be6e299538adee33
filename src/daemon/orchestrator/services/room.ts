// Whether any node could ever have a task of a service, by what is reserved for it.
import { octetsText } from '../../../base/text.ts'
import { fits } from '../../../cluster/services/spec/constraints.ts'
import type { NodeFact } from '../../../cluster/services/facts.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'

/** What none of the nodes that may have its tasks has, even empty: a sentence each. */
export function lackOfRoom({ name, task }: ServiceSpec, nodes: readonly NodeFact[]): string[] {
  const fitting = nodes.filter(node => node.availability === 'active' && fits(task, node))
  const most = (of: 'memoryOctets' | 'nanoCpus') => Math.max(0, ...fitting.map(node => node.resources?.[of] ?? 0))
  const { reserveMemoryOctets: octets = 0, reserveNanoCpus: nanoCpus = 0 } = task.resources ?? {}
  const lacks = [
    ...octets > most('memoryOctets') ? [`${octetsText(octets)} of memory`] : [],
    ...nanoCpus > most('nanoCpus') ? [`${nanoCpus / 1e9} CPUs`] : [],
  ]
  return lacks.map(what => `no node has ${what} available: tasks of ${name} stay pending until one does`)
}
