// A simulated cluster with one job, which records every start and completion of a task.
import { pick } from '../../../base/prng.ts'
import { QUIET_NETWORK, World } from '../../tables/simulation.test-kit.ts'
import { creation, removal, type ServiceTables, update } from '../rollout/changes.ts'
import { deciderOf } from '../placement/decide.ts'
import type { Outcomes } from '../jobs.ts'
import { type NodeSpecRow, type ServiceTemplate, TABLE_NODE_SPEC } from '../rows.ts'
import { withIdentity } from '../identity.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { type LocalTask, NETWORK, rowWrite, ServiceHost } from './service-host.test-kit.ts'
import { specOf } from '../services.test-kit.ts'

const ID = 'job'
const LOOK_MS = 250

export class JobCluster {
  readonly world: World
  readonly hosts: ServiceHost[] = []
  /** The slots of the tasks that have started, and of those that have exited with code 0. */
  readonly started: string[] = []
  readonly completed: string[] = []
  mostConcurrent = 0
  runMs = (_task: LocalTask): number => 200 + pick(this.world.random, 800)
  exitCode = (_task: LocalTask): number => 0

  /** The first two nodes are managers. */
  constructor(seed: number, nodes: number, isChecked = true) {
    const world = this.world = new World(seed, nodes, QUIET_NETWORK, SERVICE_TABLES)
    for (const node of world.nodes) {
      const host = new ServiceHost(world, node, this.hosts, node.index < 2)
      host.isChecked = isChecked
      host.onStart = task => this.#run(host, task)
      this.hosts.push(host)
    }
    world.onChange = (node, changes) => this.hosts[node.index]!.changed(changes)
    world.onWord = (to, from, octets) => this.hosts[to.index]!.hear(from, octets)
    for (const host of this.hosts) host.boot()
    world.runFor(3000)
  }

  /** The first manager that runs. */
  get manager(): ServiceHost {
    return this.hosts.find(({ isManager, node }) => isManager && node.tables !== null)!
  }

  get outcomes(): Outcomes {
    return deciderOf(this.manager.facts).slotsOf(ID)!.job!.outcomes
  }

  get running(): LocalTask[] {
    return this.hosts.flatMap(host => [...host.local.values()]).filter(task => task.state === 'running')
  }

  /** @param replicas null: a global job */
  create(replicas: number | null, maxConcurrent?: number, more: Partial<ServiceTemplate> = {}): void {
    const spec = specOf(ID, replicas, { job: { startedAt: 0, ...maxConcurrent && { maxConcurrent } },
      networks: [{ id: NETWORK, aliases: [] }], restart: { condition: 'on-failure', delayMs: 500, maxAttempts: null },
      ...more })
    const task = withIdentity(spec.task, undefined, [], 4)
    this.manager.write(...creation(this.#tables, ID, { ...spec, task }, this.#wallMs).writes)
  }

  update(): void {
    this.manager.write(...update(this.#tables, ID, this.#tables.rows.get(ID)!.spec, this.#wallMs).writes)
  }

  remove(): void {
    this.manager.write(...removal(this.#tables, ID, this.#wallMs))
  }

  setAvailability({ node }: ServiceHost, availability: NodeSpecRow['availability']): void {
    this.manager.write(rowWrite(TABLE_NODE_SPEC, node.id, { availability, labels: {} }))
  }

  /** @throws Error if the condition does not hold within ten minutes of virtual time */
  until(holds: () => boolean): void {
    const endMs = this.world.nowMs + 600_000
    while (!holds()) {
      if (this.world.nowMs > endMs) throw new Error(`never true: ${String(holds)}`)
      this.world.runFor(LOOK_MS)
    }
  }

  get #tables(): ServiceTables {
    return this.manager.facts
  }

  get #wallMs(): number {
    return this.world.wallMs(this.manager.node)
  }

  #run(host: ServiceHost, task: LocalTask): void {
    this.started.push(task.slot)
    this.mostConcurrent = Math.max(this.mostConcurrent, this.running.length)
    this.world.at(this.world.nowMs + this.runMs(task), () => {
      if (host.local.get(task.id)?.state !== 'running') return
      host.end(task, this.exitCode(task))
      if (task.exitCode === 0) this.completed.push(task.slot)
    })
  }
}
