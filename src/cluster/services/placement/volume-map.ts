// Chooses a node for a slot among those that its volumes allow (volume-rule.ts), or explains why the slot waits.
import { WatchedMap } from '../../../base/watched-map.ts'
import type { NodeFact, ServiceFact } from '../facts.ts'
import { lostVolumeText, type VolumeFact } from '../volume-rows.ts'
import type { BlockedServices } from './blocked.ts'
import { homeOf, type SlotState } from './claims.ts'
import { shortList } from './minority.ts'
import type { VolumesOn } from './node-removal.ts'
import type { Placement } from './placement.ts'
import { volumeOf, volumeTaskOf } from './volume-homes.ts'
import { isSharedName, volumeNamesOf } from './volume-names.ts'
import { type Copies, type Home, lastUseMs, locate, type Location } from './volume-rule.ts'

type Choice = { node: string | null; reason: string }

const nameTopic = (name: string): string => `volumes named ${name}`
const nodeTopic = (node: string): string => `volumes on ${node}`

/** The first of the volumes that a node does not have. */
const lackOn = (node: string, volumes: readonly Copies[]): Copies | undefined =>
  volumes.find(copies => !copies.some(copy => copy.node === node))

export class VolumeMap {
  /** By volumeKey(). Unlike task rows, these outlive the service. */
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
   * @param moves only a volume keeps the slot on its node
   */
  place(service: ServiceFact, state: SlotState, moves: boolean): Choice | null {
    const { slot } = state
    if (volumeOf(service.spec, slot) === null) return null
    const { apart, external, homes, local, spares } = this.#locate(service, state)
    if (apart.length > 0) return { node: null, reason: this.#whyApart(apart) }
    // A node without a shared volume would create an empty one of that name.
    const shared = external.filter(copies => copies[0]!.storage === 'shared')
    const isUsable = ({ node }: Home): boolean => lackOn(node, shared) === undefined
    const lost = local.flat().filter(({ isLost }) => isLost === true)
    const isWhole = ({ node }: Home): boolean => !lost.some(copy => copy.node === node)
    const spare = this.#takeSpare(service, slot, spares.filter(isUsable).filter(isWhole))
    if (spare !== null) return spare
    if (homes.length === 0) return this.#chooseWith(service, state, moves, external, shared)
    const usable = homes.filter(isUsable)
    const whole = usable.filter(isWhole)
    if (whole.length > 0)
      return (whole.length > 1 ? this.#choose(service, slot, whole) : null)
        ?? this.#noteCopies(service, slot, local, this.#stayWith(service, whole[0]!), usable)
    const missing = lost.find(({ node }) => node === usable[0]?.node)
    if (missing !== undefined)
      return this.#noteCopies(service, slot, local, this.#waitForData(service, missing), usable)
    const { name, node } = homes[0]!
    return { node: null, reason: `volume "${name}" is on ${this.#nameOf(node)}, which lacks shared volume `
      + `"${lackOn(node, shared)![0]!.name}"; create that volume there` }
  }

  /** The name of a volume that keeps a slot from some of the nodes; null: there is none. */
  pinOf(service: ServiceFact, state: SlotState): string | null {
    if (volumeOf(service.spec, '') === null) return null
    const candidates = this.#placement.candidatesFor(service)
    const everywhere = this.#locate(service, state).external
      .filter(copies => candidates.every(node => lackOn(node, [copies]) === undefined))
    const names = volumeNamesOf(service, state.slot)
    return volumeOf(service.spec, '{{.Task.Slot}}', n => !everywhere.some(copies => copies[0]!.name === names[n]))
  }

  /** A task that a node rejects can leave a blank volume there. */
  #locate(service: ServiceFact, state: SlotState): Location {
    const volumesNamed = (name: string): ReadonlyMap<string, VolumeFact> => {
      this.#blocked.recordRead(nameTopic(name))
      return new Map([...this.#named(name)]
        .filter(([, { isBlank, node }]) => isBlank !== true || !this.#placement.isTired(service.id, node)))
    }
    return locate({ nodes: this.#nodes, volumesNamed }, service, state.slot, volumeTaskOf(service, state))
  }

  /** A slot with no data on a node needs its shared volumes, and prefers a node that has its disposable ones too. */
  #chooseWith(service: ServiceFact, state: SlotState, moves: boolean, external: readonly Copies[],
    shared: readonly Copies[]): Choice | null {
    const placement = this.#placement
    const candidates = placement.candidatesFor(service)
    const home = moves ? null : homeOf(service, state)
    let reason = ''
    for (const wanted of [external, shared]) {
      const holders = wanted.map(copies => new Set(copies.map(({ node }) => node)))
      const nodes = candidates.filter(node => holders.every(ids => ids.has(node)))
      if (nodes.length === candidates.length) return null
      if (home !== null && nodes.includes(home) && placement.stay(service, home) !== null)
        return { node: home, reason: '' }
      const choice = placement.choose(service, state.slot, new Set(nodes))
      if (choice.node !== null) return choice
      reason = nodes.length > 0 ? `${choice.reason}; ` : ''
    }
    const copies = candidates.map(node => lackOn(node, shared)).find(lack => lack !== undefined)!
    return { node: null, reason: `${reason}shared volume "${copies[0]!.name}" exists only on ${this.#namesOf(copies)}; `
      + 'create it with the same options on another node' }
  }

  /** A user who has moved a volume needs to know that the slot has not followed it, and what would happen. */
  #noteCopies(service: ServiceFact, slot: string, [copies = []]: readonly Copies[], choice: Choice,
    homes: readonly Home[]): Choice {
    if (choice.node !== null || this.#nodes.get(homes[0]!.node)?.isRestarting === true) return choice
    const others = copies.filter(({ isBlank, name, node }) =>
      isBlank !== true && !isSharedName(service, slot, name)
      && !homes.some(home => home.node === node) && this.#placement.candidatesFor(service).includes(node)
    )
    return others.length === 0 ? choice
      : { ...choice, reason: `${choice.reason}; the slot then uses the other copy, on ${this.#namesOf(others)}` }
  }

  #stayWith(service: ServiceFact, { name, node }: Home): Choice {
    if (this.#nodes.has(node)) return this.#placement.stayWithVolume(service, this.#nodes.get(node)!, name)
    return { node: null, reason: `volume "${name}" is on node ${node}, which is not listed; `
      + this.#placement.otherVolumesWarning({ id: node, name: node }, name)
      + `to start elsewhere without its data, run \`tapmesh node rm -f ${node}\`` }
  }

  /** The commands that end the wait must run on the node. */
  #waitForData(service: ServiceFact, copy: Home): Choice {
    const node = this.#nodes.get(copy.node)
    if (node?.isAlive !== true) return this.#stayWith(service, copy)
    return { node: null, reason: lostVolumeText(copy.name, node.name) }
  }

  /** Among replicas that share a name, a new slot prefers a volume that no other slot has, but does not wait for it. */
  #takeSpare(service: ServiceFact, slot: string, copies: Copies): Choice | null {
    const spare = copies.filter(copy => !this.#placement.hasTask(service, copy.node) && lastUseMs(service, copy) === 0)
    return spare.length === 0 ? null : this.#choose(service, slot, spare)
  }

  #choose(service: ServiceFact, slot: string, homes: readonly Home[]): Choice | null {
    const choice = this.#placement.choose(service, slot, new Set(homes.map(({ node }) => node)))
    return choice.node === null ? null : choice
  }

  #whyApart(volumes: readonly Copies[]): string {
    const places = volumes.map(copies => `"${copies[0]!.name}" on ${this.#namesOf(copies)}`)
    return `no node has all of its volumes (${places.join('; ')}); `
      + 'move them to one node, or choose a node with a constraint to start without the others'
  }

  #nameOf(node: string): string {
    return this.#nodes.get(node)?.name ?? node
  }

  #namesOf(copies: Copies): string {
    return shortList(copies.map(({ node }) => this.#nameOf(node)).sort())
  }
}
