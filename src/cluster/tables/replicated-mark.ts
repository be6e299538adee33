// The stamp up to which a majority of the nodes has had this node's rows of the tables without owners. If the cluster
// later lacks such a row, it was deleted; a newer row may never have left this node.

export class ReplicatedMark {
  #ms: number
  /** By node ID, for the peers that are above the mark. */
  readonly #peers = new Map<string, number>()

  constructor(ms: number) {
    this.#ms = ms
  }

  get ms(): number {
    return this.#ms
  }

  /** A majority of the managers has stored a row with this stamp. */
  raise(ms: number): void {
    this.#ms = Math.max(this.#ms, ms)
  }

  /**
   * A peer has the same rows.
   * @param newestMs the latest of their stamps
   * @param members how many nodes the cluster has
   * @returns whether the mark has moved
   */
  confirm(node: string, newestMs: number, members: number): boolean {
    if (newestMs <= this.#ms) return false
    this.#peers.set(node, newestMs)
    const ms = [...this.#peers.values()].sort((a, b) => b - a)[Math.max(members >> 1, 1) - 1]
    if (ms === undefined || ms <= this.#ms) return false
    this.#ms = ms
    for (const [peer, peerMs] of this.#peers) if (peerMs <= ms) this.#peers.delete(peer)
    return true
  }
}
