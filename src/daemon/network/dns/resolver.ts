// Answers DNS queries on the sockets of any number of tasks. The daemon and the standby both run one, so it depends on
// neither the store nor the control plane.
import { randomBytes, randomInt } from 'node:crypto'
import type { Clock } from '../../../base/clock.ts'
import { makeRandom, type Random32 } from '../../../base/prng.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Asker } from '../../../cluster/dns/answer.ts'
import type { Lookups } from '../fqdn/lookups.ts'
import { makeDnsCounts } from './counts.ts'
import type { NamedTask } from './directory.ts'
import { Forwarder, type ForwarderParts } from './forwarder.ts'
import { HostResolver } from './host.ts'
import { searchOf } from './resolv-conf.ts'
import { DNS_PORT, DnsSockets, type DnsSocketsParts } from './sockets.ts'
import { TaskNames } from './task.ts'
import type { NameServer } from './upstream.ts'

/** How long drain() waits for pending queries and open TCP connections. Clients give up after the same time. */
export const DRAIN_MS = 5000
/** In place of a task's ID, for the host's sockets. */
export const HOST_ID = ''

/** What a resolver needs to know about the cluster and its tasks. */
export type NameSource = Readonly<{
  askerOf(task: NamedTask): Asker
  mayAskOutside(task: NamedTask): boolean
  /** The servers of --dns. */
  serversOf(task: NamedTask): readonly NameServer[]
  /** The reason, if a policy denies all of those servers. */
  denial(task: NamedTask, protocol: 'tcp' | 'udp'): string | null
  /** See NameParts. */
  onNoAddress?(task: NamedTask, name: string): void
}>

/** A task or the host, with the inode of its namespace and the address of its sockets. */
export type Client = Readonly<{ task: NamedTask; inode: number; address: string }>

type Served = Client & Readonly<{ sockets: DnsSockets; forwarder: Forwarder | null }>

export class Resolver {
  source: NameSource
  readonly counts = makeDnsCounts()
  readonly host: HostResolver
  readonly #clock: Clock
  readonly #lookups: Lookups | undefined
  readonly #random: Random32 = makeRandom(randomInt(2 ** 32))
  readonly #pending = { count: 0 }
  readonly #forwarder: Forwarder
  readonly #served = new Map<string, Served>()
  #addresses: readonly string[] = []
  #servers: readonly NameServer[] = []

  constructor(source: NameSource, clock: Clock, lookups?: Lookups) {
    this.#lookups = lookups
    this.source = source
    this.#clock = clock
    this.host = new HostResolver(clock)
    this.#forwarder = this.#forwarderTo(() => this.#upstreams())
  }

  /** By the ID of the task. */
  get served(): ReadonlyMap<string, Served> {
    return this.#served
  }

  namesFor(task: NamedTask, own = this.#ownForwarder(task), onNoAddress?: (name: string) => void): TaskNames {
    const { counts, host } = this
    return new TaskNames({
      clock: this.#clock,
      counts,
      onNoAddress,
      random: this.#random,
      forwarder: own ?? this.#forwarder,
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
    const forwarder = this.#ownForwarder(task)
    const names = this.namesFor(task, forwarder, name => this.source.onNoAddress?.(task, name))
    const sockets = DnsSockets.open(netns, {
      ...parts,
      address,
      answer: (bytes, isTcp) => {
        const response = names.answer(bytes, isTcp)
        // Only forwarded queries are answered later, even from the cache, and only they have outside addresses.
        return !(response instanceof Promise) ? response : response.then(async forwarded => {
          await this.#lookups?.learn(id, forwarded)
          return forwarded
        })
      },
      onFull: () => {
        this.counts.streams_full += 1
      },
      onFailure: error => {
        this.end(id)
        parts.onFailure(error)
      },
    })
    this.#served.set(id, { ...client, sockets, forwarder })
  }

  end(id: string): void {
    this.#served.get(id)?.sockets.close()
    this.#served.get(id)?.forwarder?.close()
    this.#served.delete(id)
  }

  /** Leaves new queries to the other process that has these sockets, answers the pending ones, and closes. */
  async drain(): Promise<void> {
    const drained = Array.from(this.#served.values(), ({ sockets }) => sockets.drain())
    await settlesWithin(Promise.allSettled(drained), DRAIN_MS, this.#clock)
    this.close()
  }

  close(): void {
    for (const id of this.#served.keys()) this.end(id)
    this.#forwarder.close()
    this.#lookups?.close()
  }

  #ownForwarder(task: NamedTask): Forwarder | null {
    const servers = this.source.serversOf(task)
    if (servers.length === 0) return null
    return this.#forwarderTo(() => servers, protocol => this.source.denial(task, protocol))
  }

  #forwarderTo(servers: () => readonly NameServer[], denial?: ForwarderParts['denial']): Forwarder {
    return new Forwarder({
      clock: this.#clock,
      servers,
      denial,
      counts: this.counts,
      pending: this.#pending,
      options: () => this.host.options,
      randomId: () => randomBytes(2).readUInt16BE(0),
    })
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
