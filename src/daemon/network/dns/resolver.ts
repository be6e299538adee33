// Serves DNS queries on the sockets of any number of tasks. The daemon and the standby both run one, so it depends on
// neither the store nor the control plane.
import { randomBytes, randomInt } from 'node:crypto'
import type { Clock } from '../../../base/clock.ts'
import { makeRandom, type Random32 } from '../../../base/prng.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Asker } from '../../../cluster/dns/answer.ts'
import { TTL_SECONDS } from '../../../cluster/dns/message.ts'
import type { Lookups } from '../fqdn/lookups.ts'
import { makeDnsCounts } from './counts.ts'
import type { NamedTask } from './directory.ts'
import { Forwarder, type ForwarderParts } from './forwarder.ts'
import { HostResolver } from './host.ts'
import { searchOf } from './resolv-conf.ts'
import { ShortNames } from './short-names.ts'
import { DNS_PORT, DnsSockets, type DnsSocketsParts } from './sockets.ts'
import { type NameParts, TaskNames } from './task.ts'
import type { NameServer } from './upstream.ts'

/** How long drain() waits for pending queries and open TCP connections. Clients give up after the same time. */
export const DRAIN_MS = 5000
/** In place of a task's ID, for the host's sockets. */
export const HOST_ID = ''

/** What a resolver needs to know about the cluster and its tasks. */
export type NameSource = Readonly<{
  askerOf(task: NamedTask): Asker
  mayAskOutside(task: NamedTask): boolean
  /** Whether all its queries are refused, also those for names of the cluster. */
  isRefused(task: NamedTask): boolean
  /** The servers of --dns. */
  serversOf(task: NamedTask): readonly NameServer[]
  /** The reason, if a policy denies all of those servers. */
  denial(task: NamedTask, protocol: 'tcp' | 'udp'): string | null
  /** See NameParts. */
  onNoAddress?(task: NamedTask, name: string): void
}>

/** A task or the host, with the inode of its namespace and the address of its sockets. */
export type Client = Readonly<{ task: NamedTask; inode: number; address: string }>

/** The section `dns` of the settings. */
export type DnsSettings = Readonly<{ ttlSeconds: number; forwardShortNames: boolean }>

/** The behavior of a release without these settings. */
const FORMER_SETTINGS: DnsSettings = { ttlSeconds: TTL_SECONDS, forwardShortNames: false }

/** What asks one list of name servers. */
type Upstream = Pick<NameParts, 'forwarder' | 'shortNames'>
type Served = Client & Readonly<{ sockets: DnsSockets; own: Upstream | null }>

export class Resolver {
  source: NameSource
  readonly counts = makeDnsCounts()
  readonly host: HostResolver
  readonly settings: DnsSettings
  readonly #clock: Clock
  readonly #lookups: Lookups | undefined
  readonly #random: Random32 = makeRandom(randomInt(2 ** 32))
  readonly #pending = { count: 0 }
  /** Counted separately, so that missing names of the cluster cannot use up the limit of other queries. */
  readonly #pendingShort = { count: 0 }
  readonly #upstream: Upstream
  readonly #served = new Map<string, Served>()
  #addresses: readonly string[] = []
  #servers: readonly NameServer[] = []

  constructor(source: NameSource, clock: Clock, lookups?: Lookups, settings = FORMER_SETTINGS) {
    this.settings = settings
    this.#lookups = lookups
    this.source = source
    this.#clock = clock
    this.host = new HostResolver(clock)
    this.#upstream = this.#upstreamOf(() => this.#upstreams())
  }

  /** By the ID of the task. */
  get served(): ReadonlyMap<string, Served> {
    return this.#served
  }

  namesFor(task: NamedTask, own = this.#ownUpstream(task),
    hooks?: Pick<NameParts, 'onForwarded' | 'onNoAddress'>): TaskNames {
    const { counts, host } = this
    return new TaskNames({
      clock: this.#clock,
      counts,
      ...hooks,
      random: this.#random,
      ...own ?? this.#upstream,
      ttlSeconds: this.settings.ttlSeconds,
      isRefused: () => this.source.isRefused(task),
      directory: { askerOf: one => this.source.askerOf(one), mayAskOutside: one => this.source.mayAskOutside(one) },
      host: {
        get search() {
          return searchOf(host, task.dnsSearch)
        },
      },
    }, task)
  }

  /** Replaces any sockets that the client has. @param netns and the errors are those of DnsSockets.open() */
  serve(client: Client, netns: string | null, parts: Omit<DnsSocketsParts, 'address' | 'answer' | 'onFull'>): void {
    const { address, task } = client
    const id = task.id ?? HOST_ID
    this.end(id)
    const own = this.#ownUpstream(task)
    const names = this.namesFor(task, own, {
      onNoAddress: name => this.source.onNoAddress?.(task, name),
      onForwarded: response => this.#lookups?.learn(id, response),
    })
    const sockets = DnsSockets.open(netns, {
      ...parts,
      address,
      answer: (bytes, isTcp) => names.answer(bytes, isTcp),
      onFull: () => {
        this.counts.streams_full += 1
      },
      onFailure: error => {
        this.end(id)
        parts.onFailure(error)
      },
    })
    this.#served.set(id, { ...client, sockets, own })
  }

  end(id: string): void {
    this.#served.get(id)?.sockets.close()
    closeUpstream(this.#served.get(id)?.own)
    this.#served.delete(id)
  }

  /** Leaves new queries to the other process that has these sockets, completes the pending ones, and closes. */
  async drain(): Promise<void> {
    const drained = Array.from(this.#served.values(), ({ sockets }) => sockets.drain())
    await settlesWithin(Promise.allSettled(drained), DRAIN_MS, this.#clock)
    this.close()
  }

  close(): void {
    for (const id of this.#served.keys()) this.end(id)
    closeUpstream(this.#upstream)
    this.#lookups?.close()
  }

  #ownUpstream(task: NamedTask): Upstream | null {
    const servers = this.source.serversOf(task)
    if (servers.length === 0) return null
    return this.#upstreamOf(() => servers, protocol => this.source.denial(task, protocol))
  }

  #upstreamOf(servers: () => readonly NameServer[], denial?: ForwarderParts['denial']): Upstream {
    const parts = {
      clock: this.#clock,
      servers,
      denial,
      options: () => this.host.options,
      randomId: () => randomBytes(2).readUInt16BE(0),
    }
    return {
      forwarder: new Forwarder({ ...parts, counts: this.counts, pending: this.#pending }),
      shortNames: this.settings.forwardShortNames ? new ShortNames({ ...parts, pending: this.#pendingShort })
        : undefined,
    }
  }

  #upstreams(): readonly NameServer[] {
    const { upstreams } = this.host
    if (upstreams !== this.#addresses) {
      this.#addresses = upstreams
      this.#servers = upstreams.map(address => ({ address, port: DNS_PORT }))
    }
    return this.#servers
  }
}

function closeUpstream(upstream: Upstream | null | undefined): void {
  upstream?.forwarder.close()
  upstream?.shortNames?.close()
}
