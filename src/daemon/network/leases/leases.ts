// Addresses in networks of the cluster, both sides of it: as a manager this node gives them, and
// for its own tasks it asks for them.
import { messageOf } from '../../../base/errors.ts'
import { parseAddress, parsePrefix } from '../../../base/ip.ts'
import { EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { parseLeaseKey, TABLE_LEASE } from '../../../cluster/services/rows.ts'
import type { Exclusive } from '../../common/exclusive.ts'
import type { Networks } from '../networks/networks.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import type { Needs } from '../parts.ts'
import { AddressClient, REQUEST_WAIT_MS } from './client.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane'>

/** Of one step, beside those that people wait for: each is signed here and verified by every node, in one go. */
export const LEASE_WRITES_MAX = 64

export class Leases {
  readonly client: AddressClient
  readonly #parts: Parts
  readonly #steps: Loop
  /** A loop of their own, because the pause after a failure must not delay the other networks. */
  readonly #retries: Loop
  /** The IDs of the networks whose last step has failed. */
  readonly #failed = new Set<string>()

  constructor(parts: Parts, networks: Networks, changes: Exclusive, waitMs = REQUEST_WAIT_MS) {
    this.client = new AddressClient({ ...parts, networks, changes, waitMs })
    this.#parts = parts
    this.#steps = parts.loops.add({ what: 'write address leases', backoff: EVERY_SECOND }, () => this.#allocate())
    this.#retries = parts.loops.add({ what: 'allocate addresses' }, () => this.#retry())
  }

  /** Rows, or the state of the tables, have changed. */
  follow(): void {
    this.#steps.run()
    this.client.follow()
  }

  close(): void {
    this.#steps.stop()
    this.#retries.stop()
    this.client.close()
  }

  #retry(): void {
    for (const network of this.#failed) this.#parts.state.link?.records.leaseBook.retry(network)
    this.#failed.clear()
    this.#allocate()
  }

  /** On a manager: steps the lease book for the networks whose addresses it gives, and writes the result. */
  #allocate(): void {
    const { clock, config, log, state: { link } } = this.#parts
    if (link === null || !link.isManager || !link.replica.may('allocate')) return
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
