// Edits the services of the forwarding tables, with their backends and published ports.
import { assert } from '../../base/assert.ts'
import { BACKENDS_MAX } from '../conntrack/memory.ts'
import { MAGLEV_ENTRIES, maglevTable } from '../lb/maglev.ts'
import { turnsOf } from '../lb/weighted-turns.ts'
import { AllowLists } from './allow-lists.ts'
import type { HashIndex } from './hash-index.ts'
import type { WordHeap } from './heap.ts'
import {
  HEAD_AT_BACKEND_INDEX, HEAD_AT_BACKENDS, HEAD_AT_BALANCED, HEAD_AT_PUBLISHED, HEAD_AT_PUBLISHED_INDEX,
  HEAD_AT_SERVICES, HEAD_BACKENDS, NOWHERE, PLACE_FIRST_SERVICE, PORT_BALANCED, STATION_KEY, STATION_MAC_LOW,
  STATION_PLACE,
} from './image.ts'
import { PUBLISHED_ADDRESS, PUBLISHED_KEY, PUBLISHED_WORDS, publishedRows } from './published.ts'
import { powerOfTwoAbove, RowTable } from './row-table.ts'
import { type BackendRow, SCHEDULERS, type ServiceRow } from './rows.ts'
import {
  BACKEND_ADDRESS, BACKEND_MAC_HIGH, BACKEND_MAC_LOW, BACKEND_MARK, BACKEND_NETWORK, BACKEND_PLACE, BACKEND_WEIGHT,
  BACKEND_WORDS, SERVICE_AT_MAGLEV, SERVICE_AT_TURNS, SERVICE_TURNS, SERVICE_WORDS, VIRTUAL_MAC_HIGH,
} from './services.ts'
import { BACKEND_IS_PINNED } from './tables.ts'
import type { Stations } from './stations.ts'

const MAGLEV_WORDS = Math.ceil(MAGLEV_ENTRIES / 2)

export class ServiceEditor {
  /** By mark. */
  readonly rows = new Map<number, ServiceRow>()
  /** A backend was removed or is absent, so flows may lead nowhere. The caller resets this. */
  hasLostBackends = false
  readonly #heap: WordHeap
  readonly #stations: Stations
  readonly #ports: RowTable
  readonly #services: RowTable
  readonly #backends: RowTable
  readonly #byAddress: HashIndex
  /** A word for each FDB entry. 1: it is the backend of a service. */
  readonly #balanced: RowTable
  readonly #published: RowTable
  readonly #allowLists: AllowLists
  /** Marks of the services whose turns are out of date. */
  readonly #stale = new Set<number>()

  constructor(heap: WordHeap, stations: Stations, ports: RowTable) {
    const backends = new RowTable(heap, HEAD_AT_BACKENDS, BACKEND_WORDS)
    const published = new RowTable(heap, HEAD_AT_PUBLISHED, PUBLISHED_WORDS)
    this.#heap = heap
    this.#stations = stations
    this.#ports = ports
    this.#services = new RowTable(heap, HEAD_AT_SERVICES, SERVICE_WORDS)
    this.#backends = backends
    this.#byAddress = backends.index(HEAD_AT_BACKEND_INDEX, id =>
      [backends.word(id, BACKEND_NETWORK), backends.word(id, BACKEND_ADDRESS), 2])
    this.#balanced = new RowTable(heap, HEAD_AT_BALANCED, 1)
    this.#published = published
    this.#allowLists = new AllowLists(heap)
    published.index(HEAD_AT_PUBLISHED_INDEX, row =>
      [published.word(row, PUBLISHED_KEY), published.word(row, PUBLISHED_ADDRESS), 0])
  }

  get isStale(): boolean {
    return this.#stale.size + this.#stations.changed.length > 0
  }

  set(service: ServiceRow): void {
    const { address, backends, mark, network, published = [], rank = '', scheduler } = service
    const key = String(mark)
    const before = this.rows.get(mark)
    this.rows.set(mark, service)
    let isStale = this.#services.set(key, [mark, address ?? 0, SCHEDULERS.indexOf(scheduler)])
    const row = this.#services.rowOf(key)
    if (address === null) this.#stations.delete('service', key)
    else this.#stations.set('service', key, virtualStation(network, address), PLACE_FIRST_SERVICE - row, rank)
    if (before !== undefined) this.#removeBackends(before, before.network === network ? backends : [])
    backends.forEach(({ address: at, distance, id, isDoubtful, weight }, n) => {
      assert(id < BACKENDS_MAX, 'backend ids are below their limit')
      const isChanged = this.#backends.put(id, [at, network, mark, weight], rank)
      this.#backends.setWord(id, BACKEND_IS_PINNED, +(scheduler !== 'maglev'))
      if (isChanged) this.#stations.changed.push([network, at])
      isStale ||= isChanged || before?.backends[n]?.id !== id || before.backends[n].distance !== distance
        || before.backends[n].isDoubtful !== isDoubtful
    })
    if (isStale || before?.backends.length !== backends.length) this.#stale.add(mark)
    const ports = this.#allowLists.replace(mark, offsetOf => published.flatMap(port => publishedRows(port, row, offsetOf)))
    ports.forEach((words, n) => this.#published.set(`${mark} ${n}`, words, rank))
    for (let n = ports.length; this.#published.rowOf(`${mark} ${n}`) >= 0; n++) this.#published.delete(`${mark} ${n}`)
  }

  delete(mark: number): void {
    const before = this.rows.get(mark)
    if (before === undefined) return
    this.set({ ...before, address: null, backends: [], published: [] })
    this.#schedule(mark) // releases its turns
    this.#stale.delete(mark)
    this.#services.delete(String(mark))
    this.rows.delete(mark)
  }

  /** Updates the words that depend on both FDB entries and backends. */
  settle(): void {
    for (const [network, address] of this.#stations.changed.splice(0)) this.#resolve(network, address)
    for (const mark of this.#stale) this.#schedule(mark)
    this.#stale.clear()
    this.#heap.set(HEAD_BACKENDS, this.#backends.count)
  }

  /** The lowest distance among the backends of a service that can take new flows; Infinity if none can. */
  distanceInUse(mark: number): number {
    return (this.rows.get(mark)?.backends ?? []).reduce((least, backend) =>
      this.#canTake(backend) ? Math.min(least, backend.distance ?? 0) : least, Infinity)
  }

  #canTake({ id, weight }: BackendRow): boolean {
    return weight > 0 && this.#backends.word(id, BACKEND_PLACE) !== NOWHERE
  }

  #removeBackends(before: ServiceRow, staying: readonly BackendRow[]): void {
    const kept = new Map<number, number>()
    for (const { address, id } of staying) kept.set(id, address)
    for (const { address, id } of before.backends) {
      if (kept.get(id) === address) continue
      this.#backends.clear(id)
      this.#stations.changed.push([before.network, address])
      this.hasLostBackends = true
    }
  }

  /** Leads the backends with this address to the endpoint that has it. A virtual address is no endpoint. */
  #resolve(network: number, address: number): void {
    const stations = this.#stations.rows
    const claiming = this.#stations.claiming(network, address)
    const backends = this.#byAddress.find([network, address, 2])
    const [first = -1] = claiming
    const owner = first >= 0 && stations.word(first, STATION_PLACE) >= NOWHERE ? first : -1
    for (const station of claiming) {
      const isBalanced = station === owner && backends.length > 0
      const slot = stations.word(station, STATION_PLACE)
      this.#balanced.setWord(station, 0, +isBalanced)
      if (slot >= 0) this.#ports.setWord(slot, PORT_BALANCED, +isBalanced)
    }
    const place = owner < 0 ? NOWHERE : stations.word(owner, STATION_PLACE)
    for (const id of backends) {
      const wasReachable = this.#backends.word(id, BACKEND_PLACE) !== NOWHERE
      if (wasReachable !== (place !== NOWHERE)) this.#stale.add(this.#backends.word(id, BACKEND_MARK))
      this.hasLostBackends ||= place === NOWHERE && this.#backends.word(id, BACKEND_WEIGHT) === 0
      this.#backends.setWord(id, BACKEND_PLACE, place)
      this.#backends.setWord(id, BACKEND_MAC_HIGH, owner < 0 ? 0 : stations.word(owner, STATION_KEY) & 0xffff)
      this.#backends.setWord(id, BACKEND_MAC_LOW, owner < 0 ? 0 : stations.word(owner, STATION_MAC_LOW))
    }
  }

  /** Writes what the schedulers look up. An unreachable backend gets no flows, and keeps none from a farther one. */
  #schedule(mark: number): void {
    const { backends, scheduler } = this.rows.get(mark)!
    const services = this.#services
    const row = services.rowOf(String(mark))
    const nearest = this.distanceInUse(mark)
    const eligible = backends.filter(backend => this.#canTake(backend) && (backend.distance ?? 0) === nearest)
    const trusted = eligible.filter(({ isDoubtful }) => isDoubtful !== true)
    const taking = trusted.length > 0 ? trusted : eligible
    const turns = scheduler === 'wrr' ? turnsOf(taking.map(({ weight }) => weight)).map(n => taking[n]!) : taking
    const atTurns = this.#resize(row, SERVICE_AT_TURNS, turnWords(services.word(row, SERVICE_TURNS)),
      turnWords(turns.length))
    turns.forEach(({ id }, n) => this.#heap.set(atTurns + n, id))
    services.setWord(row, SERVICE_TURNS, turns.length)
    const table = scheduler === 'maglev' || scheduler === 'sh' ? hashedIds(eligible, taking) : new Uint16Array(0)
    const atMaglev = this.#resize(row, SERVICE_AT_MAGLEV,
      services.word(row, SERVICE_AT_MAGLEV) === 0 ? 0 : MAGLEV_WORDS, table.length === 0 ? 0 : MAGLEV_WORDS)
    for (let n = 0; n < table.length; n += 2) {
      this.#heap.set(atMaglev + (n >> 1), table[n]! | (table[n + 1] ?? 0) << 16)
    }
  }

  /** Gives another size to the range that a word of a service points to, and returns its offset. */
  #resize(row: number, which: number, from: number, to: number): number {
    if (from !== to) {
      this.#heap.release(this.#services.word(row, which), from)
      this.#services.setWord(row, which, to === 0 ? 0 : this.#heap.allocate(to))
    }
    return this.#services.word(row, which)
  }
}

export function virtualStation(network: number, address: number): Parameters<Stations['set']>[2] {
  return { network, address, macHigh: VIRTUAL_MAC_HIGH, macLow: address }
}

/**
 * The backend id of each Maglev entry. Nodes differ in their doubts, and must still agree on the flows of all other
 * backends, so only the entries of avoided backends change. They get the backend that takes over if the node is dead.
 */
function hashedIds(eligible: readonly BackendRow[], taking: readonly BackendRow[]): Uint16Array {
  const table = maglevTable(eligible)
  const fallback = taking.length < eligible.length ? maglevTable(taking) : table
  for (let n = 0; n < table.length; n++) {
    const backend = eligible[table[n]!]!
    table[n] = backend.isDoubtful === true ? taking[fallback[n]!]!.id : backend.id
  }
  return table
}

function turnWords(turns: number): number {
  return turns === 0 ? 0 : powerOfTwoAbove(turns)
}
