// The rule that keeps a slot with its data: which copies of its volumes count, and on which nodes they let it run.
//
// Only the owner of a service gives up a copy, by writing a constraint that excludes its node. A node can also stop
// meeting a constraint because its labels or its role change, and the slot then waits. Rows cannot show which of the two
// happened, so the manager that writes a constraint records the nodes that it excludes in `givenUp`. A constraint on the
// name or the ID of a node needs no record, because neither changes. Removing a node or a volume deletes the copy's row.
import { compareText } from '../../../base/text.ts'
import { supports } from '../../features/level.ts'
import type { ClusterFacts, NodeFact, ServiceFact, TaskFact } from '../facts.ts'
import { isLive } from '../slots.ts'
import { isSameConstraint, namesNode, unmetBy } from '../spec/constraints.ts'
import { localVolumeMounts, namedVolumesOf } from '../spec/mounts.ts'
import { type Storage, STORAGE_LABEL } from '../spec/volume-storage.ts'
import type { VolumeFact } from '../volume-rows.ts'
import { slotKey } from './vacancies.ts'
import { volumeOf } from './volume-homes.ts'
import { isSharedName, slotsWithData, volumeNamesOf } from './volume-names.ts'

/** One volume on several nodes. Never empty. */
export type Copies = readonly VolumeFact[]
export type Home = Pick<VolumeFact, 'name' | 'node'>

export type VolumeSource = Readonly<{
  nodes: ReadonlyMap<string, NodeFact>
  volumesNamed: (name: string) => ReadonlyMap<string, VolumeFact>
}>

export type Location = Readonly<{
  /** The slot runs on one of these nodes, or waits. */
  homes: readonly Home[]
  /** Copies of a name that all replicas mount. A slot that has none of its own prefers these to `homes`. */
  spares: Copies
  /** Volumes that no node has together, so that the slot waits. */
  apart: readonly Copies[]
  /** The volumes that keep their data on a node, without the copies that were given up. */
  local: readonly Copies[]
  /** The shared and disposable volumes that were created on the nodes, and that the service mounts by name. */
  external: readonly Copies[]
}>

/** @param usedMs when the service last started a task on the node: a later task makes a decision void */
export function isGivenUp({ givenUp, spec }: ServiceFact, node: NodeFact | undefined, usedMs: number): boolean {
  const unmet = node === undefined ? [] : unmetBy(spec.task.constraints, node)
  return unmet.some(namesNode) || (unmet.length > 0 && usedMs <= (givenUp?.[node!.id] ?? -Infinity))
}

/** The value of `givenUp` for a version of a service that its owner is writing. `facts` has the version before it. */
export function nextGivenUp(facts: ClusterFacts, service: ServiceFact, wallMs: number): ServiceFact['givenUp'] {
  const before = facts.services.get(service.id)
  const held = before === undefined ? new Map<string, number>() : nodesWithData(facts, before)
  const isNew = (text: string): boolean => !before?.spec.task.constraints.some(old => isSameConstraint(old, text))
  const entries = [...nodesWithData(facts, service)].flatMap(([id, usedMs]): [string, number][] => {
    const node = facts.nodes.get(id)
    const unmet = node === undefined ? [] : unmetBy(service.spec.task.constraints, node)
    if (unmet.length === 0 || unmet.some(namesNode)) return []
    // A mount that is new decides about a node as a new constraint does.
    const atMs = unmet.some(isNew) || !held.has(id) ? Math.max(wallMs, usedMs) : before?.givenUp?.[id]
    return atMs === undefined ? [] : [[id, atMs]]
  })
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}

/** The copies that the slots of a service mount, or have mounted under a name from a template. */
export function copiesFor(facts: ClusterFacts, service: ServiceFact): VolumeFact[] {
  if (volumeOf(service.spec, '') === null) return []
  const names = new Set(slotsWithData(service).flatMap(slot => volumeNamesOf(service, slot)))
  return namedVolumesOf(service.spec.task.mounts).some(source => source.includes('{{'))
    ? [...facts.volumes.values()].filter(copy => names.has(copy.name) || lastUseMs(service, copy) > 0)
    : [...names].flatMap(name => [...facts.volumesNamed(name).values()])
}

/** By node ID: when the service last started a task there, or 0. */
function nodesWithData(facts: ClusterFacts, service: ServiceFact): Map<string, number> {
  const nodes = new Map<string, number>()
  if (volumeOf(service.spec, '') === null) return nodes
  const add = (node: string, atMs: number): unknown => nodes.set(node, Math.max(nodes.get(node) ?? 0, atMs))
  for (const copy of copiesFor(facts, service)) add(copy.node, lastUseMs(service, copy))
  for (const { createdAt, node } of facts.tasksOf(service.id).values()) add(node, createdAt)
  return nodes
}

/** @param keeper the task that had the volumes of the slot last */
export function locate(source: VolumeSource, service: ServiceFact, slot: string, keeper: TaskFact | null): Location {
  const key = slotKey(service.id, slot)
  const { external, local } = copiesOf(source, service, slot)
  const found = { homes: [], spares: [], apart: [], local, external }
  const required = local.filter(copies => !isSharedName(service, slot, copies[0]!.name))
  const isComplete = ({ node }: VolumeFact): boolean =>
    required.every(copies => copies.some(copy => copy.node === node))
  const own = ownCopy(local.flat(), key, keeper)
  if (own !== undefined && isComplete(own)) return { ...found, homes: [own] }
  if (required.length > 0) {
    const complete = required[0]!.filter(isComplete)
    return complete.length === 0 ? { ...found, apart: required } : { ...found, homes: highestRanked(complete) }
  }
  // Without a row, only the last task shows where the data is: the row may be in transit, or have a name that depends
  // on the node or the task.
  const names = volumeNamesOf(service, slot)
  const name = volumeOf(service.spec, slot, n => !external.some(copies => copies[0]!.name === names[n]))
  const node = source.nodes.get(keeper?.node ?? '')
  const isKept = name !== null && node !== undefined && keeper!.isVolumeRemoved !== true
    && !isGivenUp(service, node, keeper!.createdAt)
  return { ...found, spares: local.flat(), homes: isKept ? [{ name, node: node.id }] : [] }
}

/** The copy that was used last shows which kind a name is. A copy on a node that is not known may be about to return. */
function copiesOf({ nodes, volumesNamed }: VolumeSource, service: ServiceFact,
  slot: string): Pick<Location, 'external' | 'local'> {
  const [local, external]: [Copies[], Copies[]] = [[], []]
  const mounts = localVolumeMounts(service.spec.task.mounts)
  for (const [n, name] of volumeNamesOf(service, slot).entries()) {
    // A mount with driver options or the label states the storage itself.
    const isStated = mounts[n]!.driverOptions !== undefined || mounts[n]!.labels?.[STORAGE_LABEL] !== undefined
    const kindOf = ({ storage }: VolumeFact): Storage | undefined => isStated ? undefined : storage
    const copies = [...volumesNamed(name).values()]
      .filter(copy => kindOf(copy) !== undefined || !isGivenUp(service, nodes.get(copy.node), lastUseMs(service, copy)))
      .sort((a, b) => compareText(a.node, b.node))
    if (copies.length === 0) continue
    const kinds = newestOf(copies, slotKey(service.id, slot)).map(kindOf)
    const kind = kinds.includes(undefined) ? undefined : kinds.includes('shared') ? 'shared' : 'disposable'
    const list = kind === undefined ? local : external
    list.push(copies.filter(copy => kindOf(copy) === kind))
  }
  // Older nodes do not have the table, and all nodes must decide alike.
  const isKnown = local.length + external.length === 0
    || [...nodes.values()].every(node => supports(node, 'volumeRows'))
  return isKnown ? { local, external } : { local: [], external: [] }
}

/** When any slot of the service last started a task on the copy; 0: never. */
export function lastUseMs({ id }: Pick<ServiceFact, 'id'>, { uses }: VolumeFact): number {
  const prefix = slotKey(id, '')
  return Math.max(0, ...Object.entries(uses).flatMap(([key, atMs]) => key.startsWith(prefix) ? atMs : []))
}

/** The volume that was used last ranks highest, and a blank one lowest. */
export const rankOf = ({ isBlank, uses }: VolumeFact): number =>
  isBlank === true ? -1 : Math.max(0, ...Object.values(uses))

function highestRanked(copies: Copies): Copies {
  const best = Math.max(...copies.map(rankOf))
  return copies.filter(copy => rankOf(copy) === best)
}

/** The copy that a slot used last, or else those that rank highest. @param key slotKey() */
export function newestOf(copies: Copies, key: string): Copies {
  const used = lastUsedBy(copies, key)
  return used === undefined ? highestRanked(copies) : [used]
}

/** The volume that a slot used last. Its task rows show that, unless those of a later task were lost. */
function ownCopy(copies: Copies, key: string, keeper: TaskFact | null): VolumeFact | undefined {
  const kept = copies.find(({ node }) => node === keeper?.node)
  const used = lastUsedBy(copies, key)
  if (keeper === null || kept === undefined) return used
  return used !== undefined && !isLive(keeper) && used.uses[key]! > keeper.stateAt ? used : kept
}

/** @param key slotKey() */
export function lastUsedBy(copies: Copies, key: string): VolumeFact | undefined {
  return copies.filter(({ uses }) => key in uses).sort((a, b) => b.uses[key]! - a.uses[key]!)[0]
}
