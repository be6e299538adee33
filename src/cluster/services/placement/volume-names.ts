// The names of the volumes that keep the data of a slot on its node.
import { UsageError } from '../../../base/errors.ts'
import type { NodeFact, ServiceFact } from '../facts.ts'
import { wantedSlots } from '../slots.ts'
import { namedVolumesOf } from '../spec/mounts.ts'
import { fillPlaceholders } from '../spec/placeholders.ts'
import { sampleContext } from '../spec/template-context.ts'

type NamedNode = Pick<NodeFact, 'id' | 'name'>

const cache = new WeakMap<ServiceFact, Map<string, readonly string[]>>()

/** A name that depends on the task or the node is filled with sample values, so no node has that volume. */
export function volumeNamesOf(service: ServiceFact, slot: string): readonly string[] {
  const bySlot = cache.getOrInsertComputed(service, () => new Map())
  return bySlot.getOrInsertComputed(slot, () => volumeNamesOn(service, slot))
}

/** @param node also fills in names that depend on the node */
export function volumeNamesOn(service: ServiceFact, slot: string, node?: NamedNode): string[] {
  const { mode, task } = service.spec
  return filled(mode === 'global' ? [] : namedVolumesOf(task.mounts), service, slot, node)
}

/** All named volumes of a slot, also the shared and disposable ones. */
export function mountedVolumesOn(service: ServiceFact, slot: string, node: NamedNode | undefined): string[] {
  const names = (service.spec.task.mounts ?? []).flatMap(({ source, type }) => type === 'volume' ? source ?? [] : [])
  return filled(names, service, slot, node)
}

function filled(names: string[], { id, spec }: ServiceFact, slot: string, node: NamedNode | undefined): string[] {
  if (!names.some(name => name.includes('{{'))) return names
  const { Node, Service, Task } = sampleContext(spec.name, spec.labels)
  const context = {
    Service: { ...Service, ID: id },
    Node: node === undefined ? Node : { ...Node, ID: node.id, Hostname: node.name },
    Task: { ...Task, Slot: slot },
  }
  try {
    const mounts = names.map(source => ({ type: 'volume' as const, source, target: '/' }))
    return namedVolumesOf(fillPlaceholders({ env: [], mounts }, context).mounts)
  } catch (error) {
    if (error instanceof UsageError) return [] // the node rejects the task, and reports the template
    throw error
  }
}

/** A service that is scaled to zero still has the data of its first slot. */
export function slotsWithData(service: ServiceFact): string[] {
  return service.spec.replicas ? wantedSlots(service, []) : [String(service.slots?.[0] ?? 1)]
}

/** Whether several slots mount a volume of this name, so that each of their nodes has its own. */
export function isSharedName(service: ServiceFact, slot: string, name: string): boolean {
  return (service.spec.replicas ?? 0) > 1 && volumeNamesOf(service, slot === '1' ? '2' : '1').includes(name)
}
