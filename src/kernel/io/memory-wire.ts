// A wire in memory, between two ports of memory-port.ts.

/** What stands ready to be received at one end of a wire. */
export type Delivery = {
  octets: Uint8Array
  /** Of a datagram: its sender, TOS octet and flow. */
  source: number
  tos: number
  flow: number
  /** Of a frame: the virtio header in front of it, zeros when there is none. */
  vnetHeader?: Uint8Array
}

/** A bounded queue between two ports. */
export class MemoryQueue {
  protected readonly waiting: Delivery[] = []
  readonly #max: number

  constructor(max = 4096) {
    this.#max = max
  }

  get length(): number {
    return this.waiting.length
  }

  /** Returns false when the queue is full. */
  push(delivery: Delivery): boolean {
    if (this.waiting.length >= this.#max) return false
    this.waiting.push(delivery)
    return true
  }

  shift(): Delivery | undefined {
    return this.waiting.shift()
  }
}
