// A simulated cluster with the real membership, tables and orchestrators. It offers commands and faults, and records
// them together with the starts and ends of tasks.
import { RESTARTS_TABLE } from '../../tables/restarts.ts'
import type { SimNode } from '../../tables/simulation.test-kit.ts'
import type { PartitionRule } from '../facts.ts'
import { existingRow } from '../removals.ts'
import { creation, removal, update } from '../rollout/changes.ts'
import { type ServiceSpec, type ServiceTemplate, TABLE_NODE_SPEC } from '../rows.ts'
import { specOf } from '../services.test-kit.ts'
import { SERVICE_TABLES, VOLUME_TABLE } from '../tables.test-kit.ts'
import { newTemplateId } from '../templates.ts'
import { TABLE_VOLUME } from '../volume-rows.ts'
import type { History, Phase, Restore, Run } from './guarantees-checker.test-kit.ts'
import { MeshWorld } from './mesh-world.test-kit.ts'
import { type LocalTask, rowWrite, ServiceHost, TABLE_NODE, TABLE_SETTINGS } from './service-host.test-kit.ts'

const POLL_MS = 100
/** A node accepts the rows of a clock that is wrong by less. */
const CLOCK_FAULT_MS = 30_000

export type ClusterOptions = Readonly<{
  seed: number
  nodes: number
  lossPerMille?: number
  onPartition?: PartitionRule
  hasVolumeTable?: boolean
  /** Each step is compared with a recomputation from scratch. */
  isChecked?: boolean
  /** See ServiceHost. */
  isIncremental?: boolean
}>

export type Backup = Readonly<{ atMs: number; disk: SimNode['disk'] }>

export class RecordedCluster implements History {
  readonly world: MeshWorld
  readonly hosts: ServiceHost[] = []
  readonly runs: Run[] = []
  readonly phases: Phase[] = []
  readonly restores: Restore[] = []
  /** Services whose slots must never have two processes. */
  readonly exclusive = new Set<string>()
  readonly #runs = new Map<string, Run>()
  readonly #cuts = new Set<string>()

  constructor(options: ClusterOptions) {
    const { hasVolumeTable = true, isChecked = true, lossPerMille = 0, nodes, onPartition = 'majority', seed } = options
    const tables = [
      ...SERVICE_TABLES,
      ...(hasVolumeTable ? [VOLUME_TABLE] : []),
      ...[RESTARTS_TABLE, TABLE_NODE].map(name => ({ name, owned: true })),
      { name: TABLE_SETTINGS, owned: false },
    ]
    const world = (this.world = new MeshWorld(seed, nodes, tables, lossPerMille))
    world.keepsRows = true
    world.onChange = (node, changes) => this.hosts[node.index]!.changed(changes)
    world.onWord = (to, from, bytes) => this.hosts[to.index]!.hear(from, bytes)
    for (const node of world.nodes) {
      const host = new ServiceHost(world, node, this.hosts, node.index < 3)
      host.isChecked = isChecked
      host.isIncremental = options.isIncremental === true
      this.#watch(host)
      this.hosts.push(host)
    }
    for (const host of this.hosts) this.boot(host)
    this.hosts[0]!.write(rowWrite(TABLE_SETTINGS, 'settings', { onPartition }))
    this.until(() =>
      this.hosts.every(({ facts }) => facts.mayJudge && facts.nodes.length === nodes && facts.onPartition)
    )
  }

  get members(): ServiceHost[] {
    return this.hosts.filter(host => !host.isRemoved)
  }

  get up(): ServiceHost[] {
    return this.members.filter(({ node }) => node.tables !== null && !node.isPaused)
  }

  running(service: string, hosts: readonly ServiceHost[] = this.hosts): LocalTask[] {
    return hosts
      .flatMap(host => [...host.local.values()])
      .filter(task => task.state === 'running' && task.service === service)
  }

  /** Returns whether the condition held in time. */
  until(holds: () => unknown, withinMs = 60_000): boolean {
    for (let ms = 0; ms < withinMs && !holds(); ms += POLL_MS) this.world.runFor(POLL_MS)
    return Boolean(holds())
  }

  /** Creates or updates a service. @param replicas null: global */
  deploy(manager: ServiceHost, name: string, replicas: number | null, task: Partial<ServiceTemplate> = {}): void {
    const plain = specOf(name, replicas, { restart: { condition: 'on-failure', delayMs: 100, maxAttempts: null },
      ...task })
    const spec: ServiceSpec = { ...plain,
      task: { ...plain.task, identity: { id: newTemplateId(plain.task), level: 4 } } }
    const { facts, node } = manager
    const change = existingRow(facts.rows, name) === undefined ? creation : update
    manager.write(...change(facts, name, spec, this.world.wallMs(node)).writes)
  }

  removeService(manager: ServiceHost, name: string): void {
    const { facts, node } = manager
    if (existingRow(facts.rows, name)) manager.write(...removal(facts, name, this.world.wallMs(node)))
  }

  setAvailability(manager: ServiceHost, { node }: ServiceHost, availability: 'active' | 'drain'): void {
    manager.write(rowWrite(TABLE_NODE_SPEC, node.id, { availability, labels: {} }))
  }

  /** Switches a node off for good, and runs `node rm`. */
  removeNode(manager: ServiceHost, host: ServiceHost): void {
    host.remove()
    this.world.step(manager.node, { type: 'remove', node: host.node.id, epoch: host.node.epoch })
    this.deleteRemovedVolumes(manager)
    this.#note()
  }

  deleteRemovedVolumes(manager: ServiceHost): void {
    const removed = this.hosts.filter(({ isRemoved }) => isRemoved).map(({ node }) => node.id)
    const volumes = [...manager.facts.volumes!].filter(([, { node }]) => removed.includes(node))
    manager.write(...volumes.map(([key]) => rowWrite(TABLE_VOLUME, key, null)))
  }

  /** In one direction. */
  cut(from: readonly ServiceHost[], to: readonly ServiceHost[]): void {
    this.world.cut(from.map(({ node }) => node), to.map(({ node }) => node))
    for (const a of from) for (const b of to) this.#cuts.add(`${a.node.name}>${b.node.name}`)
    this.#note()
  }

  split(these: readonly ServiceHost[], those = this.members.filter(host => !these.includes(host))): void {
    this.cut(these, those)
    this.cut(those, these)
  }

  heal(): void {
    this.world.heal()
    this.#cuts.clear()
    this.#note()
  }

  boot(host: ServiceHost): void {
    host.boot()
    this.#note()
  }

  kill(host: ServiceHost, isPowerLost: boolean): void {
    host.kill(isPowerLost)
    this.#note()
  }

  pause({ node }: ServiceHost): void {
    this.world.pause(node)
    this.#note()
  }

  resume({ node }: ServiceHost): void {
    this.world.resume(node)
    this.#note()
  }

  setClock({ node }: ServiceHost, aheadMs: number): void {
    node.aheadMs = aheadMs
    this.#note()
  }

  backUp({ node: { disk } }: ServiceHost): Backup {
    return { atMs: this.world.nowMs, disk: { meta: disk.meta, rows: new Map(disk.rows) } }
  }

  /** Replaces the tables on the disk of a node that is stopped. @param backup null: they are lost */
  restore(host: ServiceHost, backup: Backup | null): void {
    host.node.disk = { meta: backup?.disk.meta ?? null, rows: new Map(backup?.disk.rows) }
    host.mustNotClaim ||= backup === null
    if (backup !== null) this.restores.push({ node: host.node.name, backupMs: backup.atMs, atMs: this.world.nowMs })
  }

  #watch(host: ServiceHost): void {
    const { world } = this
    host.onCall = ids => world.call(host.node, ids)
    host.onStart = ({ begunMs: startMs, generation, id, orderedMs, service, slot }, newVolumes) => {
      const isJob = host.facts.services.find(one => one.id === service)?.spec.task.job !== undefined
      if (!/^\d+$/.test(slot)) return
      const run = {
        node: host.node.name,
        slot: `${service}.${slot}${isJob && !this.exclusive.has(service) ? ` of run ${generation}` : ''}`,
        isExclusive: this.exclusive.has(service),
        orderedMs,
        startMs,
        endMs: Infinity,
        givenUpMs: Infinity,
        newVolumes,
      }
      this.runs.push(run)
      this.#runs.set(id, run)
    }
    host.onStop = id => {
      const run = this.#runs.get(id)
      const isReplacedHere = host.facts.tasks.some(task => task.replaces === id && task.node === host.node.id)
      if (run !== undefined && !isReplacedHere) run.givenUpMs = Math.min(run.givenUpMs, world.nowMs)
    }
    host.onEnd = ({ id }) => {
      const run = this.#runs.get(id)
      if (run !== undefined) run.endMs = world.nowMs
    }
  }

  #note(): void {
    const namesOf = (hosts: readonly ServiceHost[]): string[] => hosts.map(({ node }) => node.name)
    this.phases.push({
      fromMs: this.world.nowMs,
      members: namesOf(this.members),
      up: namesOf(this.up),
      cuts: new Set(this.#cuts),
      hasWrongClock: this.members.some(({ node }) => Math.abs(node.aheadMs) > CLOCK_FAULT_MS),
    })
  }
}
