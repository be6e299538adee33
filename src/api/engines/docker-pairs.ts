// Docker asks for the IPv4 and then the IPv6 address of a container in two calls that do not name the container. The
// second address follows from the first, so in each dual-stack network only one container is between them at a time.

/** The engine has died, or it does not use IPv6 and has failed to create the endpoint. */
const PAIR_TIMEOUT_MS = 5000

type Pending = { address?: string; end(): void }

export class AddressPairs {
  /** By network name. */
  readonly #pending = new Map<string, Pending & Readonly<{ ended: Promise<void> }>>()

  /** Calls `hold` in its turn. @returns the IPv4 address */
  async begin(network: string, hold: () => Promise<string>): Promise<string> {
    while (this.#pending.has(network)) await this.#pending.get(network)!.ended
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    let timer: NodeJS.Timeout | undefined
    const pending: Pending & { ended: Promise<void> } = { ended, end: () => {
      clearTimeout(timer)
      this.#pending.delete(network)
      resolve()
    } }
    this.#pending.set(network, pending)
    try {
      pending.address = await hold()
    } catch (error) {
      pending.end()
      throw error
    }
    timer = setTimeout(pending.end, PAIR_TIMEOUT_MS).unref()
    return pending.address
  }

  /** The IPv4 address of the container whose turn it is. */
  current(network: string): string | undefined {
    return this.#pending.get(network)?.address
  }

  /** Ends the turn of the container with this IPv4 address, if it has one. */
  end(address: string, network?: string): void {
    for (const [name, one] of this.#pending) if (one.address === address && name === (network ?? name)) one.end()
  }
}
