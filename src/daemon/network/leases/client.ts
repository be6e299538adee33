// Addresses for this node's own tasks. Those in networks of the cluster come from the requests of its membership.
import { ConflictError } from '../../../base/errors.ts'
import { requestedAddress } from '../../../cluster/networks/dual-stack.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { Attachment } from '../networks/views.ts'
import { followIngressSubnet, followSubnets6 } from './renumber.ts'
import { AddressRequests, type LeaseUsers, type RequestParts } from './requests.ts'

export class AddressClient {
  readonly #parts: RequestParts
  readonly #users: LeaseUsers
  /** Null while this node is in no cluster. */
  #requests: AddressRequests | null = null

  constructor(parts: RequestParts) {
    this.#parts = parts
    const endpointsOf = parts.state.endpoints.index(({ endpoint }) => endpoint.lease)
    followSubnets6(parts)
    followIngressSubnet(parts)
    this.#users = { endpointsOf, exposuresOf: parts.state.exposures.index(({ lease }) => lease) }
  }

  /** Creates the requests of a membership. */
  create(link: ClusterLink, ended: AbortSignal): AddressRequests {
    ended.addEventListener('abort', () => {
      this.#requests = null
    }, { once: true })
    return this.#requests = new AddressRequests(this.#parts, this.#users, link, ended)
  }

  /**
   * Gets an address in each network that belongs to the cluster, and makes the change that uses them. What it does not
   * put into an endpoint is released. It waits, so it must not run as a change.
   * @throws ConflictError if an address is refused, with the reason
   */
  async with<T>(wanted: readonly Attachment[], change: (granted: Attachment[]) => Promise<T>): Promise<T> {
    const requests = this.#requests
    const keys: string[] = []
    try {
      const grants = wanted.map(one => this.#grant(one, requests, keys))
      // A grant may make a second request after another has failed, and that must be withdrawn too.
      await Promise.allSettled(grants)
      return await change(await Promise.all(grants))
    } finally {
      requests?.release(keys)
    }
  }

  async #grant({ address6, ...asked }: Attachment, requests: AddressRequests | null,
    keys: string[]): Promise<Attachment> {
    const network = this.#parts.networks.find(asked.network)
    const one = address6 === undefined ? asked
      : { ...asked, address: requestedAddress(network, { address: asked.address, address6 }) }
    if (network.scope === 'local' || one.lease !== undefined) return one
    if (requests === null) throw new ConflictError(`this node is leaving network "${network.name}"`)
    return requests.grant(network, one, keys)
  }
}
