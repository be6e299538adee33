// Addresses in networks of the cluster, both sides of it: as a manager this node gives them, and
// for its own tasks it asks for them. It lives for one membership.
import { messageOf } from '../../../base/errors.ts'
import { parseAddress, parsePrefix } from '../../../base/ip.ts'
import { EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { parseLeaseKey, TABLE_LEASE } from '../../../cluster/services/rows.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import type { Needs } from '../parts.ts'
import type { AddressRequests } from './requests.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'loops'>

/** Of one step, beside those that people wait for: each is signed here and verified by every node, in one go. */
export const LEASE_WRITES_MAX = 64

export class Leases {
  readonly #parts: Parts
  readonly #requests: AddressRequests
  readonly #link: ClusterLink
  readonly #steps: Loop
  /** A loop of their own, because the pause after a failure must not delay the other networks. */
  readonly #retries: Loop
  /** The IDs of the networks whose last step has failed. */
  readonly #failed = new Set<string>()

  constructor(parts: Parts, requests: AddressRequests, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#requests = requests
    this.#link = link
    this.#steps = parts.loops.add({ what: 'write address leases', backoff: EVERY_SECOND, signal: ended },
      () => this.#allocate())
    this.#retries = parts.loops.add({ what: 'allocate addresses', signal: ended }, () => this.#retry())
  }

  /** Rows, or the state of the tables, have changed. */
  follow(): void {
    this.#steps.run()
    this.#requests.follow()
  }

  #retry(): void {
    for (const network of this.#failed) this.#link.records.leaseBook.retry(network)
    this.#failed.clear()
    this.#allocate()
  }

  /** On a manager: steps the lease book for the networks whose addresses it gives, and writes the result. */
  #allocate(): void {
    const { clock, config, log } = this.#parts
    const link = this.#link
    if (!link.isManager || !link.replica.may('allocate')) return
    const wallMs = clock.wallMs()
    const { failures, moved, nextMs, writes } =
      link.records.leaseBook.step(link.nodeId, wallMs, config.addresses.restSeconds * 1000, LEASE_WRITES_MAX)
    for (const [network, cause] of failures) {
      const name = link.records.networks.get(network)?.name ?? network
      this.#failed.add(network)
      this.#retries.fail(new Error(`network "${name}": ${messageOf(cause)}`, { cause }))
    }
    if (writes.length > 0) {
      link.write(writes.map(({ key, value }) => ({ table: TABLE_LEASE, key, value: value && encodeRow(value) })))
    }
    for (const { address, before, key } of moved) {
      const { subnet } = link.records.networks.get(parseLeaseKey(key)!.network)!
      if (!parsePrefix(subnet).contains(parseAddress(before))) continue // the network has a new subnet
      log.warn({ lease: key, before, address }, 'duplicate address; the newer lease was reassigned')
    }
    this.#steps.request(nextMs - wallMs)
  }
}
