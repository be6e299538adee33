// What all parts of the daemon share: the remembered state, the descriptors that are held, and the
// way of both into the packet worker. One owner for each: only this file writes them out.
import { systemClock } from '../base/clock.ts'
import { LimitError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { TapKind } from '../kernel/device/features.ts'
import type { Tap } from '../kernel/device/tap-device.ts'
import type { UnderlaySockets } from '../kernel/io/underlay.ts'
import type { AddressWatch } from '../kernel/netlink/address-watch.ts'
import { PORTS_MAX } from '../path/fib/image.ts'
import type { Config } from './config.ts'
import type { HostEndpoint } from './dataplane/compile.ts'
import type { Datapath } from './dataplane/datapath.ts'
import { Publisher } from './dataplane/publisher.ts'
import { QueueDrops } from './dataplane/queue-drops.ts'
import type { TrafficTable } from './dataplane/traffic.ts'
import type { Tunnel } from './dataplane/tunnel.ts'
import type { Balancing } from './lb/services.ts'
import { networkMtu } from './networks/mtu.ts'
import type { ClusterLink } from './records/link.ts'
import type { Observers } from './records/observers.ts'
import { Saver, type UnsavedFiles } from './storage/saver.ts'
import {
  saveState, statePath, type EndpointRecord, type NetworkRecord, type State,
} from './storage/state.ts'
import type { UnderlayAddress } from './underlay/address.ts'

export class Core {
  config: Config
  readonly log: Log
  readonly state: State
  readonly tunnel: Tunnel
  readonly tapKind: TapKind
  /** Tells when a device of this machine gets or loses an address. */
  readonly addressWatch: AddressWatch
  /** Why the underlay has no address, or not the one that it had; null: all is well. */
  underlayFault: string | null = null
  /** TAPs that the workers hold, by port id: of each as many descriptors as there are workers. */
  readonly taps = new Map<number, Tap>()
  /** Ids of tasks from before that are not taken up yet: other nodes are told that they are here. */
  readonly awaited: Set<string>
  readonly queueDrops = new QueueDrops()
  /** The way to the host, while there are published ports; its TAP is one of `taps`. */
  host: HostEndpoint | null = null
  /** What the disk does not take. */
  readonly unsaved: UnsavedFiles = new Map()
  readonly #saver: Saver
  readonly #publisher: Publisher
  /** The cluster that this node is in. */
  link: ClusterLink | null = null
  /** What managers may ask this node for. */
  readonly observers: Observers = new Map()
  /** Things have changed in one go that are not written down yet. */
  #isHeld = false
  #isUnwritten = false

  constructor(parts: Pick<Core, 'addressWatch' | 'config' | 'log' | 'state' | 'tunnel' | 'tapKind'>) {
    this.addressWatch = parts.addressWatch
    this.config = parts.config
    this.log = parts.log
    this.state = parts.state
    this.tunnel = parts.tunnel
    this.tapKind = parts.tapKind
    const { state: directory } = this.config.paths
    this.awaited = new Set(this.state.tasks.filter(task => task.complete).map(({ id }) => id))
    this.#saver = new Saver({ path: statePath(directory), unsaved: this.unsaved, log: this.log,
      clock: systemClock, write: () => saveState(directory, this.state) })
    this.#publisher = new Publisher(this, systemClock)
  }

  get underlay(): UnderlayAddress {
    return this.tunnel.underlay
  }

  get sockets(): UnderlaySockets {
    return this.tunnel.sockets
  }

  get datapath(): Datapath {
    return this.tunnel.datapath
  }

  get traffic(): TrafficTable {
    return this.tunnel.traffic
  }

  get generation(): number {
    return this.#publisher.generation
  }

  /**
   * Write down what somebody asked for, before it is done.
   * @throws StorageError the disk refuses, and so is what was asked for
   */
  save(): void {
    this.#saver.save()
  }

  /** Write down what is so already: now, or as soon as the disk takes it. */
  saveSurely(): void {
    if (this.#isHeld) this.#isUnwritten = true
    else this.#saver.saveSurely()
  }

  /** Work that changes hundreds of things: tables are made only now and then meanwhile. */
  async inOneGo(work: () => Promise<void>): Promise<void> {
    this.#isHeld = true
    this.#publisher.hold()
    try {
      await work()
    } finally {
      this.#isHeld = false
      if (this.#isUnwritten) this.saveSurely()
      this.#isUnwritten = false
      this.#publisher.release()
    }
  }

  /** The packet workers were given all that is true. */
  get isPublished(): boolean {
    return this.#publisher.isCurrent
  }

  /** They were given all that the rows of this cluster say. */
  hasPublished(link: ClusterLink): boolean {
    return this.#publisher.hasRowsOf(link)
  }

  get balancing(): Balancing {
    return this.#publisher.balancing
  }

  /** A copy of the tables that a packet worker was given last. */
  imageOf(worker: number): ArrayBuffer {
    return this.#publisher.imageOf(worker)
  }

  /** The last attempt to write down what is not yet. */
  close(): void {
    this.#saver.close()
  }

  /** Let the packet workers, and the other nodes, see what is true now. */
  publish(): void {
    this.#publisher.publish()
  }

  /** The network as its tasks have it: with the MTU that fits the underlay and its paths now. */
  inUse(network: NetworkRecord): NetworkRecord {
    return { ...network, mtu: networkMtu(network.mtu, this.underlay.mtu, this.state.pathMtu, network.encrypted) }
  }

  networksInUse(): NetworkRecord[] {
    return this.state.networks.map(network => this.inUse(network))
  }

  /** Numbers for a new endpoint: a port id that was never used, and the lowest free slot. */
  nextPort(planned: readonly EndpointRecord[]): { portId: number; slot: number } {
    const endpoints = [...this.state.tasks.flatMap(task => task.endpoints), ...planned]
    const used = new Set(endpoints.map(endpoint => endpoint.slot))
    if (this.host !== null) used.add(this.host.slot)
    for (let slot = 0; slot < PORTS_MAX; slot++) {
      if (used.has(slot)) continue
      const portId = this.state.nextPortId
      this.state.nextPortId += 1
      return { portId, slot }
    }
    throw new LimitError(`this node has reached the limit of ${PORTS_MAX} endpoints`)
  }
}
