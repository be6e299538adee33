// Writes virtual services into the forwarding tables. Each service gets its fwmark here: the number that identifies it
// in flows and in the cursors of round robin. In Docker, iptables marks the packets for a VIP, and IPVS finds the service
// by that mark. Here the VIP's MAC leads directly to the service's row (path/lb/vip.ts), so no packet carries the mark.
//
// Each backend gets a number, by which its flows are counted. Services and backends keep their marks and numbers for as
// long as they exist. Whatever does not fit in the tables is left out, counted, and added when there is space.
import { hash } from 'node:crypto'
import { parseIpv4 } from '../../base/text.ts'
import { drain, type Watched, WatchedMap } from '../../base/watched-map.ts'
import { BACKENDS_MAX } from '../../path/conntrack/memory.ts'
import type { TableEditor } from '../../path/fib/editor.ts'
import { PUBLISHED_MAX } from '../../path/fib/published.ts'
import type { BackendRow, ServiceRow } from '../../path/fib/rows.ts'
import { SERVICES_MAX } from '../../path/fib/services.ts'
import type { PlacedNetwork } from './networks.ts'
import type { Backend, VirtualService } from './values.ts'

/** Docker's first fwmark, 0x100. */
const FIRST_MARK = 256

/** A virtual service in the tables. */
export type PlacedService = Readonly<{
  /**
   * The fwmark as users see it. It counts up like Docker's, and this process never uses it again. Flows carry
   * `row.mark` instead, which is the same after a restart.
   */
  mark: number
  row: Required<ServiceRow>
  /** By address. */
  backends: ReadonlyMap<string, BackendRow>
}>

export class ServiceRows {
  /** By the key of the service. */
  readonly placed = new WatchedMap<PlacedService>()
  readonly #services: WatchedMap<VirtualService>
  readonly #networks: Watched<PlacedNetwork>
  readonly #editor: Pick<TableEditor, 'setService'>
  readonly #stale = new Set<string>()
  /** How many parts of each service found no space. */
  readonly #leftOut = new Map<string, number>()
  /** Numbers of removed backends, the oldest first. */
  readonly #freeIds = new Set<number>()
  readonly #rowMarks = new Set<number>()
  #nextMark = FIRST_MARK
  #nextId = 0
  #publishedCount = 0

  constructor(services: WatchedMap<VirtualService>, networks: Watched<PlacedNetwork>,
    editor: Pick<TableEditor, 'setService'>) {
    this.#services = services
    this.#networks = networks
    this.#editor = editor
    const servicesIn = services.index(({ network }) => network)
    services.watch(key => this.#stale.add(key))
    networks.watch(id => servicesIn(id).forEach((_, key) => this.#stale.add(key)))
  }

  /** Services, backends and published ports for which there is no space. */
  get leftOut(): number {
    return [...this.#leftOut.values()].reduce((sum, count) => sum + count, 0)
  }

  update(): void {
    if (this.#stale.size === 0) return
    for (const key of drain(this.#stale)) this.#write(key)
    // These changes may have freed space.
    for (const key of Array.from(this.#leftOut.keys())) this.#write(key)
  }

  #write(key: string): void {
    const service = this.#services.get(key)
    const network = service && this.#networks.get(service.network)
    const before = this.placed.get(key)
    this.#leftOut.delete(key)
    if (service === undefined || network === undefined) return this.#remove(key)
    if (before === undefined && this.placed.size >= SERVICES_MAX) return this.#leaveOut(key, 1)
    const { rank = key, scheduler, vip } = service
    const backends = this.#numberBackends(key, service.backends, before?.backends ?? new Map())
    // Such a port stays free for another service that has a backend.
    const ports = vip === null && backends.size === 0 ? [] : service.published ?? []
    this.#publishedCount -= before?.row.published.length ?? 0
    const published = ports.slice(0, PUBLISHED_MAX - this.#publishedCount)
    this.#publishedCount += published.length
    this.#leaveOut(key, ports.length - published.length)
    const row = { mark: before?.row.mark ?? this.#takeRowMark(key), network: network.index, scheduler, published, rank,
      address: vip === null ? null : parseIpv4(vip), backends: [...backends.values()] }
    this.#editor.setService(row.mark, row)
    this.placed.set(key, { mark: before?.mark ?? this.#nextMark++, row, backends })
  }

  #remove(key: string): void {
    const { row } = this.placed.get(key) ?? {}
    if (row === undefined) return
    for (const { id } of row.backends) this.#freeIds.add(id)
    this.#publishedCount -= row.published.length
    this.#rowMarks.delete(row.mark)
    this.#editor.setService(row.mark, null)
    this.placed.delete(key)
  }

  /** The fwmark in the tables and in flows: a hash of the key, so every process derives the same one. Never 0. */
  #takeRowMark(key: string): number {
    let mark = hash('sha256', key, 'buffer').readUInt32BE() >>> 2
    while (mark === 0 || this.#rowMarks.has(mark)) mark += 1
    this.#rowMarks.add(mark)
    return mark
  }

  #numberBackends(key: string, backends: readonly Backend[],
    before: PlacedService['backends']): PlacedService['backends'] {
    const wanted = new Map<string, Backend>()
    for (const backend of backends) {
      if (backend.weight > (wanted.get(backend.address)?.weight ?? -1)) wanted.set(backend.address, backend)
    }
    for (const [address, { id }] of before) if (!wanted.has(address)) this.#freeIds.add(id)
    const rows = new Map<string, BackendRow>()
    for (const { address, distance, isDoubtful, weight } of wanted.values()) {
      const known = before.get(address)
      const id = known?.id ?? this.#takeId()
      const isUnchanged = known?.weight === weight && known.distance === distance && known.isDoubtful === isDoubtful
      if (id === undefined) this.#leaveOut(key, 1)
      else rows.set(address, isUnchanged ? known : { id, address: parseIpv4(address), weight, distance, isDoubtful })
    }
    return rows
  }

  /** Flows of a removed backend may still be counted, so its number is reused as late as possible. */
  #takeId(): number | undefined {
    if (this.#nextId < BACKENDS_MAX) return this.#nextId++
    const [id] = this.#freeIds
    if (id !== undefined) this.#freeIds.delete(id)
    return id
  }

  #leaveOut(key: string, count: number): void {
    if (count > 0) this.#leftOut.set(key, (this.#leftOut.get(key) ?? 0) + count)
  }
}
