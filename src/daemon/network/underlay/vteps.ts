// VTEPs that were named by hand. What is learned from frames never stands here.
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { familyOf, parseAddressPort, parseIpPrefix } from '../../../base/ip.ts'
import { vtepKey, type VtepRecord } from '../../store/state.ts'
import type { VtepSpec, VtepView } from '../networks/views.ts'
import type { Needs } from '../parts.ts'
import { applyMtus } from './task-mtus.ts'
import { sourceFor } from '../dataplane/families.ts'
import { checkMembers } from '../dataplane/remotes.ts'
import { NO_UNDERLAY } from '../../../overlay/workers/underlay.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'plane'>

const NOT_UNICAST = ['0.0.0.0/8', '127.0.0.0/8', '224.0.0.0/3', '::/127', 'ff00::/8'].map(parseIpPrefix)

export const VTEPS_MAX = 4096

export class Vteps {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  list(): VtepView[] {
    return this.#parts.state.vteps.list().map(vtep => this.#view(vtep))
  }

  /** Name a VTEP. The same once more is no error; another port replaces the old one. */
  async add(spec: VtepSpec): Promise<VtepView> {
    const { config, plane: { underlay }, state } = this.#parts
    const { address, port } = parseAddressPort(spec.address, config.underlay.port)
    const text = address.toString()
    if ([underlay.address, underlay.address6, state.link?.dataAddress.advertised].includes(text)) {
      throw new ConflictError(`${text} is this node's own underlay address; specify the address of a remote VTEP`,
        { address: text })
    }
    if (NOT_UNICAST.some(range => range.contains(address))) {
      throw new UsageError(
        `invalid VTEP address ${text}: must be the unicast underlay address of another host`, { address: text })
    }
    if (underlay !== NO_UNDERLAY && sourceFor(underlay, text) === undefined) {
      const setting = address.family === 6 ? 'underlay.address6 to an IPv6 address of this host or to "auto"'
        : 'underlay.address to an IPv4 address of this host'
      throw new ConflictError(`cannot reach VTEP ${text}: this node's underlay (${underlay.address}) has no `
        + `IPv${address.family} address; set ${setting}, and restart the daemon`, { address: text })
    }
    if (spec.remoteChecksum === true && !config.underlay.udpChecksum) {
      throw new ConflictError(
        'remote checksum offload requires outer UDP checksums to detect corruption; set underlay.udpChecksum: true')
    }
    const named = spec.network === undefined ? null : state.networks.find(spec.network)
    if (named?.encrypted === true) {
      throw new ConflictError(`network "${named.name}" is encrypted, and only cluster nodes receive its keys; `
        + `join ${text} to the cluster, or use an unencrypted network`, { address: text, network: named.name })
    }
    if (named?.bridge !== undefined) {
      throw new ConflictError(`network "${named.name}" is a bridge network, which never leaves this node; create an `
        + 'overlay with `tapmesh network create`', { address: text, network: named.name })
    }
    const network = named?.id ?? null
    const remoteChecksum = spec.remoteChecksum ?? false
    const record: VtepRecord = { address: text, port, network, remoteChecksum }
    if (state.vteps.get(vtepKey(record)) === undefined) {
      if (state.vteps.size >= VTEPS_MAX) throw new LimitError(`this node has reached the limit of ${VTEPS_MAX} VTEPs`)
      checkMembers(state.networks.size, [...state.vteps.list(), record])
    }
    state.vteps.add(record)
    if (address.family === 6) await applyMtus(this.#parts)
    return this.#view(record)
  }

  async remove(spec: VtepSpec): Promise<void> {
    const { config, state } = this.#parts
    const text = parseAddressPort(spec.address, config.underlay.port).address.toString()
    const network = spec.network === undefined ? null : state.networks.find(spec.network).id
    const vtep = state.vteps.get(vtepKey({ address: text, network }))
    if (vtep === undefined) {
      const where = spec.network === undefined ? 'for all networks' : `for network ${spec.network}`
      throw new NotFoundError(`VTEP ${text} not found ${where}; run \`tapmesh vtep ls\` to list VTEPs`,
        { address: text })
    }
    state.vteps.delete(vtep)
    if (familyOf(text) === 6) await applyMtus(this.#parts)
  }

  #view(vtep: VtepRecord): VtepView {
    const network = this.#parts.state.networks.get(vtep.network ?? '')
    return { address: vtep.address, port: vtep.port, network: network?.name ?? null,
      remoteChecksum: vtep.remoteChecksum }
  }
}
