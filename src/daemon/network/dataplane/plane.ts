// The data plane as the control plane sees it: the tunnel with its packet workers, and the tables that they are given.
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { TapKind } from '../../../kernel/device/features.ts'
import type { AddressWatch } from '../../../kernel/netlink/address-watch.ts'
import type { Config } from '../../common/config.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import { hasIpv6Vteps, type NetworkKind } from './families.ts'
import { Publisher } from './publisher.ts'
import { QueueDrops } from './queue-drops.ts'
import type { Tunnel } from '../../../overlay/workers/tunnel.ts'
import type { Balancing } from './services.ts'
import { mtuInUse } from '../endpoints/mtu.ts'
import { watchOpenConnections } from '../policy-tables/open-connections.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { UnderlayAddress } from '../../../overlay/workers/underlay.ts'

type Restart = Readonly<{ isRestarting: boolean }>
type Parts = Readonly<{ config: Config; log: Log; clock?: Clock; state: NodeState; forwarding: Restart | null }>
  & Pick<DataPlane, 'addressWatch' | 'tapKind' | 'tunnel' | 'underlayFault'>

export class DataPlane {
  readonly tunnel: Tunnel
  readonly tapKind: TapKind
  /** Reports when a device of this machine gets or loses an address. */
  readonly addressWatch: AddressWatch
  /** Why the underlay has no address, or not the one that it had; null: all is well. */
  underlayFault: string | null
  readonly queueDrops = new QueueDrops()
  readonly publisher: Publisher
  readonly #state: NodeState
  readonly #forwarding: Restart | null

  constructor(parts: Parts) {
    this.tunnel = parts.tunnel
    this.tapKind = parts.tapKind
    this.addressWatch = parts.addressWatch
    this.underlayFault = parts.underlayFault
    this.#state = parts.state
    this.#forwarding = parts.forwarding
    const { plane, underlay } = parts.config
    this.publisher = new Publisher({ ...parts, remoteChecksum: plane.remoteChecksum && underlay.udpChecksum })
    watchOpenConnections({ ...parts, policies: this.publisher.policies })
  }

  get underlay(): UnderlayAddress {
    return this.tunnel.underlay
  }

  get datapath(): Datapath {
    return this.tunnel.datapath
  }

  /** Forwarding goes on after this daemon has stopped, so what it needs on the host must stay. */
  get isRestarting(): boolean {
    return this.#forwarding?.isRestarting ?? false
  }

  get balancing(): Balancing {
    return this.publisher.balancing
  }

  /** The network as its tasks have it: with the MTU that fits the underlay and its paths now. */
  inUse(network: NetworkRecord): NetworkRecord {
    return { ...network, mtu: mtuInUse(network, this.underlay.mtu, this.#state.pathMtu, this.hasIpv6Vteps(network)) }
  }

  hasIpv6Vteps(network: NetworkKind): boolean {
    return hasIpv6Vteps(this.#state, this.underlay.address, network)
  }

  networksInUse(): NetworkRecord[] {
    return this.#state.networks.list().map(network => this.inUse(network))
  }
}
