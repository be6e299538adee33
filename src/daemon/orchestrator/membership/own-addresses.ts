// The addresses of this node as a member. The configuration overrides what `init` or `join` stored. Without either,
// gossip and the data path both use the underlay address.
import { ConflictError } from '../../../base/errors.ts'
import { type Family, familyOf, isIp } from '../../../base/ip.ts'
import { deviceOfAddress } from '../../../kernel/netlink/device.ts'
import { findAddress6 } from '../../network/underlay/address.ts'
import { NO_UNDERLAY } from '../../../overlay/workers/underlay.ts'
import type { AddressPair } from '../../store/records/addresses.ts'
import type { ClusterHost } from './host.ts'

type Parts = Pick<ClusterHost, 'config' | 'devices' | 'plane' | 'state'>

/** Only IPv4 can be behind NAT. */
function pairOf(advertised: string, local: string): AddressPair {
  return { advertised: familyOf(advertised) === 4 && familyOf(local) === 4 ? advertised : local, local }
}

export class OwnAddresses {
  readonly #parts: Parts
  readonly #fallback: string
  /** Gossip's own local address, when it was last found. */
  #listen: string | undefined
  #address6: string | undefined

  /** @param fallback is used while this host lacks its address */
  constructor(parts: Parts, fallback: string = NO_UNDERLAY.address) {
    this.#parts = parts
    this.#fallback = fallback
  }

  /** Whether there are addresses to bind. */
  get isPresent(): boolean {
    return this.#parts.plane.underlay !== NO_UNDERLAY && (this.#wanted === undefined || this.#listen !== undefined)
  }

  /** Of the main addresses. A dual-stack node has 4. */
  get family(): Family {
    return familyOf(this.mesh.local)
  }

  /** The second address of a dual-stack node, for gossip and the data path, as of the last check. */
  get address6(): string | undefined {
    return this.#address6
  }

  get mesh(): AddressPair {
    const { config, plane: { underlay }, state } = this.#parts
    const local = (this.#wanted === undefined && underlay !== NO_UNDERLAY ? underlay.address : this.#listen)
      ?? this.#fallback
    return pairOf(config.mesh.advertiseAddress ?? state.clusterAddresses?.advertise ?? local, local)
  }

  get data(): AddressPair {
    const { config, plane: { underlay }, state: { advertise, clusterAddresses: stored } } = this.#parts
    const { mesh } = this
    const local = underlay !== NO_UNDERLAY ? underlay.address
      : this.#wanted === undefined ? mesh.local : config.underlay.address ?? advertise ?? mesh.local
    const isShared = local === mesh.local && !stored?.listen
    const advertised = config.underlay.advertiseAddress ?? stored?.dataPath ?? (isShared ? mesh.advertised : local)
    return pairOf(advertised, local)
  }

  /** Settings that cannot be applied at the moment. */
  get faults(): string[] {
    const { mesh, underlay } = this.#parts.config
    const ignored = (setting: string, value: string | undefined, { advertised }: AddressPair): string[] =>
      value === undefined || value === advertised ? []
        : [`${setting} ${value} is ignored, because NAT is supported only for IPv4; remove the setting`]
    const lacksIpv6 = this.family === 4 && (underlay.address6 ?? 'off') !== 'off' && this.#address6 === undefined
    return [
      ...ignored('mesh.advertiseAddress', mesh.advertiseAddress, this.mesh),
      ...ignored('underlay.advertiseAddress', underlay.advertiseAddress, this.data),
      ...lacksIpv6 ? [`underlay.address6 is ${underlay.address6}, but no such stable IPv6 address was found, so this node `
        + 'uses only IPv4; check `ip -6 address`'] : [],
    ]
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
    const devices = await this.#parts.devices()
    const { config, plane: { underlay }, state } = this.#parts
    this.#address6 = underlay === NO_UNDERLAY ? undefined
      : findAddress6(devices, underlay, config.underlay.address6, state.advertise6)
    const wanted = this.#wanted
    if (wanted === undefined) return
    const family = familyOf(underlay === NO_UNDERLAY ? this.#fallback : underlay.address)
    const all = devices.filter(({ address }) => familyOf(address) === family)
    const stored = config.mesh.listenAddress === undefined ? state.clusterAddresses?.listen?.address : undefined
    const candidates = all.filter(one => (isIp(wanted) ? one.address : one.device) === wanted)
    const found = candidates.find(one => one.address === this.#listen) ?? deviceOfAddress(all, stored ?? '')
      ?? candidates[0]
    if (found === undefined) {
      throw new ConflictError(`cannot listen for gossip on ${wanted}: this host has no such IPv${family} address or interface; `
        + 'restore it, or set mesh.listenAddress', { wanted })
    }
    this.#listen = found.address
  }

  /** The address or interface of gossip; undefined: that of the underlay. */
  get #wanted(): string | undefined {
    return this.#parts.config.mesh.listenAddress ?? this.#parts.state.clusterAddresses?.listen?.device
  }
}
