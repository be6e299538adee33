// A cluster with more tasks than the other simulations can afford. Only the manager and a node that joins later have
// tables. The manager also has all facts, an orchestrator and the lease book. Each worker has an orchestrator that knows
// one service, and tasks that start and stop at once. Time passes in rounds, and the rows of a round arrive together.
import { WatchedMap } from '../../../base/watched-map.ts'
import { FEATURE_LEVEL } from '../../features/level.ts'
import { LeaseBook } from '../../leases/book.ts'
import { COUNTER_BITS, type Lease } from '../../leases/space.ts'
import { REST_MS } from '../../networks/ipam.ts'
import { VNI_INGRESS } from '../../networks/subnets.ts'
import type { Change, Write } from '../../tables/events.ts'
import { Bench, peer } from '../../tables/pair.test-kit.ts'
import type { AgedRow } from '../../tables/row-codec.ts'
import { NO_OCTETS } from '../../tables/rows.ts'
import { WALL_START_MS } from '../../tables/simulation.test-kit.ts'
import { ClusterFacts, type NodeFact, type TaskFact } from '../facts.ts'
import type { LocalEvent, Now, StartOrder, Surroundings } from '../orders.ts'
import { creation, update } from '../rollout/changes.ts'
import { type ServiceSpec, TABLE_LEASE, TABLE_ROLLOUT, TABLE_SERVICE, TABLE_TASK, taskName } from '../rows.ts'
import { serviceRow } from '../service-codec.ts'
import { nodeOf, specOf } from '../services.test-kit.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { DRAIN_MOST_MS, makeDrainCounters } from '../tasks/drains.ts'
import { Orchestrator } from '../tasks/orchestrator.ts'
import { newTemplateId } from '../templates.ts'
import { rowWrite } from './service-host.test-kit.ts'

const TABLE_ENDPOINT = 'endpoint'
const TABLES = [...SERVICE_TABLES, { name: TABLE_ENDPOINT, owned: true }]
const NETWORKS = [{ name: 'app', net: '10.1', vni: VNI_INGRESS + 1 }, { name: 'ingress', net: '10.2',
  vni: VNI_INGRESS }]
/** Long enough for a claim to settle and for a drain to end. */
const ROUND_MS = 2 * DRAIN_MOST_MS
const DELIVERY_MS = 20
const SURROUNDINGS: Surroundings = { contact: () => null, isFollowed: true, mayJudge: true }

const utf8 = new TextDecoder()
const parse = (value: Uint8Array | null | undefined) => value == null ? undefined : JSON.parse(utf8.decode(value))
const nowAt = (nowMs: number): Now => ({ nowMs, wallMs: WALL_START_MS + nowMs })

function taskFactOf(key: string, value: Uint8Array | null | undefined): TaskFact | undefined {
  const [node, id] = key.split('/')
  return value == null ? undefined : Object.assign(parse(value), { id, node, isHidden: false })
}

function orchestratorOf(node: string, facts: ClusterFacts): Orchestrator {
  let count = 0
  const makeId = (): string => `${node}${count += 1}`.padStart(25, '0')
  return new Orchestrator({ node, makeId, facts, restored: [], drainCounters: makeDrainCounters() }, nowAt(0))
}

class Worker {
  readonly facts: ClusterFacts
  readonly leases = new WatchedMap<Lease>()
  starts = 0
  readonly #node: string
  readonly #machine: Orchestrator
  readonly #standby = new Map<string, StartOrder>()
  /** By task ID: the keys of its endpoints. */
  readonly #endpoints = new Map<string, string[]>()
  /** By key: the last write of this round. */
  readonly #writes = new Map<string, Write>()
  #ports = 0

  constructor(node: string, { networks, nodes }: ClusterFacts) {
    this.#node = node
    this.facts = new ClusterFacts({ leases: this.leases, networks })
    nodes.watch((id, fact) => this.facts.nodes.put(id, fact))
    this.#machine = orchestratorOf(node, this.facts)
  }

  round(startMs: number): AgedRow[] {
    for (const afterMs of [0, 200, 200 + DRAIN_MOST_MS]) {
      for (let events = this.#step(startMs + afterMs, []); events.length > 0;) {
        events = this.#step(startMs + afterMs, events)
      }
    }
    const rows = Array.from(this.#writes.values(), (write, counter) => ({
      row: { ...write, proof: NO_OCTETS,
        stamp: { ms: WALL_START_MS + startMs, counter, node: this.#node, epoch: 100 } },
      ageMs: 0,
    }))
    this.#writes.clear()
    return rows
  }

  #step(nowMs: number, before: readonly LocalEvent[]): LocalEvent[] {
    const { starts, stops, writes } = this.#machine.step(nowAt(nowMs), SURROUNDINGS, before)
    const events: LocalEvent[] = []
    for (const write of writes) {
      this.#writes.set(write.key, write)
      this.facts.tasks.put(write.key, taskFactOf(write.key, write.value))
    }
    for (const order of this.#standby.values()) {
      if (this.#machine.isReleased(order.task)) events.push(this.#start(order))
    }
    for (const order of starts) {
      if (order.isStandby) this.#standby.set(order.task, order)
      events.push(order.isStandby ? { type: 'prepared', task: order.task } : this.#start(order))
    }
    for (const task of stops) {
      for (const key of this.#endpoints.get(task)!) this.#writes.set(key, rowWrite(TABLE_ENDPOINT, key, null))
      this.#endpoints.delete(task)
      events.push({ type: 'ended', task, exitCode: 143 })
    }
    return events
  }

  #start({ networks, service, slot, task }: StartOrder): LocalEvent {
    const container = task.padStart(64, '0')
    const writes = networks.map(({ address, network }, n) =>
      rowWrite(TABLE_ENDPOINT, `${this.#node}/${this.#ports += 1}`, { network, address, mac: '02:42:0a:01:00:02',
        task: taskName(service.id, slot, task), taskId: container, interface: `eth${n}`, promiscuous: false })
    )
    for (const write of writes) this.#writes.set(write.key, write)
    this.#endpoints.set(task, writes.map(({ key }) => key))
    this.#standby.delete(task)
    this.starts += 1
    return { type: 'running', task, container }
  }
}

export class LargeCluster {
  readonly manager = new Bench('manager', { tables: TABLES })
  /** The nodes that have tables. */
  readonly holders = [this.manager]
  readonly facts: ClusterFacts
  /** By the ID of their service. */
  readonly workers = new Map<string, Worker>()
  readonly #leases = new WatchedMap<Lease>()
  readonly #book: LeaseBook
  readonly #machine: Orchestrator

  constructor(workers: number) {
    const networks = new WatchedMap<{ name: string; subnet: string; gateway: string; vni: number; attachable: true }>()
    for (const { name, net, vni } of NETWORKS) {
      networks.set(name, { name, subnet: `${net}.0.0/16`, gateway: `${net}.0.1`, vni, attachable: true })
    }
    const facts = this.facts = new ClusterFacts({ leases: this.#leases, networks })
    this.#book = new LeaseBook(facts, { networks, leases: this.#leases, requests: new WatchedMap(),
      endpoints: new WatchedMap() })
    this.#machine = orchestratorOf('manager-id', facts)
    this.#addNode('manager', 'manager')
    for (let n = 0; n < workers; n += 1) {
      this.#addNode(`worker${n}`, 'worker')
      this.workers.set(`service${n}`, new Worker(`worker${n}-id`, facts))
    }
  }

  /** Creates or updates all services, each with a network and a published port. Returns whether that has completed. */
  deploy(replicas: number, version: number, withinRounds: number): boolean {
    const { facts, manager } = this
    const tables = { rows: facts.rows, rollouts: facts.rollouts, tasks: [] }
    const ids = [...this.workers.keys()]
    const writes = ids.flatMap((id, n) =>
      (version === 1 ? creation : update)(tables, id, specFor(n, replicas, version), nowAt(manager.nowMs).wallMs).writes
    )
    manager.step({ type: 'write', writes })
    const isDone = (id: string): boolean => {
      const tasks = [...facts.liveTasksOf(id).values()]
      return tasks.length === replicas && tasks.every(task => task.state === 'running' && task.generation === version)
        && (version === 1 || facts.rollouts.get(id)?.state === 'completed')
    }
    for (let round = 0; round < withinRounds && !ids.every(isDone); round += 1) this.#round()
    return ids.every(isDone)
  }

  /** Adds a node with empty tables. */
  join(name: string): void {
    const holder = new Bench(name, { tables: TABLES })
    holder.leap(this.manager.nowMs)
    this.holders.push(holder)
    this.#addNode(name, 'worker')
  }

  /** Has the holders compare their tables until those are equal. Returns whether they became so in time. */
  converge(withinMs: number): boolean {
    const isEqual = (): boolean =>
      TABLES.every(({ name }) => new Set(this.holders.map(({ tables }) => tables.digest(name))).size === 1)
    for (let ms = 0; ms < withinMs && !isEqual(); ms += 1000) {
      this.manager.step({ type: 'ask', peers: this.holders.slice(1).map(({ options }) => options.name) })
      this.pass(1000)
    }
    return isEqual()
  }

  /** Lets time pass for the holders, and delivers their messages to each other. */
  pass(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += DELIVERY_MS) {
      for (const holder of this.holders) holder.pass(DELIVERY_MS)
      for (const holder of this.holders) {
        for (const { octets, to } of holder.sent.splice(0)) {
          const receiver = this.holders.find(({ options }) => options.name === to)
          receiver?.step({ type: 'message', from: holder.options.name, octets })
        }
        holder.persisted = []
        if (holder !== this.manager) holder.changes = []
      }
    }
  }

  #addNode(name: string, role: NodeFact['role']): void {
    this.facts.nodes.set(`${name}-id`, nodeOf(`${name}-id`, { name, role, level: FEATURE_LEVEL }))
    const peers = Array.from(this.facts.nodes.values(), node => peer(node.name))
    for (const holder of this.holders) holder.peers(...peers.filter(one => one.name !== holder.options.name))
  }

  #round(): void {
    const { manager } = this
    const now = nowAt(manager.nowMs)
    this.#follow()
    const leases = this.#book.step('manager-id', now.wallMs, REST_MS).writes
    manager.step({ type: 'write', writes: [
      ...leases.map(({ key, value }) => rowWrite(TABLE_LEASE, key, value)),
      ...this.#machine.step(now, SURROUNDINGS, []).writes,
    ] })
    this.#follow()
    for (const worker of this.workers.values()) {
      const rows = worker.round(now.nowMs)
      for (const holder of this.holders) holder.step({ type: 'rows', rows })
      this.#follow()
    }
    this.pass(ROUND_MS)
  }

  #follow(): void {
    for (const change of this.manager.changes.splice(0)) this.#apply(change)
  }

  #apply({ key, new: row, table }: Change): void {
    if (table === TABLE_TASK) return this.facts.tasks.put(key, taskFactOf(key, row?.value))
    if (![TABLE_LEASE, TABLE_ROLLOUT, TABLE_SERVICE].includes(table)) return
    const value = parse(row?.value)
    const worker = this.workers.get(key.split('/')[table === TABLE_LEASE ? 2 : 0]!)
    if (table === TABLE_LEASE) {
      const lease = value && { ...value, key, stamp: BigInt(row!.stamp.ms) << COUNTER_BITS }
      for (const leases of [this.#leases, worker?.leases]) leases?.put(key, lease)
      return
    }
    for (const facts of [this.facts, worker!.facts]) {
      if (table === TABLE_ROLLOUT) facts.rollouts.put(key, value)
      else facts.rows.put(key, value && serviceRow.parse(value))
      if (table === TABLE_SERVICE && !key.includes('/')) facts.services.set(key, { ...facts.rows.get(key)!, id: key })
    }
  }
}

function specFor(n: number, replicas: number, version: number): ServiceSpec {
  const spec = specOf(`service${n}`, replicas, {
    env: [`VERSION=${version}`],
    constraints: [`node.hostname==worker${n}`],
    networks: NETWORKS.map(({ name }) => ({ id: name, aliases: [] })),
  })
  return {
    ...spec,
    ports: [{ protocol: 'tcp', mode: 'ingress', published: 8000 + n, target: 80, source: 'node' }],
    update: { ...spec.update, parallelism: 0, monitorMs: 0 },
    task: { ...spec.task, identity: { id: newTemplateId(spec.task), level: 4 } },
  }
}
