// The daemon's DNS servers: one in the network namespace of each task, and one on the host for exposed networks.
import type { Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import type { Log } from '../../../base/log.ts'
import { deniedNameServers, deniedNameServersText } from '../../../cluster/policy/name-servers.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import { netnsInode } from '../../../kernel/namespace/netns.ts'
import type { TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import type { Lookups } from '../fqdn/lookups.ts'
import type { NodePolicies, Restriction } from '../policy-tables/policies.ts'
import { dnsCountsView } from './counts.ts'
import { type DirectoryOwner, NameDirectory, type NamedTask } from './directory.ts'
import { PassedSockets } from './passed-sockets.ts'
import { CONTAINER_NAME_SERVER, TASK_NAME_SERVER } from './resolv-conf.ts'
import { HOST_NAME_SERVER } from '../host/names.ts'
import { type DnsSettings, HOST_ID, Resolver } from './resolver.ts'
import { savedSource, saveNames } from './saved-names.ts'
import { DNS_PORT } from './sockets.ts'
import type { TaskNames } from './task.ts'

type Owner = DirectoryOwner & Readonly<
  { policies: Pick<NodePolicies, 'selected'>; lookups?: Lookups; settings?: DnsSettings }
>

/** In place of a namespace's inode, for the host's sockets. */
const HOST_INODE = 0

export class DnsServers {
  readonly directory: NameDirectory
  /** Gets the names of the cluster that a task looks up without finding an address. */
  onNoAddress: ((task: NamedTask, name: string) => void) | null = null
  readonly #resolver: Resolver
  readonly #passed: PassedSockets
  readonly #log: Log
  readonly #once = new LogOnce()
  readonly #state: DirectoryOwner['state']
  readonly #policies: Owner['policies']
  readonly #lookups: Owner['lookups']
  /** By the egress policies of one task, which can be too long to search for every query. */
  readonly #denials = new WeakMap<Restriction, Record<'tcp' | 'udp', string | null>>()
  /** While the standby serves on the passed sockets: by ID, what takeOver() has to run. */
  #deferred: Map<string, () => unknown> | null
  #isStopped = false

  /** @param held see Tunnel.held */
  constructor(owner: Owner, clock: Clock, log: Log, held = new Map<string, number>()) {
    this.#passed = new PassedSockets(held)
    this.#deferred = this.#passed.hasNames ? new Map() : null
    this.#log = log
    this.#state = owner.state
    this.#policies = owner.policies
    this.#lookups = owner.lookups
    const directory = this.directory = new NameDirectory(owner)
    this.#resolver = new Resolver({
      askerOf: task => directory.askerOf(task),
      // A standby of an earlier release reads only the first of these two.
      mayAskOutside: task => !this.#isRestrictedPod(task) && directory.mayAskOutside(task),
      isRefused: task => this.#isRestrictedPod(task),
      // As in Docker, a task's own servers are queried from its namespace, so they can be on its networks.
      serversOf: task => task.dns?.map(address => ({ address, port: DNS_PORT, netns: netnsOf(task) })) ?? [],
      denial: (task, protocol) => this.#denial(task, protocol),
      onNoAddress: (task, name) => this.onNoAddress?.(task, name),
    }, clock, owner.lookups, owner.settings)
  }

  /** The number of tasks that are served, and the host's name servers. */
  view(): { servers: number; upstreams: string[] } {
    const ids = [...this.#resolver.served.keys(), ...this.#deferred?.keys() ?? []]
    return { servers: ids.filter(id => id !== HOST_ID).length, upstreams: [...this.#resolver.host.upstreams] }
  }

  serves(taskId: string): boolean {
    return this.#resolver.served.has(taskId) || this.#deferred?.has(taskId) === true
  }

  counts(): Record<string, number> {
    return dnsCountsView({ ...this.#resolver.counts, ...this.#lookups?.counts })
  }

  /** Resolves as it would for a task with these endpoints. */
  namesFor(task: NamedTask): TaskNames {
    return this.#resolver.namesFor(task)
  }

  /** Serves a task whose namespace and loopback device exist. It is idempotent. @param isKept see DnsSocketsParts */
  look(task: TaskRecord, isKept = false): void {
    const netns = netnsOf(task)
    const inode = netnsInode(`${NETNS_DIRECTORY}/${netns}`)
    if (inode === null || this.#isStopped) return
    if (this.#deferred !== null && this.#passed.portOf(inode) !== null) {
      this.#deferred.set(task.id, () => this.look(task, isKept))
      return
    }
    const served = this.#resolver.served.get(task.id)
    try {
      if (served?.inode === inode) served.sockets.look()
      else this.#serve(task, netns, inode, isKept)
      this.#once.forget(task.id)
    } catch (error) {
      // The task runs without DNS, and the next call tries again.
      this.#failed(task, error)
    }
  }

  /** Starts or stops the host's resolver for exposed networks. @returns its port; null if it does not run */
  serveHost(isWanted: boolean): number | null {
    const state = this.#state
    const { served } = this.#resolver
    const passedPort = this.#passed.portOf(HOST_INODE)
    if (this.#isStopped) return passedPort
    if (isWanted && this.#deferred !== null && passedPort !== null) {
      this.#deferred.set(HOST_ID, () => this.serveHost(true))
      return passedPort
    }
    const onFailure = (error: unknown): void => {
      if (state.resolverError === null) this.#log.warn({ err: error }, "failed to start the host's resolver")
      state.resolverError = `the resolver at ${HOST_NAME_SERVER} has failed: ${messageOf(error)}; check \`ss -ltunp\``
    }
    const task = {
      isHost: true,
      get endpoints() {
        return state.exposures.list()
      },
    }
    try {
      if (!isWanted) this.end({ id: HOST_ID })
      else if (!served.has(HOST_ID)) {
        const parts = { passed: this.#passed.take(HOST_INODE), onFailure, onLack() {} }
        this.#resolver.serve({ task, inode: HOST_INODE, address: HOST_NAME_SERVER }, null, parts)
      }
      state.resolverError = null
    } catch (error) {
      onFailure(error)
    }
    return served.get(HOST_ID)?.sockets.bound.port ?? null
  }

  /** Stops serving the task, so that its namespace can be removed. */
  end({ id }: Pick<TaskRecord, 'id'>): void {
    this.#resolver.end(id)
    this.#deferred?.delete(id)
    this.#once.forget(id)
  }

  /** Starts to serve in place of the standby. Call it when the tasks are adopted and the directory is complete. */
  takeOver(): void {
    if (this.#isStopped) return
    const deferred = this.#deferred?.values() ?? []
    this.#deferred = null
    for (const serve of deferred) serve()
    this.#passed.closeRest()
  }

  /**
   * Leaves the sockets and the directory for a standby, and serves from that directory until drain(). Before
   * takeOver(), the previous daemon's directory is passed on instead, because this one's may be incomplete.
   */
  passOn(): void {
    this.#isStopped = true
    const served = [...this.#resolver.served.values()]
    try {
      for (const { inode, sockets } of served) this.#passed.give(inode, sockets.bound)
      if (this.#deferred !== null) return this.close()
      if (served.length === 0) return
      const saved = saveNames(this.#resolver.source, served)
      this.#resolver.source = savedSource(saved)
      this.#passed.giveNames(
        JSON.stringify({ ...saved, lookups: this.#lookups?.settings, settings: this.#resolver.settings }),
      )
    } catch (error) {
      this.#log.warn({ err: error }, 'failed to pass DNS on to the standby; queries fail until the next start')
      this.close()
    }
  }

  /** Completes the pending queries, and closes. */
  drain(): Promise<void> {
    this.#isStopped = true
    return this.#resolver.drain()
  }

  close(): void {
    this.#isStopped = true
    this.#resolver.close()
  }

  #serve(task: TaskRecord, netns: string, inode: number, isKept: boolean): void {
    const isOfEngine = task.endpoints.some(({ engineId }) => engineId !== undefined)
    this.#resolver.serve({ task, inode, address: isOfEngine ? CONTAINER_NAME_SERVER : TASK_NAME_SERVER }, netns, {
      isKept,
      passed: this.#passed.take(inode),
      onLack: error => this.#lacks(error),
      onFailure: error => this.#failed(task, error),
    })
  }

  /** In Kubernetes, egress policies apply to DNS too, and queries to this resolver would bypass them. */
  #isRestrictedPod({ id = '' }: NamedTask): boolean {
    const selection = this.#policies.selected.get(id)
    if (selection?.egress?.isAudit !== false || selection.identity.pod === undefined) return false
    const rules = selection.egress.policies.flatMap(({ spec }) => spec.egress ?? [])
    return !rules.some(({ peers, ports }) => peers.length === 0 && ports.length === 0)
  }

  #denial({ dns = [], endpoints, id = '', name }: NamedTask, protocol: 'tcp' | 'udp'): string | null {
    const egress = this.#policies.selected.get(id)?.egress
    if (dns.length === 0 || egress?.isAudit !== false) return null
    const denialOf = (one: 'tcp' | 'udp'): string | null => {
      const rules = egress.policies.flatMap(({ spec }) => spec.egress ?? [])
      const networks = endpoints.flatMap(({ network }) => this.#state.networks.get(network) ?? [])
      const denied = deniedNameServers(dns, one, rules, networks)
      return denied.length < dns.length ? null : deniedNameServersText(`task ${name}`, denied)
    }
    if (!this.#denials.has(egress)) this.#denials.set(egress, { tcp: denialOf('tcp'), udp: denialOf('udp') })
    return this.#denials.get(egress)![protocol]
  }

  #lacks(error: Error): void {
    if (!this.#once.isNew('port 53')) return
    this.#log.info({ err: error },
      'kernel NAT is not available, so tasks cannot bind 0.0.0.0:53; try modprobe nf_tables')
  }

  #failed(task: TaskRecord, error: unknown): void {
    this.#resolver.counts.socket_failed += 1
    if (!this.#once.isNew(task.id)) return
    this.#log.warn({ task: task.name, err: error }, 'failed to start the DNS resolver for a task; will retry')
  }
}
