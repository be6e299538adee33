// Where the tunnels of this node begin: an address of the underlay, the sockets that are bound to
// it, and the packet workers that read from them. All three change together, or not at all.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import { closeTap, stopSharingTaps } from '../../kernel/device/tap-device.ts'
import { closeUnderlay, openUnderlay, type UnderlaySockets, type UnderlaySpec } from '../../kernel/io/underlay.ts'
import { wholeUpdate } from '../../path/fib/editor.ts'
import type { PrivatePeer } from '../../path/private-peers.ts'
import { NO_UNDERLAY, type UnderlayAddress } from './underlay.ts'
import { Datapath } from './datapath.ts'
import { type Entry, Journal, type OnWarning } from './journal.ts'
import type { HeardProbes, OnPortDead, PacketThread, UringUse } from './packet-worker.ts'
import type { OpenPort } from './taps.ts'
import type { Origin, Snapshot } from './snapshot.ts'
import { TrafficTable } from './traffic.ts'
import { realtimePercentOf, type TunnelSettings } from './tunnel-settings.ts'
import { Watches } from './watches.ts'

/** If a worker fails this soon after resuming, the saved state may be the cause, and would make the next one fail too. */
const RESUMED_TRIAL_MS = 60_000

export type TunnelSpec = TunnelSettings & Pick<Origin, 'configPath' | 'stateDirectory'> & Readonly<{
  /** For the files that outlive the process, whose lock the caller holds. null: nothing is kept. */
  directory: string | null
  clock: Clock
  onWarning: OnWarning
}>

/** A snapshot whose TAPs are open. */
export type Resumed = Omit<Snapshot, 'ports'> & Readonly<{ ports: readonly OpenPort[] }>

type Start = Readonly<{ sockets: UnderlaySockets; resumed?: Resumed; threads?: readonly PacketThread[] }>
type Parts = Readonly<{
  underlay: UnderlayAddress; sockets: UnderlaySockets; datapath: Datapath; journal: Journal | null
}>

export class Tunnel {
  /** Rejects when a worker dies by itself. */
  readonly failed: Promise<never>
  /** By network and VTEP. */
  readonly traffic: TrafficTable
  /** Who looks at packets. */
  readonly watches: Watches
  /** What the workers forward with until their first update; null afterwards, and if they started empty. */
  resumed: Resumed | null = null
  /** Other descriptors that stay open across a planned restart, by name. Their user adds and closes them. */
  readonly held = new Map<string, number>()
  onPortDead: OnPortDead = () => {}
  readonly #fail: (reason: unknown) => void
  readonly #spec: TunnelSpec
  #parts!: Parts
  #privatePeers: readonly PrivatePeer[] = []
  #onProbes: (heard: HeardProbes) => void = () => {}

  private constructor(spec: TunnelSpec) {
    const { promise, reject } = Promise.withResolvers<never>()
    const { recorderOctets, workers } = spec.config.plane
    this.failed = promise
    this.failed.catch(() => {}) // also when nobody listens yet; daemon.failed passes it on
    this.#fail = reject
    this.#spec = spec
    this.traffic = new TrafficTable(workers)
    this.watches = new Watches(workers, recorderOctets)
    this.watches.onFirst = () => this.datapath.warmTrace()
  }

  /** @throws KernelError or ConflictError when the address cannot be had; nothing is open then */
  static async open(spec: TunnelSpec, underlay: UnderlayAddress, sockets = openSockets(spec, underlay),
  ): Promise<Tunnel> {
    const tunnel = new Tunnel(spec)
    await tunnel.#start(underlay, { sockets })
    return tunnel
  }

  /** The sockets and TAPs are its own from now on, also if it fails. */
  static async resume(spec: TunnelSpec, resumed: Resumed, sockets: UnderlaySockets, threads: readonly PacketThread[],
  ): Promise<Tunnel> {
    const tunnel = new Tunnel(spec)
    await tunnel.#start(resumed.origin.underlay, { sockets, resumed, threads })
    const taps = { detached: [], closed: [], attached: [...resumed.ports] }
    tunnel.setPrivatePeers(resumed.privatePeers ?? [])
    tunnel.datapath.publish(wholeUpdate(resumed.words), taps, tunnel.datapath.sealing.tunnels)
    tunnel.resumed = resumed
    tunnel.traffic.isResumed = true
    return tunnel
  }

  get underlay(): UnderlayAddress {
    return this.#parts.underlay
  }

  get sockets(): UnderlaySockets {
    return this.#parts.sockets
  }

  get datapath(): Datapath {
    return this.#parts.datapath
  }

  /** The TAPs of the snapshot. */
  get ports(): OpenPort[] {
    return this.#parts.journal?.ports ?? []
  }

  /** What all workers do by io_uring. */
  get uring(): UringUse {
    return this.datapath.uringFault === null ? this.#spec.uring : { reads: false, writes: false }
  }

  get privatePeers(): readonly PrivatePeer[] {
    return this.#privatePeers
  }

  /** The workers get them at once, and the snapshot with the next update. Returns whether they have changed. */
  setPrivatePeers(peers: readonly PrivatePeer[]): boolean {
    if (isDeepStrictEqual(peers, this.#privatePeers)) return false
    this.#privatePeers = peers
    this.datapath.setPrivatePeers(peers)
    return true
  }

  /** Call it before the workers get the update, so that the snapshot is never behind them. */
  save(entry: Entry): void {
    this.#endResumption()
    this.#parts.journal?.save(entry, this.#privatePeers)
  }

  /** From now on told of the probes of tunnels that come, wherever these begin. */
  hearProbes(listener: (heard: HeardProbes) => void): void {
    this.#onProbes = listener
    this.datapath.hearProbes(listener)
  }

  /**
   * Begin at another address. The workers are started anew, so every TAP has to be opened again,
   * and counters begin at zero.
   * @throws what keeps the address from being used; nothing has changed then
   */
  async move(underlay: UnderlayAddress): Promise<void> {
    const sockets = openSockets(this.#spec, underlay, this.underlay === NO_UNDERLAY ? undefined : this.sockets)
    this.#parts.journal?.discard()
    await this.stop()
    this.watches.read() // the remaining records refer to the old sockets
    try {
      await this.#start(underlay, { sockets })
      this.#privatePeers = []
      this.#endResumption()
    } catch (error) {
      this.#fail(error) // there is no way back
      throw error
    }
  }

  /** The address is on another interface now, or its MTU has changed. The sockets and workers stay. */
  setInterface({ device, mtu }: UnderlayAddress): void {
    this.#parts = { ...this.#parts, underlay: { ...this.underlay, device, mtu } }
  }

  /** The snapshot stays. */
  stop(): Promise<void> {
    if (this.resumed !== null) stopSharingTaps()
    this.#parts.journal?.close()
    return this.#parts.datapath.stop()
  }

  #endResumption(): void {
    if (this.resumed === null) return
    stopSharingTaps()
    this.traffic.reset()
    this.resumed = null
  }

  async #start(underlay: UnderlayAddress, { resumed, sockets, threads }: Start): Promise<void> {
    const { clock, config, configPath, directory, offload, onWarning, stateDirectory, uring } = this.#spec
    const seed = resumed?.origin.seed ?? crypto.getRandomValues(new Int32Array(1))[0]!
    const observed = { traces: this.watches.memories, traffics: this.traffic.tables }
    const datapath = await Datapath.start({
      sockets, offload, uring, spinMicros: config.plane.spinMicros, nice: config.plane.nice,
      realtimePercent: realtimePercentOf(config), hasCache: config.plane.flowCache,
      inheritDscp: config.underlay.dscp === 'inherit', folds: config.plane.foldSegments, seed,
      directory, isResumed: resumed !== undefined, onWarning, clock,
    }, config.plane, observed, dead => this.onPortDead(dead), threads).catch(error => {
      closeUnderlay(sockets)
      if (resumed !== undefined) stopSharingTaps()
      for (const { tap } of resumed?.ports ?? []) closeTap(tap)
      throw error
    })
    const origin = { configPath, stateDirectory, settings: { config, offload, uring }, underlay, seed }
    const journal = directory === null || underlay === NO_UNDERLAY ? null
      : new Journal({ directory, origin, clock, onWarning }, resumed?.ports ?? [])
    this.#parts = { underlay, sockets, datapath, journal }
    datapath.hearProbes(this.#onProbes)
    const trialEndMs = resumed === undefined ? -Infinity : clock.nowMs() + RESUMED_TRIAL_MS
    datapath.failed.catch(error => {
      if (clock.nowMs() < trialEndMs) journal?.discard()
      this.#fail(error)
    })
  }
}

export function openSockets(settings: TunnelSettings, underlay: UnderlayAddress, current?: UnderlaySockets,
): UnderlaySockets {
  return openUnderlay(underlaySpecOf(settings, underlay), current)
}

export function underlaySpecOf({ config }: TunnelSettings, underlay: UnderlayAddress): UnderlaySpec {
  const { port, ttl, udpChecksum, sourcePorts } = config.underlay
  const { udpSegment, udpGro, workers } = config.plane
  return {
    address: underlay.address, address6: underlay.address6, port: underlay === NO_UNDERLAY ? 0 : port, ttl,
    udpChecksum, mtu: underlay.mtu, segment: udpSegment,
    gro: udpGro, receivers: workers, senders: sourcePorts, hasBulk: config.plane.queueing !== false,
  }
}
