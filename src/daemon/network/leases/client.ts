// Addresses for this node's own tasks in networks of the cluster: it asks for them, waits until
// they are given, and follows when one is given anew. A request stands in the tables for as long
// as its endpoint does.
import { ConflictError } from '../../../base/errors.ts'
import { makeObjectId } from '../../../base/ids.ts'
import { macOf } from '../../../base/ip.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Index } from '../../../base/watched-map.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { requestedAddress } from '../../../cluster/networks/dual-stack.ts'
import { leaseKey, parseLeaseKey, TABLE_REQUEST } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Networks } from '../networks/networks.ts'
import { followSubnets6, renumber } from './renumber.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import type { TaskEndpoint } from '../../store/node-state.ts'
import type { ExposureRecord } from '../../store/state.ts'
import type { Attachment } from '../networks/views.ts'
import type { Needs } from '../parts.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane' | 'changes'> & Readonly<{
  networks: Networks
  /** REQUEST_WAIT_MS, but for tests */
  waitMs: number
}>

/** An address that is not given within this time is not waited for any longer. */
export const REQUEST_WAIT_MS = 10_000
/** A reason against it that is still there after this is told. */
const REASON_MS = 300

type Pending = Readonly<{ wanted: string | null; given: () => void }>

export class AddressClient {
  readonly #parts: Parts
  readonly #pending = new Map<string, Pending>()
  /** This node's endpoints by the key of their lease. */
  readonly #usersOf: Index<TaskEndpoint, number>
  readonly #exposuresOf: Index<ExposureRecord>
  /** Keys of the leases whose row, request or endpoints have changed. */
  #changed = new Set<string>()
  /** Keys of the leases that may have another address than their endpoints. */
  readonly #moved = new Set<string>()
  #link: ClusterLink | null = null
  #isSettling = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#usersOf = parts.state.endpoints.index(({ endpoint }) => endpoint.lease)
    followSubnets6(parts)
    this.#exposuresOf = parts.state.exposures.index(({ lease }) => lease)
    parts.state.exposures.watch((_, after, before) => {
      for (const one of [after, before]) if (one?.lease) this.#changed.add(one.lease)
    })
    parts.state.endpoints.watch((_, after, before) => {
      for (const user of [after, before]) if (user?.endpoint.lease) this.#changed.add(user.endpoint.lease)
    })
  }

  /**
   * Have an address of each network that belongs to the cluster, and make the change that uses
   * them. What it does not put into an endpoint is given back. It waits, so not in a turn.
   * @throws ConflictError when one is not given, with the reason
   */
  async with<T>(wanted: readonly Attachment[],
    change: (granted: Attachment[]) => Promise<T>): Promise<T> {
    const keys: string[] = []
    try {
      const granted = await Promise.all(wanted.map(one => this.#grant(one, keys)))
      return await change(granted)
    } finally {
      for (const key of keys) {
        this.#pending.delete(key)
        this.#changed.add(key)
      }
      this.follow()
    }
  }

  /** Rows, or tasks of this node, have changed. */
  follow(): void {
    const link = this.#parts.state.link
    if (link === null) return
    if (link !== this.#link) this.#watch(link)
    const keys = this.#changed
    this.#changed = new Set()
    for (const key of keys) {
      if (isHeld(link.records.leases.get(key))) this.#pending.get(key)?.given()
      this.#moved.add(key)
      this.#renumberHost(key)
    }
    const writes = [...keys].flatMap(key => this.#request(link, key) ?? [])
    if (writes.length > 0) link.write(writes)
    this.#settle()
  }

  #watch(link: ClusterLink): void {
    const { nodeId, records } = this.#link = link
    for (const { endpoint } of this.#parts.state.endpoints.values()) {
      if (endpoint.lease) this.#changed.add(endpoint.lease)
    }
    for (const { lease } of this.#parts.state.exposures.list()) if (lease !== null) this.#changed.add(lease)
    records.leases.watch(key => {
      if (this.#pending.has(key) || this.#addressOf(key) !== undefined) this.#changed.add(key)
    })
    records.requests.watch((key, after, before) => {
      const [node = '', request = ''] = key.split('/')
      if (node === nodeId) this.#changed.add(leaseKey((after ?? before)!.network, { kind: 'ask', node, request }))
    })
  }

  async #grant({ address6, ...asked }: Attachment, keys: string[]): Promise<Attachment> {
    const link = this.#parts.state.link
    const network = this.#parts.networks.find(asked.network)
    const one = address6 === undefined ? asked
      : { ...asked, address: requestedAddress(network, { address: asked.address, address6 }) }
    if (network.scope === 'local' || one.lease !== undefined) return one
    if (link === null) throw new ConflictError(`this node is leaving network "${network.name}"`)
    const key = leaseKey(network.id,
      { kind: 'ask', node: link.nodeId, request: makeObjectId() })
    const given = Promise.withResolvers<void>()
    keys.push(key)
    this.#pending.set(key, { wanted: one.address ?? null, given: given.resolve })
    this.#changed.add(key)
    this.follow()
    for (const waitMs of [REASON_MS, this.#parts.waitMs - REASON_MS]) {
      await settlesWithin(given.promise, waitMs)
      const lease = link.records.leases.get(key)
      if (isHeld(lease) && network.encrypted === true) await link.sealing.awaitKey(network.id)
      if (isHeld(lease)) return { ...one, network: network.id, address: lease.address, lease: key }
      const reason = link.records.leaseBook.lacksOf(network.id, this.#parts.clock.wallMs(),
        this.#parts.config.addresses.restSeconds * 1000).get(key)
      if (reason !== undefined) throw new ConflictError(reason, { network: network.name })
    }
    throw lateError(link, network.id, network.name, this.#parts.waitMs)
  }

  /** The write that brings the request for a lease up to date, if any. An endpoint asks for what it has. */
  #request({ nodeId, records }: ClusterLink, lease: string): Write | null {
    const parsed = parseLeaseKey(lease)
    if (parsed?.holder.kind !== 'ask' || parsed.holder.node !== nodeId) return null
    const key = `${nodeId}/${parsed.holder.request}`
    const known = records.requests.get(key)
    const wanted = this.#pending.has(lease) ? this.#pending.get(lease)!.wanted : this.#addressOf(lease)
    if (wanted === undefined) return known === undefined ? null : { table: TABLE_REQUEST, key, value: null }
    // After a split the other half may hear of the request before it hears of the lease, so the request has to name
    // an address that was given in one half.
    const row = records.leases.get(lease)
    const isStale = known === undefined || (wanted !== known.wanted && isHeld(row) && row.apart)
    return isStale ? { table: TABLE_REQUEST, key, value: encodeRow({ network: parsed.network, wanted }) } : null
  }

  /** The address of the local endpoint that has this lease. */
  #addressOf(lease: string): string | undefined {
    const [user] = this.#usersOf(lease).values()
    const [exposure] = this.#exposuresOf(lease).values()
    return (user?.endpoint ?? exposure)?.address
  }

  /** The host's device follows its record. */
  #renumberHost(key: string): void {
    const { log, state } = this.#parts
    const lease = state.link?.records.leases.get(key)
    const [exposure] = this.#exposuresOf(key).values()
    if (exposure === undefined || !isHeld(lease) || exposure.address === lease.address) return
    const { address } = lease
    log.warn({ before: exposure.address, address }, 'duplicate address; the host was assigned a new one')
    state.exposures.update(exposure, { address, mac: macOf(address) })
  }

  /** Endpoints whose lease is of another address now get that. */
  #settle(): void {
    for (const key of this.#moved) if (this.#movesOf(key).length === 0) this.#moved.delete(key)
    if (this.#isSettling || this.#moved.size === 0) return
    this.#isSettling = true
    const { log } = this.#parts
    // Surely: were it refused, nobody would ask again.
    void this.#parts.changes.runSurely(async () => {
      for (const { address, endpoint, task } of [...this.#moved].flatMap(key => this.#movesOf(key))) {
        await renumber(this.#parts, this.#parts.networks, task, endpoint, address)
      }
    }).catch(error => log.error({ err: error }, 'failed to replace a duplicate address'))
      .finally(() => { this.#isSettling = false })
  }

  #movesOf(key: string): (TaskEndpoint & { address: string })[] {
    const lease = this.#parts.state.link?.records.leases.get(key)
    return !isHeld(lease) ? [] : [...this.#usersOf(key).values()]
      .filter(({ endpoint }) => endpoint.address !== lease.address).map(user => ({ ...user, address: lease.address }))
  }
}

function lateError({ records }: ClusterLink, networkId: string, name: string, waitMs: number): ConflictError {
  const allocator = records.leaseBook.allocatorOf(networkId)
  const node = records.nodes.get(allocator ?? '')?.name ?? 'the allocator'
  return new ConflictError(`timed out after ${waitMs / 1000} s waiting for node ${node} to allocate an address on `
    + `network "${name}"; check \`tapmesh peers\` and try again`,
  { network: name, allocator: node })
}
