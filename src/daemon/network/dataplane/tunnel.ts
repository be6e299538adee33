// Where the tunnels of this node begin: an address of the underlay, the sockets that are bound to
// it, and the packet workers that read from them. All three change together, or not at all.
import { randomBytes } from 'node:crypto'
import { parseIpv4 } from '../../../base/text.ts'
import type { TapKind } from '../../../kernel/device/features.ts'
import { closeUnderlay, openUnderlay, type UnderlaySockets } from '../../../kernel/io/underlay.ts'
import type { Config } from '../../common/config.ts'
import { NO_UNDERLAY, type UnderlayAddress } from '../underlay/address.ts'
import { Datapath } from './datapath.ts'
import type { HeardProbes, OnPortDead, UringUse } from './packet-worker.ts'
import { TrafficTable } from './traffic.ts'
import { Watches } from './watches.ts'

export type TunnelSpec = Readonly<{
  config: Config
  tapKind: TapKind
  uring: UringUse
  onPortDead: OnPortDead
}>

type Observers = Readonly<{ traffic: TrafficTable; watches: Watches }>
type Parts = Readonly<{ underlay: UnderlayAddress; sockets: UnderlaySockets; datapath: Datapath }>

export class Tunnel {
  /** Rejects when a worker dies by itself. */
  readonly failed: Promise<never>
  readonly #fail: (reason: unknown) => void
  readonly #spec: TunnelSpec
  #parts: Parts
  /** By network and VTEP. */
  readonly traffic: TrafficTable
  /** Who looks at packets. */
  readonly watches: Watches
  #onProbes: (heard: HeardProbes) => void = () => {}

  private constructor(spec: TunnelSpec, parts: Parts, { traffic, watches }: Observers) {
    const { promise, reject } = Promise.withResolvers<never>()
    this.failed = promise
    this.failed.catch(() => {}) // also when nobody listens yet; daemon.failed passes it on
    this.#fail = reject
    this.#spec = spec
    this.#parts = parts
    this.traffic = traffic
    this.watches = watches
    watches.onFirst = () => this.datapath.warmTrace()
    parts.datapath.failed.catch(reject)
  }

  /** @throws KernelError or ConflictError when the address cannot be had; nothing is open then */
  static async open(spec: TunnelSpec, underlay: UnderlayAddress): Promise<Tunnel> {
    const { recorderOctets, workers } = spec.config.plane
    const observers = { traffic: new TrafficTable(workers), watches: new Watches(workers, recorderOctets) }
    return new Tunnel(spec, await startParts(spec, underlay, openSockets(spec, underlay), observers), observers)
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

  /** What all workers do by io_uring. */
  get uring(): UringUse {
    return this.datapath.uringFault === null ? this.#spec.uring : { reads: false, writes: false }
  }

  /** From now on told of the probes of tunnels that come, wherever these begin. */
  hearProbes(listener: (heard: HeardProbes) => void): void {
    this.#onProbes = listener
    this.datapath.hearProbes(listener)
  }

  /**
   * Begin at another address. The workers are started anew, so every TAP has to be opened again,
   * counters begin at zero, and connections through virtual addresses are forgotten.
   * @throws what keeps the address from being used; nothing has changed then
   */
  async move(underlay: UnderlayAddress): Promise<void> {
    const sockets = openSockets(this.#spec, underlay)
    await this.#parts.datapath.stop()
    try {
      this.#parts = await startParts(this.#spec, underlay, sockets, this)
    } catch (error) {
      this.#fail(error) // there is no way back
      throw error
    }
    this.#parts.datapath.failed.catch(this.#fail)
    this.#parts.datapath.hearProbes(this.#onProbes)
  }

  stop(): Promise<void> {
    return this.#parts.datapath.stop()
  }
}

function openSockets({ config }: TunnelSpec, underlay: UnderlayAddress): UnderlaySockets {
  const { port, ttl, udpChecksum, sourcePorts } = config.underlay
  const { udpSegment, udpGro, workers } = config.plane
  return openUnderlay({
    address: parseIpv4(underlay.address), port: underlay === NO_UNDERLAY ? 0 : port, ttl,
    udpChecksum, mtu: underlay.mtu, segment: udpSegment,
    gro: udpGro, receivers: workers, senders: sourcePorts,
  })
}

async function startParts({ config, tapKind, uring, onPortDead }: TunnelSpec, underlay: UnderlayAddress,
  sockets: UnderlaySockets, { traffic, watches }: Observers): Promise<Parts> {
  try {
    const datapath = await Datapath.start({
      sockets, offload: tapKind.offload, uring, spinMicros: config.plane.spinMicros,
      nice: config.plane.nice, inheritDscp: config.underlay.dscp === 'inherit',
      folds: config.plane.foldSegments, seed: randomBytes(4).readInt32LE(),
    }, config.plane.flows, { traces: watches.memories, traffics: traffic.tables }, onPortDead)
    return { underlay, sockets, datapath }
  } catch (error) {
    closeUnderlay(sockets)
    throw error
  }
}
