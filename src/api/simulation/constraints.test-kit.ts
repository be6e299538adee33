// Constraints as the manual defines them, so that the checks do not depend on the scheduler's code.
import type { NodeView, ServiceView } from '../client.ts'

export function parseConstraint(text: string): { key: string; isEqual: boolean; value: string } {
  const [, key, operator, value] = /^node\.([\w.]+?) *([=!]=) *(.+)$/.exec(text)!
  return { key: key!, isEqual: operator === '==', value: value! }
}

export function meets({ labels, name, pendingRole, role }: NodeView, constraint: string): boolean {
  const { isEqual, key, value } = parseConstraint(constraint)
  const actual = key === 'hostname' ? name : key === 'role' ? pendingRole ?? role : labels[key.replace('labels.', '')]
  return (actual === value) === isEqual
}

export const fits = (node: NodeView, { spec }: ServiceView): boolean =>
  spec.task.constraints.every(constraint => meets(node, constraint))

export const accepts = (node: NodeView, service: ServiceView): boolean =>
  node.availability === 'Active' && fits(node, service)
