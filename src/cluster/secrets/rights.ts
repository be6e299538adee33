// Decides which nodes get a secret or config: managers, and nodes that run or are starting a task of a service that
// uses it. A node writes its own task rows, so those alone would let it take anything. It must also be a node on which
// the service may run, according to the rows that managers write.
import { ownLabelsOf } from '../features/node-labels.ts'
import { fits } from '../services/spec/constraints.ts'
import type { TaskFact } from '../services/facts.ts'
import { existingRow } from '../services/removals.ts'
import {
  ENDED_STATES, type NodeSpecRow, previousKey, type RolloutRow, type ServiceRow, type ServiceSpec,
} from '../services/rows.ts'
import { isWantedSlot } from '../services/slots.ts'
import type { ContentKind } from './limits.ts'

/** The requesting node, as its certificate identifies it. */
export type Asker = Readonly<{ nodeId: string; nodeName: string; role: 'manager' | 'worker' }>

export type RightsFacts = Readonly<{
  /** By id and previousKey(). */
  services: ReadonlyMap<string, Pick<ServiceRow, 'createdAt' | 'generation' | 'slots' | 'spec'>>
  /** By service id. */
  rollouts: ReadonlyMap<string, RolloutRow>
  /** The tasks of all nodes. */
  tasks: readonly Pick<TaskFact, 'node' | 'service' | 'slot' | 'state'>[]
  /** The node's row that managers write. */
  nodeSpec: NodeSpecRow | undefined
  /** What the node reports about itself. */
  nodeLabels: Readonly<Record<string, string>>
  nodeLevel?: number | undefined
  nodeAddress?: string | undefined
}>

export function uses({ task }: ServiceSpec, kind: ContentKind, name: string): boolean {
  return task[`${kind}s`]?.some(file => file.name === name) === true
}

export function mayHave(asker: Asker, kind: ContentKind, name: string, facts: RightsFacts): boolean {
  return asker.role === 'manager' || runsService(asker, facts, spec => uses(spec, kind, name))
}

/** Whether the node has a task of a matching service, and is allowed to run it. */
export function runsService(asker: Asker, facts: RightsFacts, isSuch: (spec: ServiceSpec) => boolean): boolean {
  const own = facts.tasks.filter(({ node, state }) =>
    node === asker.nodeId && !ENDED_STATES.includes(state))
  return own.some(({ service, slot }) =>
    specsInUse(service, facts).some(spec => isSuch(spec) && mayRun(asker, { ...facts.services.get(service), spec }, slot, facts)))
}

/** The spec of a service, and the previous one for as long as a rollout leaves tasks of it running. */
function specsInUse(id: string, { rollouts, services }: RightsFacts): ServiceSpec[] {
  const current = existingRow(services, id)
  const previous = services.get(previousKey(id))
  if (current === undefined) return []
  const rollout = rollouts.get(id)
  // A worker can reopen a rollout by claiming an old task, so one with a cause grants nothing.
  const isOpen = rollout?.generation !== current.generation ? previous?.generation !== current.generation
    : rollout.cause === undefined && (rollout.finishedAt === null || rollout.slots.length > 0)
  return isOpen && previous !== undefined ? [current.spec, previous.spec] : [current.spec]
}

function mayRun(asker: Asker, service: Pick<ServiceRow, 'slots' | 'spec'>, slot: string,
  { nodeAddress, nodeLabels, nodeLevel, nodeSpec }: RightsFacts): boolean {
  const { availability = 'active', labels = {} } = nodeSpec ?? {}
  const { mode, task } = service.spec
  const isSlot = mode === 'global' ? slot === asker.nodeId : isWantedSlot(service, slot, undefined)
  return isSlot && availability !== 'drain' && fits(task, {
    id: asker.nodeId, name: asker.nodeName, role: asker.role, isAlive: true, availability, level: nodeLevel,
    address: nodeAddress, labels: { ...ownLabelsOf(nodeLabels), ...labels },
  })
}
