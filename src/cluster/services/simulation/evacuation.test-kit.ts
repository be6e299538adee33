// A cluster in which all tasks of a service are on nodes that are then drained.
import { ok } from 'node:assert/strict'
import type { Write } from '../../tables/events.ts'
import { QUIET_NETWORK, World } from '../../tables/simulation.test-kit.ts'
import { withIdentity } from '../identity.ts'
import { previousKey, type ServiceRow, type ServiceTaskRow, type ServiceTemplate, TABLE_NODE_SPEC, TABLE_SERVICE,
  TABLE_TASK, type UpdatePolicy } from '../rows.ts'
import { specOf } from '../services.test-kit.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { firstVersion, nextVersion } from '../versions.ts'
import { decode, type LocalTask, NETWORK, rowWrite, ServiceHost } from './service-host.test-kit.ts'

export const START_MS = 3000
const LOOK_MS = 50
/** The feature level of the cluster, low enough for its older nodes to run the service. */
const LEVEL = 2

type Options = Readonly<{
  seed?: number
  /** The nodes that have the tasks, and those that are empty. */
  full?: number
  empty?: number
  replicas?: number | null
  update?: Partial<UpdatePolicy>
  task?: Partial<ServiceTemplate>
  isChecked?: boolean
}>

export class DrainedCluster {
  readonly world: World
  readonly full: ServiceHost[]
  readonly empty: ServiceHost[]
  /** The fewest tasks that were in service at any instant since the service first ran. */
  fewest = Infinity
  readonly #hosts: ServiceHost[] = []
  readonly #leaving = new Set<string>()

  constructor({ empty = 2, full = 1, isChecked = true, replicas = 3, seed = 1, task, update }: Options = {}) {
    const network = { ...QUIET_NETWORK, lossPerMille: ((seed - 1) % 3) * 20 }
    const world = (this.world = new World(seed, full + empty, network, SERVICE_TABLES))
    const hosts = this.#hosts
    for (const node of world.nodes) hosts.push(new ServiceHost(world, node, hosts, node.index < 3))
    this.full = hosts.slice(0, full)
    this.empty = hosts.slice(full)
    world.onChange = (node, changes) => hosts[node.index]!.changed(changes)
    world.onWord = (to, from, bytes) => hosts[to.index]!.hear(from, bytes)
    for (const host of hosts) {
      host.isChecked = isChecked
      host.boot()
    }
    world.runFor(3000)
    this.set('pause', this.empty)
    world.runFor(2000)
    const spec = specOf('web', replicas, { networks: [{ id: NETWORK, aliases: [] }], ...task })
    spec.task = withIdentity(spec.task, undefined, [], LEVEL)
    hosts[0]!.write(rowWrite(TABLE_SERVICE, 'web', firstVersion({ ...spec, update: { ...spec.update, ...update } }, 1)))
    this.until(() => this.tasks().length === (replicas ?? full))
    this.set('active', this.empty)
    world.runFor(2000)
    for (const host of hosts) {
      host.pullMs = () => START_MS
      host.onWrite = writes => this.#count(writes)
      host.onStart = ({ slot }) => {
        const twice = this.tasks().filter(other => other.slot === slot).length > 1
        ok(!twice || update?.order === 'start-first' || world.isCut, `slot ${slot} runs twice`)
      }
    }
  }

  set(availability: 'active' | 'drain' | 'pause', hosts = this.full): void {
    this.#hosts[0]!.write(...hosts.map(({ node }) => rowWrite(TABLE_NODE_SPEC, node.id, { availability, labels: {} })))
  }

  update(command: string): void {
    const manager = this.#hosts[0]!
    const before = manager.rows<ServiceRow>(TABLE_SERVICE).get('web')!
    const changed = { ...before.spec.task, command: [command] }
    const task = withIdentity(changed, before.spec.task, [], LEVEL)
    const next = nextVersion(before, { ...before.spec, task }, this.world.wallMs(manager.node))
    manager.write(rowWrite(TABLE_SERVICE, 'web', next), rowWrite(TABLE_SERVICE, previousKey('web'), before))
  }

  tasks(hosts = this.#hosts): LocalTask[] {
    return hosts.flatMap(({ local }) => [...local.values()]).filter(({ state }) => state === 'running')
  }

  /** Returns how long it took until the full nodes had no task. */
  drain(withinMs?: number): number {
    this.set('drain')
    return this.until(() => this.tasks(this.full).length === 0, withinMs)
  }

  /** Returns how long it took. */
  until(holds: () => boolean, withinMs = 60_000): number {
    const beganMs = this.world.nowMs
    while (!holds()) {
      ok(this.world.nowMs - beganMs < withinMs, `tasks by node: ${this.#hosts.map(host => this.tasks([host]).length)}`)
      this.world.runFor(Math.max(LOOK_MS, withinMs / 1000))
    }
    return this.world.nowMs - beganMs
  }

  /** A task leaves the service only by a write of its node. */
  #count(writes: readonly Write[]): void {
    for (const { key, table, value } of writes) {
      if (table !== TABLE_TASK || value === null) continue
      if (decode<ServiceTaskRow>(value).desired === 'shutdown') this.#leaving.add(key.split('/')[1]!)
    }
    this.fewest = Math.min(this.fewest, this.tasks().filter(({ id }) => !this.#leaving.has(id)).length)
  }
}
