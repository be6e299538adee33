// A wire in memory that loses and reorders, by a seeded generator, so that a failing run can be repeated.
import type { Random32 } from '../../base/prng.ts'
import { type Delivery, MemoryQueue } from './memory-wire.ts'

export type WireFaults = {
  random: Random32
  lossPercent: number
  reorderPercent: number
  /** Datagrams of one sender and flow keep their order, as on routes that choose by source port. */
  keepsFlows: boolean
}

/** How many others one early delivery may pass. */
const PASSED_MAX = 3

export class FaultyQueue extends MemoryQueue {
  readonly #faults: WireFaults | undefined
  lost = 0
  overflowed = 0
  /** Deliveries that passed at least one that was sent before. */
  reordered = 0

  constructor(max?: number, faults?: WireFaults) {
    super(max)
    this.#faults = faults
  }

  /** What the wire loses was sent all the same. */
  override push(delivery: Delivery): boolean {
    const faults = this.#faults
    if (faults !== undefined && faults.random() % 100 < faults.lossPercent) {
      this.lost += 1
      return true
    }
    if (!super.push(delivery)) {
      this.overflowed += 1
      return false
    }
    if (faults === undefined || faults.random() % 100 >= faults.reorderPercent) return true
    this.waiting.pop()
    const passed = this.#passable(delivery, faults.keepsFlows)
    if (passed > 0) this.reordered += 1
    this.waiting.splice(this.waiting.length - passed, 0, delivery)
    return true
  }

  /** How many of the last deliveries this one may pass. */
  #passable(delivery: Delivery, keepsFlows: boolean): number {
    let passed = 0
    while (passed < PASSED_MAX) {
      const other = this.waiting.at(-1 - passed)
      if (other === undefined) break
      const isSameFlow = other.source === delivery.source && other.flow === delivery.flow
      if (keepsFlows && isSameFlow) break
      passed += 1
    }
    return passed
  }
}
