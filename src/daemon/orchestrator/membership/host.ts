// What the cluster needs of the daemon that it lives in.
import type { ClusterLink } from '../../store/records/link.ts'
import type { AddressedDevice } from '../../../kernel/netlink/device.ts'
import type { Networks } from '../../network/networks/networks.ts'
import type { SharedNetworks } from '../../network/networks/shared-networks.ts'
import type { Needs } from '../../network/parts.ts'
import type { WantedUnderlay } from '../../network/underlay/advertise.ts'
import type { HostAddress } from '../../network/underlay/host-addresses.ts'
import type { Follower } from './followers.ts'

export type ClusterEvent = Readonly<{ what: string; name: string; detail: unknown }>

type Shared = Needs<'config' | 'log' | 'clock' | 'loops' | 'handlers' | 'state' | 'plane' | 'changes'>

export type ClusterHost = Shared & Readonly<{
  networks: Networks
  shared: SharedNetworks
  version: string
  /**
   * Have the tunnels begin at an address or device of this machine; a change, said in its turn.
   * Answers the way back, which takes its turn itself.
   */
  advertise: (wanted: WantedUnderlay) => Promise<() => Promise<void>>
  /** All IPv4 addresses of this host, then its stable IPv6 addresses. */
  devices: () => Promise<AddressedDevice[]>
  /** By which others may reach this machine. */
  addresses: () => Promise<HostAddress[]>
  /**
   * Creates those of one membership. They run when rows have changed, after networks, addresses and the packet path.
   * @param ended aborts when the node leaves or the daemon stops
   */
  followers: (link: ClusterLink, ended: AbortSignal) => readonly Follower[]
  /** Stores the secrets and configs that another manager has and this one lacks. */
  copyContents: (nodeId: string, isThorough?: boolean) => Promise<void>
  /** Called before this node leaves its cluster, and when it starts in none. */
  leavers: (() => Promise<void>)[]
  /** To whoever watches. */
  notify: (event: ClusterEvent) => void
}>
