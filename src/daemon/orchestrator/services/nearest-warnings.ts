// Where --lb-nearest does less than a user may expect, or takes a property away.
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import { type LabeledNode, nearestKeyOf, nearestValueOf } from '../../../cluster/services/spec/nearest.ts'
import { networkIdOf } from '../../store/records/shapes.ts'

export function nearestWarnings(spec: ServiceSpec, nodes: ReadonlyMap<string, LabeledNode>): string[] {
  const { name, ports, scheduler, task: { nearest, networks } } = spec
  if (nearest === undefined) return []
  const balanced = ports.filter(({ mode }) => mode === 'ingress')
  if (balanced.length === 0 && networks.every(({ id }) => id === networkIdOf(INGRESS_NETWORK))) {
    return [`--lb-nearest has no effect on service ${name}, which has no VIP; attach it to an overlay network, or `
      + 'publish a port in ingress mode']
  }
  const warnings: string[] = []
  const key = nearestKeyOf(nearest)
  if (key !== undefined && [...nodes.values()].every(node => nearestValueOf(nearest, node) === '')) {
    warnings.push(`no node has the label ${key}, so service ${name} prefers only the tasks on the client's node; run `
      + `\`tapmesh node update --label-add ${key}=VALUE NODE\``)
  }
  if (scheduler === 'maglev' && balanced.some(({ source }) => source === 'preserve')) {
    warnings.push(`with --lb-nearest, nodes choose different tasks of service ${name}, so a connection that moves to `
      + 'another node breaks despite maglev and source=preserve; to keep such connections, specify --lb-nearest none')
  }
  return warnings
}
