// VTEPs that were named by hand. What is learned from frames never stands here.
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../base/errors.ts'
import { findNamed } from '../../base/ids.ts'
import { formatIpv4, parseHostPort } from '../../base/text.ts'
import { MEMBERS_MAX } from '../../path/fib/image.ts'
import type { Core } from '../core.ts'
import type { State, VtepRecord } from '../storage/state.ts'
import type { VtepSpec, VtepView } from '../views.ts'

export const VTEPS_MAX = 4096

export class Vteps {
  readonly #core: Core

  constructor(core: Core) {
    this.#core = core
  }

  list(): VtepView[] {
    return this.#core.state.vteps.map(vtep => this.#view(vtep))
  }

  /** Name a VTEP. The same once more is no error; another port replaces the old one. */
  add(spec: VtepSpec): VtepView {
    const { state, config, underlay } = this.#core
    const { address, port } = parseHostPort(spec.address, config.underlay.port)
    const text = formatIpv4(address)
    if (text === underlay.address) {
      throw new ConflictError(`${text} is this node's own underlay address; specify the address of a remote VTEP`,
        { address: text })
    }
    if (address >= 0xe0000000 || address < 0x01000000 || (address >>> 24) === 127) {
      throw new UsageError(
        `invalid VTEP address ${text}: must be the unicast underlay address of another host`, { address: text })
    }
    if (spec.remoteChecksum === true && !config.underlay.udpChecksum) {
      throw new ConflictError(
        'remote checksum offload requires outer UDP checksums to detect corruption; set underlay.udpChecksum: true')
    }
    const named = spec.network === undefined ? null : findNamed('network', state.networks, spec.network)
    if (named?.encrypted === true) {
      throw new ConflictError(`network "${named.name}" is encrypted, and only cluster nodes receive its keys; `
        + `join ${text} to the cluster, or use an unencrypted network`, { address: text, network: named.name })
    }
    const network = named?.id ?? null
    const remoteChecksum = spec.remoteChecksum ?? false
    const record: VtepRecord = { address: text, port, network, remoteChecksum }
    const before = state.vteps
    const at = before.findIndex(vtep => vtep.address === text && vtep.network === network)
    if (at < 0 && before.length >= VTEPS_MAX) {
      throw new LimitError(`this node has reached the limit of ${VTEPS_MAX} VTEPs`)
    }
    state.vteps = at < 0 ? [...before, record] : before.with(at, record)
    try {
      checkMembers(state)
      this.#core.save()
    } catch (error) {
      state.vteps = before
      throw error
    }
    this.#core.publish()
    return this.#view(record)
  }

  remove(spec: VtepSpec): void {
    const { state, config } = this.#core
    const text = formatIpv4(parseHostPort(spec.address, config.underlay.port).address)
    const network = spec.network === undefined ? null
      : findNamed('network', state.networks, spec.network).id
    const at = state.vteps.findIndex(vtep => vtep.address === text && vtep.network === network)
    if (at < 0) {
      const where = spec.network === undefined ? 'for all networks' : `for network ${spec.network}`
      throw new NotFoundError(`VTEP ${text} not found ${where}; run \`tapmesh vtep ls\` to list VTEPs`,
        { address: text })
    }
    state.vteps.splice(at, 1)
    this.#core.saveSurely()
    this.#core.publish()
  }

  #view(vtep: VtepRecord): VtepView {
    const network = this.#core.state.networks.find(one => one.id === vtep.network)
    return { address: vtep.address, port: vtep.port, network: network?.name ?? null,
      remoteChecksum: vtep.remoteChecksum }
  }
}

/** @throws LimitError when the tables would be larger than the packet workers' */
export function checkMembers({ networks, vteps }: Pick<State, 'networks' | 'vteps'>): void {
  const shared = vteps.filter(vtep => vtep.network === null).length
  if (shared * networks.length + vteps.length - shared <= MEMBERS_MAX) return
  throw new LimitError(`the number of VTEP and network pairs would exceed the limit of ${MEMBERS_MAX}; `
    + 'add VTEPs to individual networks with --network')
}
