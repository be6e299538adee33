// The mounts that a slot has on a node, with their placeholders filled.
import { serviceIdOf } from '../../../../cluster/services/rows.ts'
import type { TaskMount } from '../../../../cluster/services/spec/mounts.ts'
import { fillPlaceholders } from '../../../../cluster/services/spec/placeholders.ts'
import { sampleContext } from '../../../../cluster/services/spec/template-context.ts'
import type { PairedHost } from './hosts.ts'
import type { PlannedService } from './services.ts'

/** A name with the ID of the task is filled with a sample, and so matches no volume. @param slot unless it is global */
export function mountsOn({ request, spec, swarm }: PlannedService, slot: number, host: PairedHost,
  system: 'swarm' | 'tapmesh'): TaskMount[] {
  const { Node, Service, Task } = sampleContext(spec.Name, spec.Labels ?? {})
  const [service, node, Hostname] = system === 'swarm' ? [swarm.ID, host.swarm.ID, host.swarm.Description.Hostname]
    : [serviceIdOf(spec.Name), host.node.id, host.node.name]
  const context = {
    Service: { ...Service, ID: service },
    Node: { ID: node, Hostname, Platform: host.swarm.Description.Platform ?? Node.Platform },
    Task: { ...Task, Slot: spec.Mode.Global ? node : String(slot) },
  }
  return [...fillPlaceholders({ env: [], mounts: request.mounts }, context).mounts ?? []]
}

/** The numbers of the slots that have their task on a node. For a global service, 1 stands for the node's own. */
export function slotsOn({ record, spec }: PlannedService, { swarm: { ID } }: PairedHost): number[] {
  if (spec.Mode.Global) return record.nodes.includes(ID) || record.completed?.includes(ID) ? [1] : []
  return record.nodes.flatMap((id, n) => (id === ID ? n + 1 : []))
}
