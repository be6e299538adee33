// The name servers of this node: one for each task, in its network namespace, for as long as the
// task is there.
import { randomBytes, randomInt } from 'node:crypto'
import type { Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { makeRandom } from '../../../base/prng.ts'
import { deniedNameServers, deniedNameServersText } from '../../../cluster/policy/name-servers.ts'
import { netnsInode } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import type { TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../networks/endpoints.ts'
import type { NodePolicies, Restriction } from '../policy/policies.ts'
import { dnsCountsView, makeDnsCounts } from './counts.ts'
import { type DirectoryOwner, type NamedTask, NameDirectory } from './directory.ts'
import { Forwarder, type ForwarderParts } from './forwarder.ts'
import { HostResolver } from './host.ts'
import { PassedSockets } from './passed-sockets.ts'
import { CONTAINER_NAME_SERVER, HOST_NAME_SERVER, searchOf, TASK_NAME_SERVER } from './resolv-conf.ts'
import { DNS_PORT, DnsSockets } from './sockets.ts'
import { type NameParts, TaskNames } from './task.ts'
import type { NameServer } from './upstream.ts'

/** The sockets of a task, the namespace that they are in, and the forwarder to its own servers. */
type Served = Readonly<{ sockets: DnsSockets; inode: number; forwarder: Forwarder | null }>

type Owner = DirectoryOwner & Readonly<{ policies: Pick<NodePolicies, 'selected'> }>

/** In place of a namespace's inode, for the host's sockets. */
const HOST_INODE = 0

export class DnsServers {
  readonly passed: PassedSockets
  readonly #counts = makeDnsCounts()
  readonly #pending = { count: 0 }
  readonly #host: HostResolver
  readonly #parts: NameParts
  readonly #log: Log
  readonly #served = new Map<string, Served>()
  /** By task: that its sockets could not be opened. */
  readonly #once = new LogOnce()
  #addresses: readonly string[] = []
  #servers: readonly NameServer[] = []
  readonly #state: DirectoryOwner['state']
  readonly #policies: Owner['policies']
  /** By the egress policies of one task, which can be too long to search for every query. */
  readonly #denials = new WeakMap<Restriction, Record<'tcp' | 'udp', string | null>>()
  #hostSockets: DnsSockets | null = null
  #isClosed = false

  /** @param held see Tunnel.held */
  constructor(owner: Owner, clock: Clock, log: Log, held = new Map<string, number>()) {
    this.passed = new PassedSockets(held)
    this.#log = log
    this.#state = owner.state
    this.#policies = owner.policies
    this.#host = new HostResolver(clock)
    this.#parts = {
      clock, counts: this.#counts, host: this.#host, directory: new NameDirectory(owner),
      random: makeRandom(randomInt(2 ** 32)),
      forwarder: this.#forwarderTo(() => this.#upstreams(), clock),
    }
  }

  #forwarderTo(servers: () => readonly NameServer[], clock: Clock, denial?: ForwarderParts['denial']): Forwarder {
    return new Forwarder({ clock, servers, denial, counts: this.#counts, options: () => this.#host.options,
      pending: this.#pending, randomId: () => randomBytes(2).readUInt16BE(0) })
  }

  /** As in Docker, a task's own servers are asked from its namespace, so they can be on its networks. */
  #ownForwarder(task: NamedTask): Forwarder | null {
    const { dns = [], name = '' } = task
    const own = dns.map(address => ({ address, port: DNS_PORT, netns: netnsOf({ name }) }))
    if (own.length === 0) return null
    return this.#forwarderTo(() => own, this.#parts.clock, protocol => this.#denial(task, protocol))
  }

  #denial({ dns = [], endpoints, id = '', name }: NamedTask, protocol: 'tcp' | 'udp'): string | null {
    const egress = this.#policies.selected.get(id)?.egress
    if (egress?.isAudit !== false) return null
    const denialOf = (one: 'tcp' | 'udp'): string | null => {
      const denied = deniedNameServers(dns, one, egress.policies.flatMap(({ spec }) => spec.egress ?? []),
        endpoints.flatMap(({ network }) => this.#state.networks.get(network) ?? []))
      return denied.length < dns.length ? null : deniedNameServersText(`task ${name}`, denied)
    }
    if (!this.#denials.has(egress)) this.#denials.set(egress, { tcp: denialOf('tcp'), udp: denialOf('udp') })
    return this.#denials.get(egress)![protocol]
  }

  get directory(): NameDirectory {
    return this.#parts.directory
  }

  /** How many tasks are served, and by whom they are answered otherwise. */
  view(): { servers: number; upstreams: string[] } {
    return { servers: this.#served.size, upstreams: [...this.#host.upstreams] }
  }

  serves(taskId: string): boolean {
    return this.#served.has(taskId)
  }

  counts(): Record<string, number> {
    return dnsCountsView(this.#counts)
  }

  /** What a task with these endpoints would hear. */
  namesFor(task: NamedTask, own = this.#ownForwarder(task)): TaskNames {
    const { forwarder, host } = this.#parts
    return new TaskNames({ ...this.#parts, host: { get search() { return searchOf(host, task.dnsSearch) } },
      forwarder: own ?? forwarder }, task)
  }

  /** Serve the task, whose namespace and loopback are there; again changes nothing. @param isKept see DnsSocketsParts */
  look(task: TaskRecord, isKept = false): void {
    const netns = netnsOf(task)
    const inode = netnsInode(`${NETNS_DIRECTORY}/${netns}`)
    const served = this.#served.get(task.id)
    if (inode === null || this.#isClosed) return
    try {
      if (served?.inode === inode) served.sockets.look()
      else this.#serve(task, netns, inode, isKept)
      this.#once.forget(task.id)
    } catch (error) {
      // The task runs without names, and the next look tries again.
      this.#failed(task, error)
    }
  }

  #serve(task: TaskRecord, netns: string, inode: number, isKept: boolean): void {
    this.#close(task.id) // another namespace has the name now
    const forwarder = this.#ownForwarder(task)
    const names = this.namesFor(task, forwarder)
    const isOfEngine = task.endpoints.some(({ engineId }) => engineId !== undefined)
    const sockets = DnsSockets.open(netns, {
      address: isOfEngine ? CONTAINER_NAME_SERVER : TASK_NAME_SERVER, isKept, passed: this.passed.take(inode),
      answer: (octets, isTcp) => names.answer(octets, isTcp),
      onLack: error => this.#lacks(error),
      onFull: () => { this.#counts.streams_full += 1 },
      onFailure: error => {
        forwarder?.close()
        this.#served.delete(task.id)
        this.#failed(task, error)
      },
    })
    this.#served.set(task.id, { sockets, inode, forwarder })
  }

  /** Starts or stops the host's resolver for exposed networks. @returns its port; null if it does not run */
  serveHost(isWanted: boolean): number | null {
    const state = this.#state
    const onFailure = (error: unknown): void => {
      this.#hostSockets = null
      if (state.resolverError === null) this.#log.warn({ err: error }, "failed to start the host's resolver")
      state.resolverError = `the resolver at ${HOST_NAME_SERVER} has failed: ${messageOf(error)}; check \`ss -ltunp\``
    }
    try {
      if (!isWanted || this.#isClosed) {
        this.#hostSockets?.close()
        this.#hostSockets = null
      } else if (this.#hostSockets === null) {
        const names = this.namesFor({ isHost: true, get endpoints() { return state.exposures.list() } })
        this.#hostSockets = DnsSockets.open(null, {
          address: HOST_NAME_SERVER, passed: this.passed.take(HOST_INODE), onFailure, onLack: () => {},
          answer: (octets, isTcp) => names.answer(octets, isTcp), onFull: () => { this.#counts.streams_full += 1 },
        })
      }
      state.resolverError = null
    } catch (error) {
      onFailure(error)
    }
    return this.#hostSockets?.bound.port ?? null
  }

  /** The task is served no more. Its namespace may go when this returns. */
  end({ id }: Pick<TaskRecord, 'id'>): void {
    this.#close(id)
    this.#once.forget(id)
  }

  /** @param isRestarting the sockets stay open for the next daemon */
  close(isRestarting = false): void {
    this.#isClosed = true
    try {
      if (isRestarting) for (const { inode, sockets } of this.#served.values()) this.passed.give(inode, sockets.bound)
      if (isRestarting && this.#hostSockets !== null) this.passed.give(HOST_INODE, this.#hostSockets.bound)
    } catch (error) {
      this.#log.warn({ err: error }, 'failed to keep the DNS sockets open; queries fail until the next start')
    }
    for (const id of [...this.#served.keys()]) this.#close(id)
    this.serveHost(false)
    this.#parts.forwarder.close()
  }

  #close(id: string): void {
    this.#served.get(id)?.sockets.close()
    this.#served.get(id)?.forwarder?.close()
    this.#served.delete(id)
  }

  #lacks(error: Error): void {
    if (!this.#once.isNew('port 53')) return
    this.#log.info({ err: error },
      'kernel NAT is not available, so tasks cannot bind 0.0.0.0:53; try modprobe nf_tables')
  }

  #failed(task: TaskRecord, error: unknown): void {
    this.#counts.socket_failed += 1
    if (!this.#once.isNew(task.id)) return
    this.#log.warn({ task: task.name, err: error }, 'failed to start the DNS resolver for a task; will retry')
  }

  #upstreams(): readonly NameServer[] {
    const { upstreams } = this.#host
    if (upstreams !== this.#addresses) {
      this.#addresses = upstreams
      this.#servers = upstreams.map(address => ({ address, port: DNS_PORT }))
    }
    return this.#servers
  }
}
