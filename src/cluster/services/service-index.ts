// Finds the services that have a name, a published port or a chosen VIP, without a search through all of them.
import { MultiMap } from '../../base/multi-map.ts'
import type { PublishedPort, ServiceSpec } from './rows.ts'
import { type HostPort, numberOf } from './spec/port-claims.ts'

export type IndexedService = Readonly<{ id: string; spec: ServiceSpec }>

export type ServiceLookup = Readonly<{
  /** The services with this name, in any letter case. */
  named: (name: string) => IndexedService[]
  /** The services that publish this number and protocol in this mode, on any address. */
  publishing: (port: HostPort, mode: PublishedPort['mode']) => IndexedService[]
  /** Whether a service that `counts` publishes this number and protocol, in any mode. */
  isPublished: (port: HostPort, counts: (service: IndexedService) => boolean) => boolean
  /** The services that have chosen this VIP in the network with this ID. */
  choosing: (network: string, vip: string) => IndexedService[]
}>

export class ServiceIndex implements ServiceLookup {
  readonly #byName = new MultiMap<string, IndexedService>()
  readonly #byNetwork = new MultiMap<string, IndexedService>()
  /** By "NETWORK VIP". */
  readonly #byVip = new MultiMap<string, IndexedService>()
  /** By numberOf(). */
  readonly #byPort = { host: new MultiMap<number, IndexedService>(), ingress: new MultiMap<number, IndexedService>() }
  /** The numberOf() of ports that several services publish, not all of them in host mode. */
  readonly #contested = new Set<number>()

  constructor(services: Iterable<IndexedService> = []) {
    for (const service of services) this.update(service, undefined)
  }

  /** The only services whose ports can conflict. */
  get contenders(): IndexedService[] {
    const { host, ingress } = this.#byPort
    return [...new Set([...this.#contested].flatMap(key => [...ingress.get(key), ...host.get(key)]))]
  }

  named(name: string): IndexedService[] {
    return this.#byName.get(name.toLowerCase())
  }

  publishing(port: HostPort, mode: PublishedPort['mode']): IndexedService[] {
    return this.#byPort[mode].get(numberOf(port))
  }

  isPublished(port: HostPort, counts: (service: IndexedService) => boolean): boolean {
    return this.#byPort.ingress.some(numberOf(port), counts) || this.#byPort.host.some(numberOf(port), counts)
  }

  choosing(network: string, vip: string): IndexedService[] {
    return this.#byVip.get(`${network} ${vip}`)
  }

  attachedTo(network: string): IndexedService[] {
    return this.#byNetwork.get(network)
  }

  /** @param before the object that was last given for this service */
  update(after: IndexedService | undefined, before: IndexedService | undefined): void {
    if (before !== undefined) this.#toggle(before, false)
    if (after !== undefined) this.#toggle(after, true)
  }

  #toggle(service: IndexedService, isPresent: boolean): void {
    const { host, ingress } = this.#byPort
    this.#byName.toggle(service.spec.name.toLowerCase(), service, isPresent)
    for (const { id, vip } of service.spec.task.networks) {
      this.#byNetwork.toggle(id, service, isPresent)
      if (vip !== undefined) this.#byVip.toggle(`${id} ${vip}`, service, isPresent)
    }
    for (const port of service.spec.ports) {
      const key = numberOf(port)
      this.#byPort[port.mode].toggle(key, service, isPresent)
      if (ingress.has(key) && (host.has(key) || ingress.get(key).length > 1)) this.#contested.add(key)
      else this.#contested.delete(key)
    }
  }
}

/** The stored services as they will be after changes that are only planned. */
export class PlannedServices implements ServiceLookup {
  readonly #stored: ServiceLookup
  readonly #index = new ServiceIndex()
  /** By id; undefined for a removal. */
  readonly #planned = new Map<string, IndexedService | undefined>()

  constructor(stored: ServiceLookup) {
    this.#stored = stored
  }

  /** @param spec undefined removes the service */
  put(id: string, spec: ServiceSpec | undefined): void {
    const service = spec && { id, spec }
    this.#index.update(service, this.#planned.get(id))
    this.#planned.set(id, service)
  }

  named(name: string): IndexedService[] {
    return this.#find(services => services.named(name))
  }

  publishing(port: HostPort, mode: PublishedPort['mode']): IndexedService[] {
    return this.#find(services => services.publishing(port, mode))
  }

  isPublished(port: HostPort, counts: (service: IndexedService) => boolean): boolean {
    return this.#index.isPublished(port, counts)
      || this.#stored.isPublished(port, service => !this.#planned.has(service.id) && counts(service))
  }

  choosing(network: string, vip: string): IndexedService[] {
    return this.#find(services => services.choosing(network, vip))
  }

  #find(find: (services: ServiceLookup) => IndexedService[]): IndexedService[] {
    return [...find(this.#stored).filter(({ id }) => !this.#planned.has(id)), ...find(this.#index)]
  }
}
