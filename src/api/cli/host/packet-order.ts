// Sorts the packets of several nodes as they stream in. Each is held briefly, so that an earlier packet that arrives
// later can still precede it.

export class PacketOrder<T extends { readonly wallMs: number }> {
  readonly #holdMs: number
  /** Sorted by capture time, each with its arrival time. */
  #waiting: { packet: T; cameMs: number }[] = []

  constructor(holdMs: number) {
    this.#holdMs = holdMs
  }

  /** @param nowMs monotonic */
  add(packets: readonly T[], nowMs: number): void {
    if (packets.length === 0) return
    for (const packet of packets) this.#waiting.push({ packet, cameMs: nowMs })
    // The sort is linear for the part that is already in order.
    this.#waiting.sort((one, other) => one.packet.wallMs - other.packet.wallMs)
  }

  /** Removes and returns all packets up to the last one that has been held long enough. */
  take(nowMs: number): T[] {
    const last = this.#waiting.findLastIndex(({ cameMs }) => nowMs - cameMs >= this.#holdMs)
    return this.#waiting.splice(0, last + 1).map(({ packet }) => packet)
  }

  /** Removes and returns all packets, when no more will arrive. */
  rest(): T[] {
    return this.take(Infinity)
  }
}
