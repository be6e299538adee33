// Translates the services of the directory into the overlay's VirtualService values: one for each network of a service,
// and one more for its published ports of mode "host". The overlay gives each of them its fwmark.
import { isDeepStrictEqual } from 'node:util'
import { isAddress, Prefix } from '../../../base/ip.ts'
import { drain, WatchedMap } from '../../../base/watched-map.ts'
import type { DirectoryService } from '../../../cluster/services/directory.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import { LOCALITIES } from '../../../cluster/services/spec/nearest.ts'
import { familiesOf } from '../../../cluster/services/spec/port-claims.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import type { Forwarding } from '../../../overlay/forwarding/forwarding.ts'
import type { PlacedService } from '../../../overlay/forwarding/services.ts'
import type { Backend, VirtualService } from '../../../overlay/forwarding/values.ts'
import { ANY_ADDRESS } from '../../../path/fib/published.ts'
import type { PublishedRow } from '../../../path/fib/rows.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../../wire/ipv4.ts'

/** Ends the key of the entry for a service's ports of mode "host", which lead only to the tasks of this node. */
const HERE = ' here'

/** A service in one network of the forwarding tables. */
export type Balanced = Pick<PlacedService, 'mark' | 'row'> & Readonly<{
  networkId: string
  service: DirectoryService
  /** The ports of the host that lead to it. */
  ports: readonly PublishedPort[]
}>

type Source = Pick<Balanced, 'service' | 'ports'> & Pick<VirtualService, 'vip'>
type Overlay = Pick<Forwarding, 'services' | 'placedNetworks' | 'placedServices'>

export class Balancing {
  /** The ports that this node must accept, with the name of their service. An entry is set only when it differs. */
  readonly published = new WatchedMap<Readonly<{ service: string; ports: readonly PublishedPort[] }>>()
  readonly #services: WatchedMap<DirectoryService>
  readonly #forwarding: Overlay
  /** What each virtual service was made from. */
  readonly #sources = new Map<string, Source>()
  readonly #balanced = new Map<string, Balanced>()
  readonly #stale = new Set<string>()

  constructor(services: WatchedMap<DirectoryService>, forwarding: Overlay) {
    this.#services = services
    this.#forwarding = forwarding
    const servicesIn = services.index(({ network }) => network)
    const touch = (key: string): unknown => this.#stale.add(key).add(key + HERE)
    services.watch(touch)
    forwarding.placedNetworks.watch(id => servicesIn(id).forEach((_, key) => touch(key)))
    forwarding.placedServices.watch((key, placed) => this.#follow(key, placed))
  }

  get all(): readonly Balanced[] {
    return [...this.#balanced.values()]
  }

  /** `all` and `published` follow when the overlay writes its tables. @param node the ID of this node */
  update(node: string): void {
    for (const key of drain(this.#stale)) {
      const source = this.#sourceOf(key, node)
      if (source === undefined) this.#sources.delete(key)
      else this.#sources.set(key, source)
      this.#forwarding.services.put(key, source && virtualService(key, source))
    }
  }

  #sourceOf(key: string, node: string): Source | undefined {
    const isHere = key.endsWith(HERE)
    const service = this.#services.get(isHere ? key.slice(0, -HERE.length) : key)
    const placed = this.#forwarding.placedNetworks.get(service?.network ?? '')
    if (service === undefined || placed === undefined) return undefined
    const ports = placed.isIngress ? service.ports.filter(({ mode }) => mode === (isHere ? 'host' : 'ingress')) : []
    // In the ingress network, only published ports lead to a service.
    if (ports.length === 0 && (isHere || placed.isIngress)) return undefined
    if (!isHere) return isAddress(service.vip ?? '') ? { ports, service, vip: service.vip } : undefined
    const tasks = service.tasks.filter(task => task.node === node)
    return { ports, service: { ...service, awaited: [], tasks }, vip: null }
  }

  #follow(key: string, placed: PlacedService | undefined): void {
    if (placed === undefined) {
      this.#balanced.delete(key)
      this.published.delete(key)
      return
    }
    const { mark, row } = placed
    const { ports, service, vip } = this.#sources.get(key)!
    this.#balanced.set(key, { mark, row, networkId: service.network, service, ports })
    // A port of mode "host" is open only where a task is: elsewhere it may lead to another service.
    const isOpen = ports.length > 0 && (vip !== null || row.backends.length > 0)
    const accepted = isOpen ? { service: service.name, ports } : undefined
    if (!isDeepStrictEqual(this.published.get(key), accepted)) this.published.put(key, accepted)
  }
}

/** A service that is being removed yields its VIP and its ports to any other. */
function virtualService(key: string, { ports, service, vip }: Source): VirtualService {
  return { network: service.network, vip, scheduler: service.scheduler, backends: backendsOf(service),
    published: ports.map(port => publishedRow(port, service)), rank: `${+service.isRemoved} ${key}` }
}

/** A task that is stopping, or whose node has just gone down, keeps its connections and gets no new ones. */
function backendsOf({ awaited = [], tasks, weights }: DirectoryService): Backend[] {
  const backends = tasks.map(({ address, isDoubtful, isTaking, locality, slot }): Backend => (
    { address, weight: isTaking ? weights[slot] ?? 1 : 0, distance: locality && LOCALITIES.indexOf(locality),
      isDoubtful }
  ))
  return backends.concat(awaited.map(address => ({ address, weight: 0 })))
}

function publishedRow(port: PublishedPort, { isDualStack = false }: DirectoryService): PublishedRow {
  const { hostIp, mode, protocol, published, source, target } = port
  const bound = hostIp === undefined ? undefined : octetsOfIp(hostIp)
  return {
    protocol: protocol === 'tcp' ? PROTOCOL_TCP : PROTOCOL_UDP,
    port: published,
    target,
    families: familiesOf(port),
    address: bound?.length === 4 ? bound.readUInt32BE() : ANY_ADDRESS,
    ...bound?.length === 16
      && { address6: [bound.readInt32BE(0), bound.readInt32BE(4), bound.readInt32BE(8), bound.readInt32BE(12)] },
    isPreserving: mode === 'host' || source === 'preserve',
    // Host mode alone does not keep IPv6: the task may listen only on IPv4.
    keepsIpv6: source === 'preserve' && isDualStack,
    ...port.allow && { allow: allowedRanges(port.allow) },
  }
}

/** The ports of a range share one list, and their rows are rebuilt whenever a backend changes. */
const ALLOWED_RANGES = new WeakMap<readonly string[], PublishedRow['allow']>()

function allowedRanges(cidrs: readonly string[]): PublishedRow['allow'] {
  if (!ALLOWED_RANGES.has(cidrs)) {
    const prefixes = cidrs.map(cidr => Prefix.tryParse(cidr)!)
    const ranges = (family: 4 | 6) =>
      prefixes.filter(({ first }) => first.family === family)
        .map(({ first, last }) => ({ first: first.value, last: last.value }))
    ALLOWED_RANGES.set(cidrs, { 4: ranges(4), 6: ranges(6) })
  }
  return ALLOWED_RANGES.get(cidrs)
}
