// Places a slot by the volumes that the nodes have published. Unlike task rows, these outlive the service.
import { compareText } from '../../../base/text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { supports } from '../../features/level.ts'
import type { NodeFact, ServiceFact, TaskFact } from '../facts.ts'
import { isLive } from '../slots.ts'
import { fits } from '../spec/constraints.ts'
import type { VolumeFact } from '../volume-rows.ts'
import type { BlockedServices } from './blocked.ts'
import type { VolumesOn } from './node-removal.ts'
import type { Placement } from './placement.ts'
import { slotKey } from './vacancies.ts'
import { isSharedName, volumeNamesOf } from './volume-names.ts'

type Choice = { node: string | null; reason: string }

const nameTopic = (name: string): string => `volumes named ${name}`
const nodeTopic = (node: string): string => `volumes on ${node}`

export class VolumeMap {
  /** By volumeKey(). */
  readonly #volumes = new WatchedMap<VolumeFact>()
  readonly #byNode = this.#volumes.index(({ node }) => node)
  readonly #named = this.#volumes.index(({ name }) => name)
  readonly #nodes: ReadonlyMap<string, NodeFact>
  readonly #placement: Placement
  readonly #blocked: BlockedServices

  constructor(nodes: ReadonlyMap<string, NodeFact>, placement: Placement, blocked: BlockedServices) {
    this.#nodes = nodes
    this.#placement = placement
    this.#blocked = blocked
  }

  readonly volumesOn: VolumesOn = node => {
    this.#blocked.recordRead(nodeTopic(node))
    return this.#byNode(node)
  }

  /** Returns the ids of the blocked services that depend on the volume. */
  setVolume(key: string, volume: VolumeFact | undefined): string[] {
    const versions = [this.#volumes.get(key), volume].filter(one => one !== undefined)
    this.#volumes.put(key, volume)
    return versions
      .flatMap(({ name, node }) => [nameTopic(name), nodeTopic(node)])
      .flatMap(topic => this.#blocked.readersOf(topic))
  }

  /**
   * The node for the next task of a slot, which is then counted, or why the slot waits. Null if no volume decides.
   * @param keeper the task that had the volumes of the slot last
   */
  place(service: ServiceFact, slot: string, keeper: TaskFact | null): Choice | null {
    const byName = volumeNamesOf(service, slot)
      .map(name => this.#copiesOf(service, name))
      .filter(copies => copies.length > 0)
    // Older nodes do not have the table, and all nodes must decide alike.
    if (byName.length === 0 || ![...this.#nodes.values()].every(node => supports(node, 'volumeRows'))) return null
    const all = byName.flat()
    const required = byName.filter(copies => !isSharedName(service, slot, copies[0]!.name))
    const isComplete = ({ node }: VolumeFact): boolean =>
      required.every(copies => copies.some(copy => copy.node === node))
    const own = ownCopy(all, slotKey(service.id, slot), keeper)
    if (own !== undefined && isComplete(own)) return this.#stayWith(service, own)
    if (required.length === 0) return this.#takeSpare(service, slot, all)
    const complete = required[0]!.filter(isComplete)
    if (complete.length === 0) return { node: null, reason: this.#whyApart(required) }
    const bestRank = Math.max(...complete.map(rankOf))
    const best = complete.filter(copy => rankOf(copy) === bestRank)
    return this.#choose(service, slot, best) ?? this.#stayWith(service, best[0]!)
  }

  /**
   * A constraint that excludes a node gives up its volumes. A node that is not known may be about to return. A task that
   * a node rejects can leave a blank volume there.
   */
  #copiesOf({ id, spec }: ServiceFact, name: string): VolumeFact[] {
    this.#blocked.recordRead(nameTopic(name))
    return [...this.#named(name).values()]
      .filter(({ node }) => !this.#nodes.has(node) || fits(spec.task, this.#nodes.get(node)!))
      .filter(({ isBlank, node }) => isBlank !== true || !this.#placement.isTired(id, node))
      .sort((a, b) => compareText(a.node, b.node))
  }

  #stayWith(service: ServiceFact, { name, node }: VolumeFact): Choice {
    const reason = `volume "${name}" is on node ${node}, which is not listed; `
      + this.#placement.otherVolumesWarning({ id: node, name: node }, name)
      + `to start elsewhere without its data, run \`tapmesh node rm -f ${node}\``
    return this.#placement.stayWithVolume(service, node, name) ?? { node: null, reason }
  }

  /** Among replicas that share a name, a new slot prefers a volume that no other slot has, but does not wait for it. */
  #takeSpare(service: ServiceFact, slot: string, copies: readonly VolumeFact[]): Choice | null {
    const prefix = slotKey(service.id, '')
    const spare = copies.filter(
      ({ node, uses }) =>
        !this.#placement.hasTask(service, node) && !Object.keys(uses).some(key => key.startsWith(prefix)),
    )
    return this.#choose(service, slot, spare)
  }

  #choose(service: ServiceFact, slot: string, copies: readonly VolumeFact[]): Choice | null {
    const choice = this.#placement.choose(service, slot, new Set(copies.map(({ node }) => node)))
    return choice.node === null ? null : choice
  }

  #whyApart(required: readonly (readonly VolumeFact[])[]): string {
    const places = required.map(
      copies => `"${copies[0]!.name}" on ${copies.map(({ node }) => this.#nodes.get(node)?.name ?? node).join(', ')}`,
    )
    return (
      `no node has all of its volumes (${places.join('; ')}); `
      + 'move them to one node, or choose a node with a constraint to start without the others'
    )
  }
}

/** The volume that was used last ranks highest, and a blank one lowest. */
const rankOf = ({ isBlank, uses }: VolumeFact): number => (isBlank === true ? -1 : Math.max(0, ...Object.values(uses)))

/** The volume that a slot used last. Its task rows show that, unless those of a later task were lost. */
function ownCopy(copies: readonly VolumeFact[], key: string, keeper: TaskFact | null): VolumeFact | undefined {
  const kept = copies.find(({ node }) => node === keeper?.node)
  const used = lastUsedBy(copies, key)
  if (keeper === null || kept === undefined) return used
  return used !== undefined && !isLive(keeper) && used.uses[key]! > keeper.stateAt ? used : kept
}

/** @param key slotKey() */
export function lastUsedBy(copies: readonly VolumeFact[], key: string): VolumeFact | undefined {
  return copies.filter(({ uses }) => key in uses).sort((a, b) => b.uses[key]! - a.uses[key]!)[0]
}
