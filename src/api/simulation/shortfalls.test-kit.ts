// Where a simulated cluster is short of its specification. A daemon supplies only the specifications, the VIPs and the
// name of each process. What runs and what is served comes from the fake kernel, and the faults from the simulation.
import { basename } from 'node:path'
import { type FakeProcess, startListeners } from '../../daemon/fake-kernel/processes.test-kit.ts'
import type { SpawnSpec } from '../../kernel/process/spawn.ts'
import type { NodeView, ServiceView } from '../client.ts'
import type { Cluster } from './cluster.test-kit.ts'
import { accepts } from './constraints.test-kit.ts'
import { hasBrokenDisk } from './disk.test-kit.ts'
import { nftFailuresMs, servesPort } from './firewall.test-kit.ts'
import type { Host } from './host.test-kit.ts'
import { isCut } from './network.test-kit.ts'

/** A task with this variable exits after CRASH_MS. */
export const CRASH = 'CRASH=1'
const CRASH_MS = 1000

export const SHORTFALL_KINDS = ['tasks', 'update', 'address', 'port'] as const

export type Shortfall = Readonly<{
  kind: typeof SHORTFALL_KINDS[number]
  /** The manager that has this specification. */
  manager: Host
  service: ServiceView
  /** What is missing, in words that stay the same while it is missing. */
  text: string
  /** The affected objects, and the faulty nodes that can be the cause. */
  names: readonly string[]
}>

type Task = { readonly process: FakeProcess; readonly host: Host; readonly env: readonly string[]; service?: string }

export class Shortfalls {
  readonly #cluster: Cluster
  /** Also those that have ended. */
  readonly #tasks: Task[] = []
  readonly #onStart = (process: FakeProcess, spec: SpawnSpec): void => {
    const host = this.#cluster.hosts.find(one => one.owns(process))
    if (host === undefined) return
    // The launcher passes each entry as the value of another variable.
    const env = Object.values(spec.env)
    this.#tasks.push({ process, host, env })
    if (env.includes(CRASH)) setTimeout(() => process.exit(1), CRASH_MS)
  }

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    startListeners.add(this.#onStart)
  }

  close(): void {
    startListeners.delete(this.#onStart)
  }

  /** The members that are up, and regard themselves as managers. */
  get managers(): Host[] {
    return this.#cluster.hosts.filter(host =>
      this.#cluster.nodeOf(host) !== undefined && host.control?.cluster.view()?.role === 'manager'
    )
  }

  /** It takes no simulated time. */
  find(): Shortfall[] {
    this.#nameTasks()
    return this.managers.flatMap(manager => {
      const nodes = manager.control!.cluster.nodes()
      return manager.control!.services.list().flatMap(service => [...this.#ofService(manager, nodes, service)])
    })
  }

  /** The services whose update or rollback is paused. */
  paused(): ServiceView[] {
    return this.managers.flatMap(({ control }) => control!.services.list())
      .filter(({ update }) => update?.state === 'paused' || update?.state === 'rollback_paused')
  }

  /** The nodes that are gone, down, broken or cut off from this manager. */
  faultyNodes(manager: Host): NodeView[] {
    return manager.control!.cluster.nodes().filter(node => {
      const host = this.#hostOf(node)
      return host === undefined || !host.isUp || hasBrokenDisk(host) || nftFailuresMs.has(host.address)
        || isCut(manager.address, host.address)
    })
  }

  #hostOf(node: NodeView): Host | undefined {
    return this.#cluster.hosts.find(({ id }) => id === node.id)
  }

  #nameTasks(): void {
    for (const task of this.#tasks.filter(({ service }) => service === undefined)) {
      const id = basename(task.process.directory!)
      const name = task.host.control?.tasks.list().find(one => one.id === id)?.name
      if (name !== undefined) task.service = name.split('.')[0]!
    }
  }

  *#ofService(manager: Host, nodes: readonly NodeView[], service: ServiceView): Iterable<Shortfall> {
    const { name, networks, spec, vips } = service
    const faulty = this.faultyNodes(manager)
    const short = (kind: Shortfall['kind'], text: string, causes: readonly string[]): Shortfall => ({ kind, manager,
      service, text, names: [name, ...causes] })
    const ifFaulty = (node: NodeView): string[] => faulty.some(({ id }) => id === node.id) ? [node.name] : []
    const all = this.#tasks.filter(task => task.service === name)
    const running = all.filter(({ env, host, process }) => host.processes.includes(process) && !env.includes(CRASH))
    const current = running.filter(({ env }) => spec.task.env.every(entry => env.includes(entry)))
    const on = (node: NodeView, tasks: readonly Task[]): boolean => tasks.some(({ host }) => host.id === node.id)
    const volumes = (spec.mounts ?? []).flatMap(({ source }) => source ?? [])
    const objects = [...networks.map(network => network.name), ...volumes]

    if (spec.mode === 'global') {
      for (const node of nodes.filter(one => accepts(one, service) && !on(one, current))) {
        const causes = [...objects, ...ifFaulty(node)]
        yield on(node, running) ? short('update', `${name} has an old task on ${node.name}`, causes)
          : short('tasks', `${name} has no task on ${node.name}`, causes)
      }
    } else if (current.length < spec.replicas!) {
      const causes = [...objects, ...nodes.filter(node => on(node, all)).flatMap(ifFaulty)]
      yield running.length < spec.replicas! ? short('tasks', `${name} lacks tasks`, causes)
        : short('update', `${name} has old tasks`, causes)
    }
    for (const network of spec.endpointMode === 'vip' ? networks : []) {
      if (vips.some(vip => vip.network === network.id)) continue
      yield short('address', `${name} has no VIP in ${network.name}`, [network.name])
    }
    for (const { published } of spec.ports.filter(({ mode }) => mode === 'ingress')) {
      for (const node of nodes) {
        const host = this.#hostOf(node)
        if (host !== undefined && servesPort(host, published)) continue
        yield short('port', `${node.name} does not serve port ${published}`, [`${published}`, ...ifFaulty(node)])
      }
    }
  }
}
