// A node of a simulated cluster that runs services: tables, the orchestrator, and processes that
// are not there. What the daemon does in services/agent.ts is done here in virtual time.
import { makeRandom, pick, type Random32 } from '../../../base/prng.ts'
import type { WatchedMap } from '../../../base/watched-map.ts'
import { COST_MS } from '../../simulation/processor.test-kit.ts'
import type { Change, Write } from '../../tables/events.ts'
import type { SimNode, World } from '../../tables/simulation.test-kit.ts'
import { FEATURE_LEVEL } from '../../features/level.ts'
import { OWN_LABELS } from '../../features/node-labels.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { makeDrainCounters } from '../tasks/drains.ts'
import type { NodeFact, PartitionRule, ServiceFact, TaskFact } from '../facts.ts'
import type { LocalEvent, Orders, RestoredTask, StartOrder } from '../orders.ts'
import { existingServices } from '../removals.ts'
import {
  type LeaseRow, type NodeSpecRow, type RolloutRow, type ServiceRow, type ServiceTaskRow, TABLE_LEASE,
  TABLE_NODE_SPEC, TABLE_ROLLOUT, TABLE_SERVICE, TABLE_TASK,
} from '../rows.ts'
import { encodeService, serviceRow } from '../service-codec.ts'
import { slotKey } from '../placement/vacancies.ts'
import { volumeNamesOf } from '../placement/volume-names.ts'
import { TABLE_VOLUME, volumeFactOf, volumeKey, type VolumeRow } from '../volume-rows.ts'
import { SimulatedAllocator } from './service-leases.test-kit.ts'
import { CheckedOrchestrator, factsOf, loadNodes, type Snapshot } from '../snapshots.test-kit.ts'

export const NETWORK = 'net'
const NETWORKS = new Map([[NETWORK, { name: NETWORK }]])
/** A command that no node can start. */
export const BAD_COMMAND = 'bad'
/** A command that fails soon after it is in service. */
export const CRASHING_COMMAND = 'crashing'
const CRASH_SPREAD_MS = 800
/** In a world that has this table, a node knows only the nodes whose rows it has. */
export const TABLE_NODE = 'node'
export const TABLE_SETTINGS = 'cluster'
const USED_TABLES = [TABLE_NODE, TABLE_SETTINGS, TABLE_VOLUME, ...SERVICE_TABLES.map(({ name }) => name)]
const GATHER_MS = 25
const START_MIN_MS = 20
const START_SPREAD_MS = 300
const STOP_MAX_MS = 800

export type LocalTask = {
  id: string
  service: string
  slot: string
  generation: number
  /** The first word of its command, without the tag of an image. */
  program: string
  address: string | null
  /** When the orchestrator ordered its start, or released it from standby. */
  orderedMs: number
  begunMs: number
  state: 'running' | 'ended'
  exitCode?: number
}

type Shown<T> = Readonly<{ value: T; isShown: boolean }> & { taskFact?: TaskFact }

/** By zone. Every step compares the labels of every node, which is free when they are the same object. */
const OLD_LABELS = [{ zone: 'a' }, { zone: 'b' }] as const
const LABELS = OLD_LABELS.map(labels => ({ ...labels, ...OWN_LABELS }))

const decoded = new WeakMap<Uint8Array, unknown>()
/** By their text: every node decodes the same rows. */
const recent = new Map<string, unknown>()
const RECENT_MAX = 4096
const utf8 = new TextDecoder()

export function decode<T>(octets: Uint8Array): T {
  let value = decoded.get(octets)
  if (value === undefined) {
    value = decodeNew(octets)
    decoded.set(octets, value)
  }
  return value as T
}

function decodeNew(octets: Uint8Array): unknown {
  const text = utf8.decode(octets)
  return recent.get(text) ?? parse(text)
}

function parse(text: string): unknown {
  const json = JSON.parse(text) as object
  const value = Object.hasOwn(json, 'updatedAt') ? serviceRow.parse(json) : json
  if (recent.size >= RECENT_MAX) recent.clear()
  recent.set(text, value)
  return value
}

export function rowWrite(table: string, key: string, value: object | null): Write {
  if (table === TABLE_SERVICE && value !== null) return { table, key, value: encodeService(value as ServiceRow) }
  return { table, key,
    value: value === null ? null : new TextEncoder().encode(JSON.stringify(value)) }
}

/** The same object as long as the row is the same, as the daemon does it. */
function taskFactOf(key: string, row: Shown<unknown>): TaskFact {
  if (row.taskFact !== undefined) return row.taskFact
  const [node = '', id = ''] = key.split('/')
  return row.taskFact = { ...row.value as ServiceTaskRow, id, node, isHidden: !row.isShown }
}

export class ServiceHost {
  readonly node: SimNode
  isManager: boolean
  /** Processes that outlive their daemon. */
  readonly local = new Map<string, LocalTask>()
  /** Its volumes directory, by name. It is published only in a world that has the volume table. */
  readonly volumes = new Map<string, VolumeRow>()
  /** Called before a task is stopped. @param isUnheard not all nodes have said that they know */
  onStop: (id: string, isUnheard: boolean) => void = () => {}
  /** @param newVolumes those that its start has created */
  onStart: (task: LocalTask, newVolumes: readonly string[]) => void = () => {}
  /** The process of a task is gone. */
  onEnd: (task: LocalTask) => void = () => {}
  onCall: (nodes: readonly string[]) => void = () => {}
  onWrite: (writes: readonly Write[]) => void = () => {}
  /** How long it takes to get the image of a task. */
  pullMs: (order: StartOrder) => number = () => 0
  bootedMs = 0
  /** Each step is compared with a recomputation from scratch. */
  isChecked = true
  /** A step loads only what has changed, as the daemon does, and is not checked. It cannot be old or remove nodes. */
  isIncremental = false
  /** It takes everybody for present who was not called dead, as versions before 0.2 do. */
  isOld = false
  /** As in releases before 0.2, which stop a task before another takes its place, but for updates. */
  isStoppingFirst = false
  /** Set when its disk is lost, as the daemon does when it finds its peer marker. */
  mustNotClaim = false
  /** See remove(). */
  isRemoved = false
  /** Of all its lives together. */
  readonly drainCounters = makeDrainCounters()
  readonly #world: World
  readonly #hosts: readonly ServiceHost[]
  readonly #random: Random32
  readonly #tables = new Map<string, Map<string, Shown<unknown>>>()
  readonly #facts = new Map<string, Readonly<{ table: string; made: unknown }>>()
  /** Standby tasks that are ready, each with the function that starts it. */
  readonly #standby = new Map<string, () => void>()
  /** Tasks without a row, which are being stopped. */
  #orphans: LocalTask[] = []
  #machine: CheckedOrchestrator | null = null
  #allocator: SimulatedAllocator | null = null
  #events: LocalEvent[] = []
  /** The last snapshot that an incremental host has loaded, and the changes since. */
  #loaded: Snapshot | undefined
  #unloaded: Pick<Change, 'key' | 'table'>[] = []
  #loadedPeers: SimNode['peers'] | undefined
  #wakeMs = Infinity
  #life = 0

  constructor(world: World, node: SimNode, hosts: readonly ServiceHost[], isManager: boolean) {
    this.node = node
    this.isManager = isManager
    this.#world = world
    this.#hosts = hosts
    this.#random = makeRandom(world.random())
  }

  boot(): void {
    const { node } = this
    const restored = [...node.disk.rows.values()].map(({ row }) => row)
      .filter(row => row.table === TABLE_TASK && row.value !== null
        && row.key.startsWith(`${node.id}/`))
      .map(row => this.#restored(row.key.slice(node.id.length + 1), decode(row.value!)))
    this.#life += 1
    this.#orphans = [...this.local.values()].filter(({ id }) => !restored.some(one => one.id === id))
    for (const task of this.#orphans) {
      this.#later(STOP_MAX_MS, () => {
        this.end(task, 143)
        this.local.delete(task.id)
      }, false)
    }
    this.bootedMs = this.#world.nowMs
    this.#events = []
    this.#standby.clear()
    this.#wakeMs = Infinity
    // Occupants are polled, so a recomputation can notice their end a step earlier.
    const hasOccupants = this.#orphans.some(({ state }) => state === 'running')
    this.#machine = new CheckedOrchestrator({ node: node.id, makeId: () => this.#makeId(), restored,
      drainCounters: this.drainCounters }, this.#now(), this.isChecked && !hasOccupants)
    this.#allocator = this.isManager ? new SimulatedAllocator(node.id, this.#machine.facts) : null
    this.#world.start(node)
    this.#facts.clear()
    this.#loaded = undefined
    for (const name of node.tables!.tableNames().filter(one => USED_TABLES.includes(one))) {
      this.#tables.set(name, new Map([...node.tables!.allRows(name)]
        .filter(({ row }) => row.value !== null)
        .map(({ row, isShown }) => [row.key, { value: decode(row.value!), isShown }])))
    }
    if (this.#tables.has(TABLE_NODE)) this.write(rowWrite(TABLE_NODE, `${node.id}/node`, {}))
    this.#wake(this.#world.nowMs + GATHER_MS)
  }

  /** All nodes learn of it at once. */
  setRole(isManager: boolean): void {
    this.isManager = isManager
    if (isManager && this.#machine !== null) this.#allocator ??= new SimulatedAllocator(this.node.id, this.#machine.facts)
    for (const host of this.#hosts) if (host.node.tables !== null) host.changed([])
  }

  /** As kill -9 does. @param isPowerLost its tasks are gone, too */
  kill(isPowerLost: boolean): void {
    this.#machine = null
    this.#life += 1
    if (isPowerLost) this.#clearTasks()
    this.#world.kill(this.node)
  }

  #clearTasks(): void {
    for (const task of this.local.values()) this.end(task, 137)
    this.local.clear()
  }

  /** As `node rm` does: the node stops, and the others no longer have it or its tasks. */
  remove(): void {
    if (this.node.tables !== null) this.kill(true)
    this.#clearTasks()
    this.isRemoved = true
    for (const host of this.#hosts.filter(({ node }) => node.tables !== null)) {
      host.#outdated(TABLE_TASK)
      host.changed([])
    }
  }

  changed(changes: readonly Change[]): void {
    if (this.isIncremental) this.#unloaded.push(...changes)
    if (changes.length === 0) this.#loadedPeers = undefined
    for (const { table, key, new: row, isShown } of changes) {
      this.#outdated(table)
      if (row === null || row.value === null) this.#tables.get(table)?.delete(key)
      else this.#tables.get(table)?.set(key, { value: decodeNew(row.value), isShown })
    }
    this.#wake(this.#world.nowMs + GATHER_MS)
  }

  /** A message about tasks that are about to stop. */
  hear(from: SimNode, octets: Uint8Array): void {
    if (this.#machine?.hear(this.#world.nowMs, from.id, octets) === true) {
      this.#wake(this.#world.nowMs)
    }
  }

  write(...writes: Write[]): void {
    if (writes.length === 0) return
    this.#world.step(this.node, { type: 'write', writes })
    this.onWrite(writes)
  }

  /** The process of a task ends by itself. */
  end(task: LocalTask, exitCode: number): void {
    if (task.state !== 'running') return
    task.state = 'ended'
    task.exitCode = exitCode
    this.onEnd(task)
    this.#tell({ type: 'ended', task: task.id, exitCode })
  }

  get #services(): ServiceFact[] {
    return this.#made('services', TABLE_SERVICE, () => existingServices(this.rows<ServiceRow>(TABLE_SERVICE))
      .map(([id, { spec: written, version, generation, spreads, slots, kept }]): ServiceFact => {
        const spec = !this.isStoppingFirst ? written
          : { ...written, update: { ...written.update, order: 'stop-first' as const } }
        return { id, spec, version, generation, spreads, slots, kept }
      }))
  }

  get facts(): Snapshot {
    const services = this.#services
    const tasks = this.#made('tasks', TABLE_TASK, rows => [...rows]
      .map(([key, row]) => taskFactOf(key, row))
      .filter(task => !task.isHidden || !this.#hosts.some(({ isRemoved, node }) => isRemoved && node.id === task.node)))
    const mayJudge = this.node.tables!.peers().some(peer => peer.isEqual)
    return {
      nodes: this.#nodes(), services, tasks, rows: this.rows<ServiceRow>(TABLE_SERVICE),
      rollouts: this.rows<RolloutRow>(TABLE_ROLLOUT), leases: this.rows<LeaseRow>(TABLE_LEASE),
      volumes: this.#made('volumes', TABLE_VOLUME, rows =>
        new Map([...rows].map(([key, { value }]) => [key, volumeFactOf(key, value as VolumeRow)]))),
      onPartition: this.#onPartition,
      lag: this.node.lag?.stateAt(this.#world.nowMs),
      networks: NETWORKS, mayJudge, isFollowed: true, mustNotClaim: this.mustNotClaim &&= !mayJudge,
      unlisted: () => this.#hosts.filter(({ isRemoved, node }) => !isRemoved && this.node.peers.has(node.name)
        && this.#tables.get(TABLE_NODE)?.has(`${node.id}/node`) === false).map(({ node }) => node.id),
      occupantOf: (service, slot) => this.#orphans.some(task =>
        task.state === 'running' && task.service === service && task.slot === slot) ? 'an earlier task' : null,
    }
  }

  rows<T>(table: string): ReadonlyMap<string, T> {
    return this.#made(table, table, rows =>
      new Map([...rows].map(([key, { value }]) => [key, value as T])))
  }

  /** Made from a table, and kept until that changes. */
  #made<T>(what: string, table: string, make: (rows: Map<string, Shown<unknown>>) => T): T {
    const known = this.#facts.get(what)
    if (known !== undefined) return known.made as T
    const made = make(this.#tables.get(table) ?? new Map())
    this.#facts.set(what, { table, made })
    return made
  }

  #outdated(table: string): void {
    for (const [what, fact] of this.#facts) if (fact.table === table) this.#facts.delete(what)
  }

  get #onPartition(): PartitionRule | undefined {
    return this.rows<{ onPartition: PartitionRule }>(TABLE_SETTINGS).get('settings')?.onPartition
  }

  #nodes(): NodeFact[] {
    const specs = this.rows<NodeSpecRow>(TABLE_NODE_SPEC)
    const tables = this.node.tables!
    const restarts = tables.restarts(this.#world.nowMs)
    const rows = this.#tables.get(TABLE_NODE)
    return this.#hosts.filter(host => !host.isRemoved && rows?.has(`${host.node.id}/node`) !== false).map(({ node, isManager, isOld, isStoppingFirst }) => ({
      id: node.id, name: node.name, role: isManager ? 'manager' : 'worker',
      isAlive: node === this.node || restarts.has(node.id)
        || (this.node.peers.get(node.name)?.state === 'alive' && !tables.isOverdue(node.id)),
      ...restarts.has(node.id) && { isRestarting: true },
      availability: specs.get(node.id)?.availability ?? 'active',
      level: isOld || isStoppingFirst ? 2 : FEATURE_LEVEL, labels: (isOld || isStoppingFirst ? OLD_LABELS : LABELS)[node.index % 2]!,
      ...!this.isIncremental && this.#contact(node),
    }))
  }

  #contact(other: SimNode): Pick<NodeFact, 'contact'> {
    const contact = this.isOld || other === this.node ? null : this.#world.contact(this.node, other)
    return contact === null ? {} : { contact }
  }

  #restored(id: string, row: ServiceTaskRow): RestoredTask {
    const local = this.local.get(id)?.state ?? 'none'
    return { id, row, local, container: local === 'none' ? null : id, exitCode: this.local.get(id)?.exitCode ?? 0 }
  }

  #now(): { nowMs: number; wallMs: number } {
    return { nowMs: this.#world.nowMs, wallMs: this.#world.wallMs(this.node) }
  }

  #wake(atMs: number): void {
    if (atMs >= this.#wakeMs) return
    this.#wakeMs = atMs
    const life = this.#life
    this.#world.timer(this.node, atMs, () => {
      if (this.#life !== life || this.#wakeMs !== atMs) return
      this.#wakeMs = Infinity
      if (this.node.isPaused) this.#wake(this.#world.nowMs + 100)
      else this.#step()
    })
  }

  #publishVolumes(): void {
    if (!this.#tables.has(TABLE_VOLUME)) return
    const rows = this.rows<VolumeRow>(TABLE_VOLUME)
    const own = new Map([...this.volumes].map(([name, row]) => [volumeKey(this.node.id, name), row]))
    const keys = new Set([...own.keys(), ...[...rows.keys()].filter(key => key.startsWith(`${this.node.id}/`))])
    this.write(...[...keys].filter(key => JSON.stringify(own.get(key)) !== JSON.stringify(rows.get(key)))
      .map(key => rowWrite(TABLE_VOLUME, key, own.get(key) ?? null)))
  }

  /** Returns a snapshot whose nodes and tasks are outdated: only the machine's facts have the current ones. */
  #loadChanges(): Snapshot {
    const { facts } = this.#machine!
    const changes = this.#unloaded.splice(0)
    const before = this.#loaded?.mayJudge === true ? this.#loaded : undefined
    if (before === undefined) {
      const whole = this.facts
      factsOf(whole, facts, this.#loaded)
      return this.#loaded = whole
    }
    for (const { key, table } of changes) {
      const row = this.#tables.get(table)?.get(key)
      if (table === TABLE_TASK) facts.tasks.put(key, row && taskFactOf(key, row))
      else if (table === TABLE_LEASE) (facts.leases as WatchedMap<unknown>).put(key, row?.value)
      else if (table === TABLE_NODE || table === TABLE_NODE_SPEC) this.#loadedPeers = undefined
    }
    if (this.#loadedPeers !== this.node.peers) loadNodes(facts, this.#nodes())
    this.#loadedPeers = this.node.peers
    const after = { ...before, services: this.#services, rows: this.rows<ServiceRow>(TABLE_SERVICE),
      rollouts: this.rows<RolloutRow>(TABLE_ROLLOUT), onPartition: this.#onPartition }
    factsOf(after, facts, before)
    this.#loaded = after
    return { ...after, leases: facts.leases }
  }

  #stepLoaded({ isFollowed, mayJudge, mustNotClaim, occupantOf, unlisted }: Snapshot, events: readonly LocalEvent[]): Orders {
    const contact = (id: string) => this.#world.contact(this.node, this.#world.nodeOf(id))
    const lag = this.node.lag?.stateAt(this.#world.nowMs)
    return this.#machine!.stepLoaded(this.#now(), { contact, isFollowed, lag, mayJudge, mustNotClaim, occupantOf, unlisted }, events)
  }

  #step(): void {
    this.node.thread?.charge(COST_MS.pass)
    this.#publishVolumes()
    const events = this.#events
    this.#events = []
    const facts = this.isIncremental ? this.#loadChanges() : this.facts
    const orders = this.isIncremental ? this.#stepLoaded(facts, events) : this.#machine!.step(this.#now(), facts, events)
    this.write(...orders.writes)
    this.#obey(orders)
    this.write(...this.#allocator?.step(facts, this.isChecked) ?? [])
    this.#wake(Math.max(orders.wakeAtMs, this.#world.nowMs + 0.01))
  }

  #obey({ words, starts, stops, unheard, forgets, calls }: Orders): void {
    if (calls.length > 0) this.onCall(calls)
    for (const { to, octets } of words) {
      const other = this.#hosts.find(({ node }) => node.id === to)
      if (other !== undefined) this.#world.send(this.node, other.node, octets, false)
    }
    for (const order of starts) this.#prepare(order)
    for (const [id, start] of this.#standby) {
      if (this.#machine!.isLive(id) && !this.#machine!.isReleased(id)) continue
      this.#standby.delete(id)
      start()
    }
    for (const id of stops) {
      this.node.thread?.charge(COST_MS.stopTask)
      this.onStop(id, unheard.has(id))
      const task = this.local.get(id)
      this.#later(pick(this.#random, STOP_MAX_MS), () => {
        if (task === undefined) return this.#tell({ type: 'ended', task: id, exitCode: null })
        this.end(task, 143)
      }, true)
    }
    for (const id of forgets) this.local.delete(id)
  }

  #prepare(order: StartOrder): void {
    const { isStandby, service, task: id } = order
    const program = (service.spec.task.imageName ?? service.spec.task.command[0]!).split(':')[0]!
    const orderedMs = this.#world.nowMs
    this.#later(this.pullMs(order) + START_MIN_MS + pick(this.#random, START_SPREAD_MS), () => {
      if (program === BAD_COMMAND) {
        return this.#tell({ type: 'refused', task: id, error: 'no such program', isForGood: true })
      }
      if (!isStandby) return this.#start(order, program, orderedMs)
      this.#standby.set(id, () => {
        const releasedMs = this.#world.nowMs
        this.#later(START_MIN_MS, () => this.#start(order, program, releasedMs), false)
      })
      this.#tell({ type: 'prepared', task: id })
    }, false)
  }

  #start({ task: id, service, slot, networks }: StartOrder, program: string, orderedMs: number): void {
    if (!this.#machine!.isLive(id)) return
    this.node.thread?.charge(COST_MS.startTask)
    const task: LocalTask = { id, service: service.id, slot, generation: service.generation, program,
      address: networks[0]?.address ?? null, orderedMs, begunMs: this.#world.nowMs, state: 'running' }
    this.local.set(id, task)
    const newVolumes = volumeNamesOf(service, slot).filter(name => !this.volumes.has(name))
    for (const name of volumeNamesOf(service, slot)) {
      const uses = { ...this.volumes.get(name)?.uses, [slotKey(service.id, slot)]: this.#now().wallMs }
      this.volumes.set(name, { uses })
    }
    this.#tell({ type: 'running', task: id, container: id })
    this.onStart(task, newVolumes)
    if (program !== CRASHING_COMMAND) return
    this.#later(GATHER_MS + pick(this.#random, CRASH_SPREAD_MS), () => this.end(task, pick(this.#random, 2)), true)
  }

  #tell(event: LocalEvent): void {
    if (this.#machine === null) return
    this.#events.push(event)
    this.#wake(this.#world.nowMs + GATHER_MS)
  }

  /** @param isSure also when the daemon dies meanwhile: the signal is on its way */
  #later(inMs: number, run: () => void, isSure: boolean): void {
    const life = this.#life
    this.#world.timer(this.node, this.#world.nowMs + inMs, () => {
      if (isSure || this.#life === life) run()
    })
  }

  #makeId(): string {
    return `${this.#random().toString(36)}${this.#random().toString(36)}`.padStart(25, '0')
      .slice(-25)
  }
}
