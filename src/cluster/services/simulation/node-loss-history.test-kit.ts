// A service and a job go through partitions, crashes and commands. No slot may ever have two processes, and every slot
// of the service must run once the cluster is whole again.
import { pick } from '../../../base/prng.ts'
import { creation, removal, type ServiceTables, update } from '../rollout/changes.ts'
import { existingRow } from '../removals.ts'
import { SERVICE_TABLES, type ServiceSpec, TABLE_NODE_SPEC } from '../rows.ts'
import { specOf } from '../services.test-kit.ts'
import { newTemplateId } from '../templates.ts'
import { MeshWorld } from './mesh-world.test-kit.ts'
import { type LocalTask, rowWrite, ServiceHost } from './service-host.test-kit.ts'

const FAULTS = 14
const PAUSES_MAX_MS = [150, 2000, 25_000]
const SETTLE_MS = 120_000

type Action = 'wait' | 'replace'

/** Returns what went wrong and the events before it; null if nothing did. */
export function runNodeLossHistory(seed: number, action: Action): string | null {
  const history = new NodeLossHistory(seed, action)
  try {
    history.run()
    return null
  } catch (error) {
    return [`seed ${seed}: ${(error as Error).message}`, ...history.story].join('\n')
  }
}

class NodeLossHistory {
  readonly story: string[] = []
  readonly #action: Action
  readonly #world: MeshWorld
  readonly #hosts: ServiceHost[] = []
  #fault: string | null = null

  constructor(seed: number, action: Action) {
    this.#action = action
    this.#world = new MeshWorld(seed, 2 + seed % 3, SERVICE_TABLES, seed % 4 * 10)
    for (const node of this.#world.nodes) {
      const host = new ServiceHost(this.#world, node, this.#hosts, true)
      host.isChecked = seed % 4 === 0
      // The number of processes rises only here, so this checks every instant.
      host.onStart = ({ service, slot }) => {
        if (this.#running(service).filter(task => task.slot === slot).length === 1) return
        this.#fault ??= `${service}.${slot} has two processes at ${this.#world.nowMs} ms`
      }
      this.#hosts.push(host)
    }
    this.#world.onChange = (node, changes) => this.#hosts[node.index]!.changed(changes)
    this.#world.onWord = (to, from, bytes) => this.#hosts[to.index]!.hear(from, bytes)
  }

  run(): void {
    for (const host of this.#hosts) host.boot()
    this.#runFor(8000)
    this.#deploy(this.#hosts[0]!, 'db', 3, 0)
    for (let n = 0; n < FAULTS; n += 1) {
      this.#runFor(this.#chance(this.#oneOf(PAUSES_MAX_MS)))
      const host = this.#oneOf(this.#members)
      this.story.push(`${Math.round(this.#world.nowMs)} ${host.node.name}: ${this.#disturb(host)}`)
    }
    this.#world.heal()
    for (const host of this.#members) if (host.node.tables === null) host.boot()
    this.#runFor(30_000)
    const first = this.#members[0]!
    for (const host of this.#members) this.#setAvailability(first, host, 'active')
    this.#deploy(first, 'db', 4, 0)
    const isDone = (): boolean => this.#running('db').map(task => task.slot).sort().join() === '1,2,3,4'
    for (let ms = 0; !isDone(); ms += 1000) {
      if (ms > SETTLE_MS) throw new Error(`only ${this.#running('db').length} of 4 slots run in the end`)
      this.#runFor(1000)
    }
  }

  get #members(): ServiceHost[] {
    return this.#hosts.filter(host => !host.isRemoved)
  }

  #disturb(host: ServiceHost): string {
    const others = this.#members.filter(other => other !== host)
    if (host.node.tables === null) {
      const isRemoved = others.length > 0 && this.#chance(4) === 0
      if (!isRemoved) {
        host.boot()
        return 'starts'
      }
      host.local.clear()
      host.remove()
      return 'is switched off and removed'
    }
    const cut = (from: readonly ServiceHost[], to: readonly ServiceHost[]): void =>
      this.#world.cut(from.map(({ node }) => node), to.map(({ node }) => node))
    const isolate = (from: readonly ServiceHost[]): void => {
      cut([host], from)
      cut(from, [host])
    }
    const actions: Record<string, () => void> = {
      'is cut off': () => isolate(others),
      'is cut off from one node': () => isolate(others.slice(0, 1)),
      'cannot send': () => cut([host], others),
      'cannot receive': () => cut(others, [host]),
      'the network heals': () => this.#world.heal(),
      'its daemon crashes': () => host.kill(false),
      'loses power': () => host.kill(true),
      'its tasks fail': () => host.local.forEach(task => host.end(task, 1)),
      'scales': () => this.#deploy(host, 'db', this.#chance(6), 0),
      'updates': () => this.#deploy(host, 'db', 3, 1 + this.#chance(1000)),
      'runs the job': () => this.#deploy(host, 'job', 2, 0),
      'drains a node': () => this.#setAvailability(host, this.#oneOf(this.#members), 'drain'),
      'removes and creates the service': () => {
        if (existingRow(host.facts.rows, 'db')) host.write(...removal(host.facts, 'db', this.#world.wallMs(host.node)))
        this.#runFor(this.#chance(2000))
        this.#deploy(host, 'db', 3, 0)
      },
    }
    const [name, act] = this.#oneOf(Object.entries(actions))
    act()
    return name
  }

  #deploy(host: ServiceHost, name: string, replicas: number, force: number): void {
    const plain = specOf(name, replicas, {
      force,
      restart: { condition: 'on-failure', delayMs: 100, maxAttempts: null },
      ...name === 'job' && { job: { startedAt: 0 } },
      ...this.#action === 'wait' && { onNodeLoss: this.#action },
    })
    const spec: ServiceSpec = { ...plain,
      task: { ...plain.task, identity: { id: newTemplateId(plain.task), level: 4 } } }
    const tables: ServiceTables = host.facts
    const change = existingRow(tables.rows, name) === undefined ? creation : update
    host.write(...change(tables, name, spec, this.#world.wallMs(host.node)).writes)
  }

  #setAvailability(manager: ServiceHost, { node }: ServiceHost, availability: string): void {
    manager.write(rowWrite(TABLE_NODE_SPEC, node.id, { availability, labels: {} }))
  }

  #running(service: string): LocalTask[] {
    return this.#hosts.flatMap(host => [...host.local.values()])
      .filter(task => task.state === 'running' && task.service === service)
  }

  #runFor(ms: number): void {
    this.#world.runFor(ms)
    if (this.#fault !== null) throw new Error(this.#fault)
  }

  #chance(below: number): number {
    return pick(this.#world.random, below)
  }

  #oneOf<T>(all: readonly T[]): T {
    return all[this.#chance(all.length)]!
  }
}
