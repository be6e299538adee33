// Keeps a backend that has left a VIP in this host's forwarding tables, with weight 0, until this host's connections
// to it have ended or its endpoint is gone. Only a client's host has the state of a connection, so each host does this
// by itself, and nothing is gossiped.
import { WatchedMap } from '../../base/watched-map.ts'
import type { VirtualService } from '../forwarding/values.ts'

/** The backends that have left one VIP. `service` is its last definition, for when the VIP itself is gone. */
type Leaving = { service: VirtualService; backends: Map<string, { isInWorker: boolean }> }

export class Draining {
  /** By address: the VIPs with the backends that take new connections. */
  readonly wanted = new WatchedMap<VirtualService>()
  readonly #services: WatchedMap<VirtualService>
  /** By the address of the VIP. */
  readonly #leaving = new Map<string, Leaving>()

  /** @param services gets `wanted`, with the draining backends added */
  constructor(services: WatchedMap<VirtualService>) {
    this.#services = services
    this.wanted.watch((vip, after, before) => {
      const backends: Leaving['backends'] = this.#leaving.get(vip)?.backends ?? new Map()
      for (const { address } of before?.backends ?? []) backends.set(address, { isInWorker: false })
      for (const { address } of after?.backends ?? []) backends.delete(address)
      this.#leaving.set(vip, { service: after ?? before!, backends })
      this.#write(vip)
    })
  }

  get isEmpty(): boolean {
    return this.#leaving.size === 0
  }

  /** Whether any VIP has this backend, draining or not. */
  hasBackend(address: string): boolean {
    return [...this.#services.values()].some(({ backends }) => backends.some(backend => backend.address === address))
  }

  /** Removes the backends that are no longer endpoints, and the removed VIPs whose address has become one. */
  followEndpoints(isEndpoint: (address: string) => boolean): void {
    this.#removeIf((vip, backend) => isEndpoint(vip) || !isEndpoint(backend))
  }

  /**
   * Removes the backends without connections.
   * @param readFlows resolves once the packet worker has the current tables. Until then it may start new connections.
   */
  async sweep(readFlows: () => Promise<(vip: string, backend: string) => boolean>): Promise<void> {
    const published = [...this.#leaving.values()].flatMap(({ backends }) => [...backends.values()])
    const isInUse = await readFlows()
    for (const state of published) state.isInWorker = true
    this.#removeIf((vip, backend, isInWorker) => isInWorker && !isInUse(vip, backend))
  }

  #removeIf(holds: (vip: string, backend: string, isInWorker: boolean) => boolean): void {
    for (const [vip, { backends }] of this.#leaving) {
      const { size } = backends
      for (const [backend, { isInWorker }] of backends) if (holds(vip, backend, isInWorker)) backends.delete(backend)
      if (backends.size < size) this.#write(vip)
    }
  }

  #write(vip: string): void {
    const { backends, service } = this.#leaving.get(vip)!
    const wanted = this.wanted.get(vip)
    if (backends.size === 0) {
      this.#leaving.delete(vip)
      return this.#services.put(vip, wanted)
    }
    const draining = Array.from(backends.keys(), address => ({ address, weight: 0 }))
    this.#services.set(vip, { ...service, backends: [...wanted?.backends ?? [], ...draining] })
  }
}
