// Applies injected faults to gossip and to calls between nodes. A partition cuts them, and a fault with `mesh` set also
// loses, duplicates and delays gossip datagrams.
import type { Cancel, Clock } from '../../../base/clock.ts'
import type { Cables } from '../../../cluster/mesh/cables.ts'
import {
  countMet, DELAYED, DOUBLED, type Fault, FULL, isDoubled, isLost, LOST, PASSED, waitMicros,
} from '../../../path/faults/fault.ts'

/** How many gossip datagrams may be delayed at once. */
export const GOSSIP_WAITING_MAX = 4096

export type GossipFault = Readonly<{
  fault: Fault
  /** The addresses of the nodes that it applies to; null for all. */
  hosts: ReadonlySet<string> | null
  isPartition: boolean
}>

export class GossipFaults implements Cables {
  #faults: readonly GossipFault[] = []
  readonly #waiting = new Set<Cancel>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  set(faults: readonly GossipFault[]): void {
    this.#faults = faults
  }

  isCut(host: string): boolean {
    return this.#faults.some(one => one.isPartition && isFor(one, host))
  }

  carry(host: string, send: () => void): void {
    let copies = 1
    let micros = 0
    for (const one of this.#faults) {
      if (!isFor(one, host)) continue
      const { fault } = one
      const met = countMet(fault)
      if (isLost(fault, met)) return void (fault.counts[LOST]! += 1)
      const isTwice = isDoubled(fault, met)
      // The rate limit applies only to the tunnel.
      const more = waitMicros(fault, met, 0, 0)
      if (more > 0 && this.#waiting.size + copies >= GOSSIP_WAITING_MAX) {
        return void (fault.counts[FULL]! += 1)
      }
      copies += +isTwice
      micros += more
      fault.counts[DOUBLED]! += +isTwice
      fault.counts[DELAYED]! += +(more > 0)
      fault.counts[PASSED]! += 1
    }
    for (; copies > 0; copies--) {
      if (micros > 0) this.#hold(send, micros / 1000)
      else send()
    }
  }

  /** Discards the delayed datagrams. */
  close(): void {
    for (const cancel of this.#waiting) cancel()
    this.#waiting.clear()
  }

  #hold(send: () => void, ms: number): void {
    const cancel = this.#clock.after(ms, () => {
      this.#waiting.delete(cancel)
      send()
    })
    this.#waiting.add(cancel)
  }
}

function isFor({ hosts }: GossipFault, host: string): boolean {
  return hosts === null || hosts.has(host)
}
