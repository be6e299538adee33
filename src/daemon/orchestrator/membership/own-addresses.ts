// The addresses of this node as a member. The configuration overrides what `init` or `join` stored. Without either,
// gossip and the data path both use the underlay address.
import { ConflictError } from '../../../base/errors.ts'
import { isAddress } from '../../../base/ip.ts'
import { deviceOfAddress } from '../../../kernel/netlink/device.ts'
import { NO_UNDERLAY } from '../../network/underlay/address.ts'
import type { AddressPair } from '../../store/records/addresses.ts'
import type { ClusterHost } from './host.ts'

type Parts = Pick<ClusterHost, 'config' | 'devices' | 'plane' | 'state'>

export class OwnAddresses {
  readonly #parts: Parts
  readonly #fallback: string
  /** Gossip's own local address, when it was last found. */
  #listen: string | undefined

  /** @param fallback stands in while this host lacks its address */
  constructor(parts: Parts, fallback: string = NO_UNDERLAY.address) {
    this.#parts = parts
    this.#fallback = fallback
  }

  /** Whether there are addresses to bind. */
  get isPresent(): boolean {
    return this.#parts.plane.underlay !== NO_UNDERLAY && (this.#wanted === undefined || this.#listen !== undefined)
  }

  get mesh(): AddressPair {
    const { config, plane: { underlay }, state } = this.#parts
    const local = (this.#wanted === undefined && underlay !== NO_UNDERLAY ? underlay.address : this.#listen)
      ?? this.#fallback
    return { advertised: config.mesh.advertiseAddress ?? state.clusterAddresses?.advertise ?? local, local }
  }

  get data(): AddressPair {
    const { config, plane: { underlay }, state: { advertise, clusterAddresses: stored } } = this.#parts
    const { mesh } = this
    const local = underlay !== NO_UNDERLAY ? underlay.address
      : this.#wanted === undefined ? mesh.local : config.underlay.address ?? advertise ?? mesh.local
    const isShared = local === mesh.local && !stored?.listen
    const advertised = config.underlay.advertiseAddress ?? stored?.dataPath ?? (isShared ? mesh.advertised : local)
    return { advertised, local }
  }

  /** The options with which this node would join again. */
  get options(): string[] {
    const { data, mesh } = this
    return [
      ...mesh.advertised === data.local && data.advertised === data.local ? [] : ['--advertise-addr', mesh.advertised],
      ...data.advertised === mesh.advertised ? [] : ['--data-path-addr', data.advertised],
    ]
  }

  /**
   * Finds the address of gossip, if it does not follow the underlay. Like that, it follows its interface.
   * @throws ConflictError this host does not have it; the previous one stays
   */
  async refresh(): Promise<void> {
    const wanted = this.#wanted
    if (wanted === undefined) return
    const all = await this.#parts.devices()
    const { config, state } = this.#parts
    const stored = config.mesh.listenAddress === undefined ? state.clusterAddresses?.listen?.address : undefined
    const candidates = all.filter(one => (isAddress(wanted) ? one.address : one.device) === wanted)
    const found = candidates.find(one => one.address === this.#listen) ?? deviceOfAddress(all, stored ?? '')
      ?? candidates[0]
    if (found === undefined) {
      throw new ConflictError(`cannot listen for gossip on ${wanted}: this host has no such address or interface; `
        + 'restore it, or set mesh.listenAddress', { wanted })
    }
    this.#listen = found.address
  }

  /** The address or interface of gossip; undefined: that of the underlay. */
  get #wanted(): string | undefined {
    return this.#parts.config.mesh.listenAddress ?? this.#parts.state.clusterAddresses?.listen?.device
  }
}
