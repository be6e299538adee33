// Whether most of the cluster is with this node. Only then may it take a slot for good from a node
// that is not here: on both sides of a split somebody believes that the others are gone, and they
// are called dead one after the other, so that a lonely node believes in a majority for a while.
// Hence what counts is who was heard, not who has not been given up yet.
import { isRunning, type NodeFact } from '../facts.ts'

/** After a split it takes less until a node sees again everybody who is there. */
export const STEADY_MS = 5000

/** How this node is with the others, at one moment. */
export class Majority {
  readonly #self: string
  readonly #source: Iterable<NodeFact>
  readonly #nowMs: number
  #read: readonly NodeFact[] | undefined
  #isMostSteady: boolean | undefined

  /** @param nodes read once, at the first question */
  constructor(nodes: Iterable<NodeFact>, self: string, nowMs: number) {
    this.#self = self
    this.#source = nodes
    this.#nowMs = nowMs
  }

  /** Without those who said goodbye. */
  get #nodes(): readonly NodeFact[] {
    return this.#read ??= [...this.#source].filter(node => node.contact?.hasLeft !== true)
  }

  /** Somebody is not here, or perhaps not: a suspect counts as lost. */
  get isAnyMissing(): boolean {
    return !this.#nodes.every(node => this.#isHere(node))
  }

  /** Ids of those who are not here, if this node hears anybody at all. */
  get away(): string[] {
    if (this.#nodes.every(node => node.contact === undefined)) return []
    return this.#nodes.filter(node => !node.isAlive).map(({ id }) => id)
  }

  /** As it seems. Two nodes have none when one is missing. */
  get isSeen(): boolean {
    return this.#isMost(this.#nodes, node => this.#isHere(node))
  }

  /** A majority is seen, or there never is one when a node is missing: of two. */
  get isAllThereCanBe(): boolean {
    return this.#nodes.length <= 2 || this.isSeen
  }

  /**
   * A majority has been here without a pause: a node that returns from a partition hears some nodes before it learns that
   * the others live too. In a large cluster only some send it keepalives, and a majority of those must be here as well.
   */
  get isSteady(): boolean {
    const isSteady = (node: NodeFact): boolean => this.#isSteady(node)
    return this.#isMostSteady ??= this.#isMost(this.#nodes, isSteady)
      && this.#isMost(this.#nodes.filter(node => node.id === this.#self || node.contact?.isNear === true), isSteady)
  }

  /** A steady majority has been heard since then. */
  isHeardSince(sinceMs: number): boolean {
    const hasSpoken = (node: NodeFact): boolean =>
      node.id === this.#self || node.contact === undefined || node.contact.heardMs > sinceMs
    return this.isSteady && this.#isMost(this.#nodes, node => this.#isSteady(node) && hasSpoken(node))
  }

  /** The same, with further nodes that count as down. */
  including(ids: readonly string[]): Majority {
    if (ids.length === 0) return this
    const absent = ids.map((id): NodeFact =>
      ({ id, name: id, role: 'worker', isAlive: false, availability: 'active', labels: {} }))
    return new Majority([...this.#nodes, ...absent], this.#self, this.#nowMs)
  }

  #isSteady(node: NodeFact): boolean {
    return node.id === this.#self
      || (this.#isHere(node) && (node.contact === undefined || node.contact.steadySinceMs <= this.#nowMs - STEADY_MS))
  }

  #isHere(node: NodeFact): boolean {
    return node.id === this.#self || (isRunning(node) && node.contact?.isDoubtful !== true)
  }

  #isMost(nodes: readonly NodeFact[], holds: (node: NodeFact) => boolean): boolean {
    return nodes.filter(holds).length * 2 > nodes.length
  }
}
