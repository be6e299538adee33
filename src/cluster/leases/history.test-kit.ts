// Nodes that give addresses to each other, by a seed: rows travel with delays, halves lose sight of
// each other, managers stop and come back. Tables and mesh are here as simple as can be: the last
// writer wins, and who cannot be reached is failed after some seconds.
import { deepStrictEqual, ok } from 'node:assert/strict'
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import { WatchedMap } from '../../base/watched-map.ts'
import { ClusterFacts } from '../services/facts.ts'
import type { LeaseRow } from '../services/rows.ts'
import { nodeOf, specOf } from '../services/services.test-kit.ts'
import { load } from '../services/snapshots.test-kit.ts'
import { isHeld, leaseStep, type LeaseWrite } from './allocator.ts'
import { LeaseBook } from './book.ts'
import type { Lease } from './space.ts'

const NETWORK = 'net'
const TICK_MS = 200
const COMPARE_MS = 600
const FAILED_AFTER_MS = 2000
const BACK_AFTER_MS = 500
const WALL_START_MS = 1_700_000_000_000

type Value = Readonly<{ lease?: LeaseRow; replicas?: number; node?: string; createdAt?: number }>
type Row = Readonly<{ key: string; value: Value | null; stamp: bigint; writer: string; lease: Lease | undefined }>
type Packet = Readonly<{ to: SimulatedNode; row: Row; atMs: number }>

export type WorldOptions = Readonly<{
  seed: number; managers: number; workers: number; subnet: string; restMs: number
  delayMaxMs?: number
}>

const SPEC = specOf('any', 1, { networks: [{ id: NETWORK, aliases: [] }] })

/** A lease book, and the tables that it watches. */
export function makeBook() {
  const tables = { networks: new WatchedMap<any>(), leases: new WatchedMap<Lease>(), requests: new WatchedMap<any>(),
    endpoints: new WatchedMap<any>() }
  const facts = new ClusterFacts(tables)
  return { ...tables, facts, book: new LeaseBook(facts, tables) }
}

class SimulatedNode {
  readonly id: string
  readonly role: 'manager' | 'worker'
  readonly rows = new Map<string, Row>()
  /** When each other node was reachable, or not reachable, for the last time. */
  readonly changedMs = new Map<string, number>()
  readonly failed = new Set<string>()
  side = 0
  isRunning = true
  readonly known = makeBook()
  /** That of the steps from scratch. */
  unwanted: ReadonlyMap<string, number> = new Map()
  lacks: ReadonlyMap<string, string> = new Map()
  clock = 0n
  isChanged = true
  nextMs = Infinity

  constructor(id: string, role: 'manager' | 'worker') {
    this.id = id
    this.role = role
  }

  get leases(): Lease[] {
    return [...this.rows.values()].map(({ lease }) => lease).filter(lease => lease !== undefined)
  }
}

export class LeaseWorld {
  readonly nodes: SimulatedNode[]
  readonly random: Random32
  /** What every move of a holder was: its key. */
  readonly moves: string[] = []
  /** Address and time of each giving, oldest first. */
  readonly given: { key: string; address: string; atMs: number; by: string }[] = []
  nowMs = WALL_START_MS
  #packets: Packet[] = []
  #serial = 0
  readonly #options: WorldOptions

  constructor(options: WorldOptions) {
    this.#options = options
    this.random = makeRandom(options.seed)
    this.nodes = Array.from({ length: options.managers + options.workers }, (_, i) =>
      new SimulatedNode(`n${i}`, i < options.managers ? 'manager' : 'worker'))
  }

  pick(below: number): number {
    return pick(this.random, below)
  }

  node(n: number): SimulatedNode {
    return this.nodes[n]!
  }

  /** A task of a node's own wants an address; answers the request's id. */
  ask(node: SimulatedNode): string {
    const id = `r${String(this.#serial++).padStart(5, '0')}`
    this.write(node, `request/${node.id}/${id}`, { node: node.id, createdAt: this.nowMs })
    return id
  }

  end(node: SimulatedNode, request: string): void {
    this.write(node, `request/${node.id}/${request}`, null)
  }

  service(by: SimulatedNode, id: string, replicas: number | null): void {
    const createdAt = by.rows.get(`service/${id}`)?.value?.createdAt ?? this.nowMs
    this.write(by, `service/${id}`, replicas === null ? null : { replicas, createdAt })
  }

  /** Addresses that `node` knows, by the key of their holder. */
  heldBy(node: SimulatedNode): Map<string, string> {
    return new Map(node.leases.filter(isHeld).map(lease => [lease.key, lease.address]))
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) this.#tick()
  }

  /** All is well for long enough that everything has settled. */
  settle(): void {
    for (const node of this.nodes) {
      node.side = 0
      node.isRunning = true
    }
    this.run(FAILED_AFTER_MS + 4000)
  }

  write(node: SimulatedNode, key: string, value: Value | null): void {
    const now = BigInt(this.nowMs) << 16n
    node.clock = node.clock >= now ? node.clock + 1n : now
    const version = { key, stamp: node.clock, writer: node.id }
    const row = { ...version, value, lease: value?.lease && { ...value.lease, ...version } }
    node.rows.set(key, row)
    node.isChanged = true
    const delayMaxMs = this.#options.delayMaxMs ?? 300
    for (const to of this.nodes) {
      if (to !== node) this.#packets.push({ to, row, atMs: this.nowMs + this.pick(delayMaxMs + 1) })
    }
  }

  #tick(): void {
    this.nowMs += TICK_MS
    const due = this.#packets
    this.#packets = []
    for (const packet of due) {
      const { atMs, row, to } = packet
      if (atMs > this.nowMs) {
        this.#packets.push(packet)
        continue
      }
      const from = this.nodes.find(node => node.id === row.writer)!
      if (this.#reaches(from, to)) merge(to, row)
    }
    if (this.nowMs % COMPARE_MS === 0) this.#compare()
    for (const node of this.nodes) {
      if (!node.isRunning) continue
      this.#watch(node)
      const isDue = node.isChanged || node.nextMs <= this.nowMs
      if (node.role === 'manager' && isDue) this.#step(node)
    }
  }

  /** As digests do it: everybody finds out what another one has that he lacks. */
  #compare(): void {
    for (const a of this.nodes) {
      const b = this.node(this.pick(this.nodes.length))
      if (a === b || !this.#reaches(a, b)) continue
      for (const row of a.rows.values()) merge(b, row)
      for (const row of b.rows.values()) merge(a, row)
    }
  }

  #reaches(a: SimulatedNode, b: SimulatedNode): boolean {
    return a.isRunning && b.isRunning && a.side === b.side
  }

  #watch(node: SimulatedNode): void {
    for (const other of this.nodes) {
      if (other === node) continue
      const isFailed = node.failed.has(other.id)
      if (this.#reaches(node, other) !== isFailed) {
        node.changedMs.delete(other.id)
        continue
      }
      const sinceMs = node.changedMs.get(other.id) ?? this.nowMs
      node.changedMs.set(other.id, sinceMs)
      if (this.nowMs - sinceMs < (isFailed ? BACK_AFTER_MS : FAILED_AFTER_MS)) continue
      node.changedMs.delete(other.id)
      node.isChanged = true
      if (isFailed) node.failed.delete(other.id)
      else node.failed.add(other.id)
    }
  }

  #step(node: SimulatedNode): void {
    node.isChanged = false
    const { restMs } = this.#options
    const loadInto = this.#snapshot(node)
    const step = loadInto(node.known).step(node.id, this.nowMs, restMs)
    node.nextMs = step.nextMs
    const fresh = loadInto(makeBook())
    if (fresh.allocatorOf(NETWORK) !== node.id) {
      node.unwanted = new Map()
      return deepStrictEqual(step.writes, [])
    }
    const full = leaseStep(fresh.factsOf(NETWORK), node.unwanted, this.nowMs, restMs)
    const byKey = (writes: readonly LeaseWrite[]) => new Map(writes.map(({ key, value }) => [key, value]))
    deepStrictEqual([byKey(step.writes), step.moved], [byKey(full.writes), full.moved])
    ok(step.nextMs <= full.nextMs, 'a deadline was missed')
    node.unwanted = full.unwanted
    node.lacks = full.lacks
    for (const { key, value } of step.writes) {
      this.write(node, key, value === null ? null : { lease: value })
      if (value !== null && !value.freed) {
        this.given.push({ key, address: value.address, atMs: this.nowMs, by: node.id })
      }
    }
    this.moves.push(...step.moved.map(({ key }) => key))
  }

  /** @returns a function that loads what the node knows now into a book */
  #snapshot({ failed, leases, rows }: SimulatedNode): (to: ReturnType<typeof makeBook>) => LeaseBook {
    const { subnet } = this.#options
    const live = [...rows.values()].filter(({ lease, value }) => value !== null && lease === undefined)
    const under = <V>(prefix: string, convert: (value: Value) => V) => live.filter(({ key }) => key.startsWith(prefix))
      .map(({ key, value }) => [key.slice(prefix.length), convert(value!)] as const)
    const network = { name: NETWORK, subnet, gateway: subnet.replace(/0\/\d+$/, '1'), vni: 4097, attachable: true }
    const nodes = this.nodes.map(({ id, role }) => [id, nodeOf(id, { role, isAlive: !failed.has(id) })] as const)
    const services = under('service/', ({ createdAt, replicas }) =>
      ({ spec: { ...SPEC, replicas }, createdAt, generation: 1 }))
    const requests = under('request/', ({ createdAt, node }) =>
      ({ network: NETWORK, wanted: null, stamp: BigInt(createdAt!) << 16n, hidden: failed.has(node!) }))
    return to => {
      load(to.networks, [[NETWORK, network]])
      load(to.facts.nodes, nodes)
      load(to.facts.rows, services)
      load(to.requests, requests)
      load(to.leases, leases.map(lease => [lease.key, lease]))
      return to.book
    }
  }
}

function merge(node: SimulatedNode, row: Row): void {
  const known = node.rows.get(row.key)
  const isNewer = known === undefined || known.stamp < row.stamp
    || (known.stamp === row.stamp && known.writer < row.writer)
  if (!isNewer) return
  node.rows.set(row.key, row)
  node.isChanged = true
  if (row.stamp > node.clock) node.clock = row.stamp
}
