// Whether this node is in contact with most of the cluster. Only then may it permanently take a slot from an absent
// node. In a partition each side believes that the other is gone, and nodes are declared dead one at a time, so an
// isolated node sees an apparent majority for a while. What counts is therefore which nodes were heard from, and not
// which have not been declared dead yet.
//
// In a large cluster, hearing from half of the nodes for each claim would involve every pair of them. So replies from
// nearly all of a random sample count too. The sample is so large that a minority practically never contains it.
import { hashText } from '../../tables/hash.ts'
import { isRunning, type NodeFact } from '../facts.ts'

/** Longer than a node needs to see all live nodes again after a partition. */
export const STEADY_MS = 5000
/** The chance that a minority contains enough of a sample. It equals that of two different tables having the same hash. */
const SAMPLE_RISK = 2 ** -64
/** So many nodes of a sample need not reply. */
export const SAMPLE_SPARES = 4

/**
 * How many nodes of a sample must reply.
 * @param pool the number of other nodes from which it is drawn
 */
export function repliesNeeded(nodes: number, pool: number): number {
  const othersInMinority = Math.floor(nodes / 2) - 1
  let needed = 0
  // The chance that so many given nodes are all in the minority, times the number of such sets in the sample.
  for (let risk = 1; risk > SAMPLE_RISK && needed < pool; needed += 1) {
    risk *= (othersInMinority - needed) / (pool - needed) * (needed + 1 + SAMPLE_SPARES) / (needed + 1)
  }
  return needed
}

/** This node's contact with the others at one moment. */
export class Majority {
  readonly #self: string
  readonly #source: Iterable<NodeFact>
  readonly #nowMs: number
  #read: readonly NodeFact[] | undefined
  #isMostSteady: boolean | undefined
  #steady: readonly NodeFact[] | undefined
  #drawn: readonly NodeFact[] | undefined

  /** @param nodes read once, on first use */
  constructor(nodes: Iterable<NodeFact>, self: string, nowMs: number) {
    this.#self = self
    this.#source = nodes
    this.#nowMs = nowMs
  }

  /** Excludes the nodes that announced that they are leaving. */
  get #nodes(): readonly NodeFact[] {
    return this.#read ??= [...this.#source].filter(node => node.contact?.hasLeft !== true)
  }

  /** Whether any node is absent. A suspected node counts as absent. */
  get isAnyMissing(): boolean {
    return !this.#nodes.every(node => this.#isHere(node))
  }

  /** The IDs of the absent nodes; empty if this node has no contact with any other. */
  get away(): string[] {
    if (this.#nodes.every(node => node.contact === undefined)) return []
    return this.#nodes.filter(node => !node.isAlive).map(({ id }) => id)
  }

  /** Whether a majority appears to be present. A cluster of two has none if one node is missing. */
  get isSeen(): boolean {
    return this.#isMost(this.#nodes, node => this.#isHere(node))
  }

  /** Whether a majority is seen, or the cluster has at most two nodes and so can have none while one is missing. */
  get isAllThereCanBe(): boolean {
    return this.#nodes.length <= 2 || this.isSeen
  }

  /** Whether the cluster has one other node, which is suspended while this one works. That rules out a partition. */
  get isPartnerSuspended(): boolean {
    return this.#nodes.length === 2
      && this.#nodes.every(node => node.id === this.#self ? isRunning(node) : node.hasDiskFault === true)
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

  /** Whether a steady majority has been heard from since `sinceMs`. */
  isHeardSince(sinceMs: number): boolean {
    if (!this.isSteady) return false
    const countIn = (nodes: readonly NodeFact[]): number => nodes.filter(node => isHeard(node, sinceMs)).length
    const heard = countIn(this.#steadyOthers)
    const self = Number(this.#nodes.some(({ id }) => id === this.#self))
    if ((heard + self) * 2 > this.#nodes.length) return true
    const needed = this.#repliesNeeded
    return heard >= needed && countIn(this.#sample) >= needed
  }

  /** The IDs of the nodes whose replies would count for isHeardSince(). */
  unheardSince(sinceMs: number, among: 'sample' | 'all'): string[] {
    const nodes = among === 'sample' ? this.#sample : this.#steadyOthers
    return nodes.filter(node => !isHeard(node, sinceMs)).map(({ id }) => id)
  }

  get #steadyOthers(): readonly NodeFact[] {
    return this.#steady ??= this.#nodes.filter(node => node.id !== this.#self && this.#isSteady(node))
  }

  get #repliesNeeded(): number {
    return repliesNeeded(1 + this.#nodes.filter(({ id }) => id !== this.#self).length, this.#steadyOthers.length)
  }

  /** Node IDs are random, so their hashes are independent of any partition. The sample does not depend on who replies. */
  get #sample(): readonly NodeFact[] {
    return this.#drawn ??= this.#steadyOthers.map(node => ({ node, rank: hashText(`${this.#self} ${node.id}`) }))
      .sort((a, b) => a.rank - b.rank).slice(0, this.#repliesNeeded + SAMPLE_SPARES).map(({ node }) => node)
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

function isHeard({ contact }: NodeFact, sinceMs: number): boolean {
  return contact === undefined || contact.heardMs > sinceMs
}
