// Addresses in networks of the cluster, both sides of it: as a manager this node gives them, and
// for its own tasks it asks for them.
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

  constructor(parts: Parts, networks: Networks, changes: Exclusive, waitMs = REQUEST_WAIT_MS) {
    this.client = new AddressClient({ ...parts, networks, changes, waitMs })
    this.#parts = parts
    this.#steps = parts.loops.add({ what: 'write address leases', backoff: EVERY_SECOND }, () => this.#allocate())
  }

  /** Rows, or the state of the tables, have changed. */
  follow(): void {
    this.#steps.run()
    this.client.follow()
  }

  close(): void {
    this.#steps.stop()
    this.client.close()
  }

  /** On a manager: steps the lease book for the networks whose addresses it gives, and writes the result. */
  #allocate(): void {
    const { clock, config, log, state: { link } } = this.#parts
    if (link === null || !link.isManager || !link.replica.may('allocate')) return
    const wallMs = clock.wallMs()
    const { failures, moved, nextMs, writes } =
      link.records.leaseBook.step(link.nodeId, wallMs, config.addresses.restSeconds * 1000, LEASE_WRITES_MAX)
    for (const [network, err] of failures) log.error({ network, err }, 'address allocation failed for a network')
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
