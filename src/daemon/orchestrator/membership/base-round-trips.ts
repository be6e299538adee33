// Estimates the round trips to other nodes without this node's own queue, for the queue target of the packet workers.
//
// Gossip waits in the same qdisc as the tunnel, so a target that followed the current round trip would raise itself.

/** The estimate is the lowest of this many samples. */
export const SAMPLES_MAX = 12
/** A node that sent less between two samples had no queue, so the new sample replaces the older ones. */
export const QUIET_BYTES = 128 << 10
/** Shorter round trips do not change the target. Leaving them out spares the workers of a LAN all updates. */
const ROUND_TRIP_MS_MIN = 8

export class BaseRoundTrips {
  /** By address, the newest last. */
  #samples = new Map<string, number[]>()
  #sentBytes = 0

  /**
   * Returns whole milliseconds by address.
   * @param measured the current round trips in milliseconds, by address
   * @param sentBytes the total that the tunnels have sent
   */
  update(measured: ReadonlyMap<string, number>, sentBytes: number): Map<string, number> {
    const wasQuiet = Math.abs(sentBytes - this.#sentBytes) < QUIET_BYTES
    this.#sentBytes = sentBytes
    this.#samples = new Map([...measured].map(([address, ms]) => {
      const earlier = wasQuiet ? [] : this.#samples.get(address) ?? []
      return [address, [...earlier, Math.round(ms)].slice(-SAMPLES_MAX)]
    }))
    const lowest = [...this.#samples].map(([address, samples]) => [address, Math.min(...samples)] as const)
    return new Map(lowest.filter(([, ms]) => ms >= ROUND_TRIP_MS_MIN))
  }
}
