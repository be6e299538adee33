// The services of the directory as the packet path takes them: each has a mark in each of its
// networks, and each backend a number, which they keep as long as they are there.
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { isAddress, Prefix } from '../../../base/ip.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { DirectoryService } from '../../../cluster/services/directory.ts'
import { LOCALITIES } from '../../../cluster/services/spec/nearest.ts'
import { familiesOf } from '../../../cluster/services/spec/port-claims.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { BACKENDS_MAX } from '../../../path/conntrack/memory.ts'
import type { TableEditor } from '../../../path/fib/editor.ts'
import { ANY_ADDRESS, PUBLISHED_MAX } from '../../../path/fib/published.ts'
import type { BackendRow, PublishedRow, ServiceRow } from '../../../path/fib/rows.ts'
import { SERVICES_MAX } from '../../../path/fib/services.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import type { PlacedNetwork } from '../endpoints/placed-network.ts'
import { drain } from '../directory/sources.ts'

/** The first mark that users see, as Docker counts them: 0x100. A mark is not given again by this daemon. */
export const FIRST_MARK = 256
/** Ends the key of the entry for a service's ports of mode "host", which lead only to the tasks of this node. */
const HERE = ' here'

/** A service in one network, with what people want to know of it. */
export type Balanced = Readonly<{
  /** The mark that users see. The row has another one, which flows can rely on after a restart. */
  mark: number
  row: Required<ServiceRow>
  networkId: string
  service: DirectoryService
  /** Those of the host that lead to it. */
  ports: readonly PublishedPort[]
}>

type Wanted = Pick<Balanced, 'service' | 'ports'> & Readonly<{ network: number; vip: string | null }>
/** `backends` by address. */
type Entry = Balanced & Readonly<{ backends: ReadonlyMap<string, BackendRow> }>

export class Balancing {
  /** The ports that this node must accept, with the name of their service. An entry is set only when it differs. */
  readonly published = new WatchedMap<Readonly<{ service: string; ports: readonly PublishedPort[] }>>()
  readonly #services: WatchedMap<DirectoryService>
  readonly #networks: WatchedMap<PlacedNetwork>
  readonly #editor: Pick<TableEditor, 'setService'>
  readonly #entries = new Map<string, Entry>()
  readonly #stale = new Set<string>()
  /** How much of each entry found no room. */
  readonly #leftOut = new Map<string, number>()
  /** Numbers of backends that are gone, the first that is given again first. */
  readonly #freed = new Set<number>()
  readonly #rowMarks = new Set<number>()
  #nextMark = FIRST_MARK
  #nextId = 0
  #publishedCount = 0

  constructor(services: WatchedMap<DirectoryService>, networks: WatchedMap<PlacedNetwork>,
    editor: Pick<TableEditor, 'setService'>) {
    this.#services = services
    this.#networks = networks
    this.#editor = editor
    const servicesIn = services.index(({ network }) => network)
    const touch = (key: string): unknown => this.#stale.add(key).add(key + HERE)
    services.watch(touch)
    networks.watch(id => servicesIn(id).forEach((_, key) => touch(key)))
  }

  get all(): readonly Balanced[] {
    return [...this.#entries.values()]
  }

  /** Services, backends and published ports for which there is no room in the tables. */
  get leftOut(): number {
    return [...this.#leftOut.values()].reduce((sum, count) => sum + count, 0)
  }

  /** @param node the ID of this node */
  update(node: string): void {
    const stale = drain(this.#stale)
    for (const key of stale) this.#place(key, this.#wanted(key, node))
    if (stale.length === 0) return
    // These changes may have made room.
    for (const key of Array.from(this.#leftOut.keys())) this.#place(key, this.#wanted(key, node))
  }

  #wanted(key: string, node: string): Wanted | null {
    const isHere = key.endsWith(HERE)
    const service = this.#services.get(isHere ? key.slice(0, -HERE.length) : key)
    const placed = this.#networks.get(service?.network ?? '')
    if (service === undefined || placed === undefined) return null
    const { index: network, isIngress } = placed
    const ports = isIngress ? service.ports.filter(({ mode }) => mode === (isHere ? 'host' : 'ingress')) : []
    // Nobody calls an address of the ingress network that no port leads to.
    if (ports.length === 0 && (isHere || isIngress)) return null
    if (!isHere) return !isAddress(service.vip ?? '') ? null : { network, ports, service, vip: service.vip }
    return { network, ports, vip: null,
      service: { ...service, awaited: [], tasks: service.tasks.filter(task => task.node === node) } }
  }

  #place(key: string, wanted: Wanted | null): void {
    const before = this.#entries.get(key)
    this.#leftOut.delete(key)
    if (wanted === null) return this.#remove(key)
    if (before === undefined && this.#entries.size >= SERVICES_MAX) return this.#leaveOut(key, 1)
    const { network, ports, service, vip } = wanted
    const backends = this.#backendsOf(key, service, before?.backends ?? new Map())
    // Those of mode "host" only where a task is: elsewhere the port may lead to another service.
    const open = vip === null && backends.size === 0 ? [] : ports
    this.#publishedCount -= before?.row.published.length ?? 0
    const published = open.slice(0, PUBLISHED_MAX - this.#publishedCount)
      .map(port => publishedRow(port, service))
    this.#publishedCount += published.length
    this.#leaveOut(key, open.length - published.length)
    const row = { mark: before?.row.mark ?? this.#takeRowMark(key), network, scheduler: service.scheduler, published,
      address: vip === null ? null : parseIpv4(vip), backends: [...backends.values()],
      rank: `${+service.isRemoved} ${key}` }
    const mark = before?.mark ?? this.#nextMark++
    this.#entries.set(key, { mark, row, networkId: service.network, service, ports, backends })
    this.#editor.setService(row.mark, row)
    const accepted = { service: service.name, ports: open }
    if (open.length === 0) this.published.delete(key)
    else if (!isDeepStrictEqual(this.published.get(key), accepted)) this.published.set(key, accepted)
  }

  #remove(key: string): void {
    const { row } = this.#entries.get(key) ?? {}
    if (row === undefined) return
    for (const { id } of row.backends) this.#freed.add(id)
    this.#publishedCount -= row.published.length
    this.#entries.delete(key)
    this.#rowMarks.delete(row.mark)
    this.#editor.setService(row.mark, null)
    this.published.delete(key)
  }

  /** A hash of the IDs of the network and the service, so every daemon derives the same one. Never 0. */
  #takeRowMark(key: string): number {
    let mark = hash('sha256', key, 'buffer').readUInt32BE() >>> 2
    while (mark === 0 || this.#rowMarks.has(mark)) mark += 1
    this.#rowMarks.add(mark)
    return mark
  }

  /** Tasks with the same address are one backend. */
  #backendsOf(key: string, { awaited = [], tasks, weights }: DirectoryService, before: Entry['backends'],
  ): Entry['backends'] {
    const wanted = new Map<string, Omit<BackendRow, 'address' | 'id'>>()
    for (const { address, isDoubtful, isTaking, locality, slot } of tasks) {
      const weight = isTaking ? weights[slot] ?? 1 : 0
      if (weight <= (wanted.get(address)?.weight ?? -1)) continue
      wanted.set(address, { weight, ...locality && { distance: LOCALITIES.indexOf(locality) },
        ...isDoubtful && { isDoubtful } })
    }
    for (const address of awaited) if (!wanted.has(address)) wanted.set(address, { weight: 0 })
    for (const [address, { id }] of before) if (!wanted.has(address)) this.#freed.add(id)
    const backends = new Map<string, BackendRow>()
    for (const [address, choice] of wanted) {
      const known = before.get(address)
      const id = known?.id ?? this.#takeId()
      if (id === undefined) this.#leaveOut(key, 1)
      else if (known?.weight === choice.weight && known.distance === choice.distance && known.isDoubtful === choice.isDoubtful) {
        backends.set(address, known)
      } else backends.set(address, { id, address: parseIpv4(address), ...choice })
    }
    return backends
  }

  /** Flows of the last owner may still be counted, so a number rests as long as there are others. */
  #takeId(): number | undefined {
    if (this.#nextId < BACKENDS_MAX) return this.#nextId++
    const [id] = this.#freed
    if (id !== undefined) this.#freed.delete(id)
    return id
  }

  #leaveOut(key: string, count: number): void {
    if (count > 0) this.#leftOut.set(key, (this.#leftOut.get(key) ?? 0) + count)
  }
}

function publishedRow(port: PublishedPort, { isDualStack = false }: DirectoryService): PublishedRow {
  const { hostIp, mode, protocol, published, source, target } = port
  const bound = hostIp === undefined ? undefined : octetsOfIp(hostIp)
  return {
    protocol: protocol === 'tcp' ? PROTOCOL_TCP : PROTOCOL_UDP, port: published, target, families: familiesOf(port),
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
    const ranges = (family: 4 | 6) => prefixes.filter(({ first }) => first.family === family)
      .map(({ first, last }) => ({ first: first.value, last: last.value }))
    ALLOWED_RANGES.set(cidrs, { 4: ranges(4), 6: ranges(6) })
  }
  return ALLOWED_RANGES.get(cidrs)
}
