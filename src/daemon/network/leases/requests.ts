// This node's requests for addresses in networks of the cluster, for one membership. It waits until they are granted, and
// follows when a lease gets another address. A request is in the tables for as long as its endpoint exists.
import { ConflictError } from '../../../base/errors.ts'
import { makeObjectId } from '../../../base/ids.ts'
import { macOf, parseAddress, parsePrefix } from '../../../base/ip.ts'
import { EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { Index } from '../../../base/watched-map.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { leaseKey, parseLeaseKey, TABLE_REQUEST } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { WAITS_FOR } from '../../store/replica/state.ts'
import type { Networks } from '../networks/networks.ts'
import { renumber } from './renumber.ts'
import { requireFeature } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import type { TaskEndpoint } from '../../store/node-state.ts'
import type { ExposureRecord, NetworkRecord } from '../../store/state.ts'
import type { Attachment } from '../networks/views.ts'
import type { Needs } from '../parts.ts'

export type RequestParts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane' | 'changes'> & Readonly<{
  networks: Networks
  /** Replaces REQUEST_WAIT_MS in tests. */
  waitMs?: number
}>

/** What uses each lease on this node, by its key. */
export type LeaseUsers = Readonly<{ endpointsOf: Index<TaskEndpoint, number>; exposuresOf: Index<ExposureRecord> }>

/** An address that is not given within this time is not waited for any longer. */
export const REQUEST_WAIT_MS = 10_000
/** A reason for a refusal is reported once it has lasted this long. */
const REASON_MS = 300

type Pending = Pick<Attachment, 'permitted'> & Readonly<{ wanted: string | null; given: () => void }>
type Answer = Readonly<{ address: string; lease: string } | { reason: string }>

export class AddressRequests {
  readonly #parts: RequestParts
  readonly #users: LeaseUsers
  readonly #link: ClusterLink
  readonly #ended: AbortSignal
  readonly #pending = new Map<string, Pending>()
  /** Keys of the leases whose row, request or endpoints have changed. */
  #changed = new Set<string>()
  /** Keys of the leases that may have another address than their endpoints. */
  readonly #moved = new Set<string>()
  readonly #updates: Loop
  readonly #moves: Loop

  constructor(parts: RequestParts, users: LeaseUsers, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#users = users
    this.#link = link
    this.#ended = ended
    this.#updates = parts.loops.add({ what: 'write address requests', backoff: EVERY_SECOND, signal: ended },
      () => this.#update())
    this.#moves = parts.loops.add({ what: 'change the addresses of tasks', signal: ended },
      () => parts.changes.runInPass(this.#moves, () => this.#move()))
    this.#watch()
  }

  /** Rows, or tasks of this node, have changed. */
  follow(): void {
    this.#updates.run()
  }

  /** Withdraws the requests of grant(), except those whose lease an endpoint has. */
  release(keys: readonly string[]): void {
    for (const key of keys) this.#withdraw(key)
    this.follow()
  }

  /** @throws if the tables refuse the requests; the next call tries them again */
  #update(): void {
    const link = this.#link
    const keys = this.#changed
    this.#changed = new Set()
    try {
      for (const key of keys) {
        if (isHeld(link.records.leases.get(key))) this.#pending.get(key)?.given()
        this.#moved.add(key)
        this.#renumberHost(key)
      }
      const writes = [...keys].flatMap(key => this.#request(key) ?? [])
      if (writes.length > 0) link.write(writes)
    } catch (error) {
      for (const key of keys) this.#changed.add(key)
      throw error
    } finally {
      this.#settle()
    }
  }

  #watch(): void {
    const { endpoints, exposures } = this.#parts.state
    const { nodeId, records } = this.#link
    const unwatchers = [
      exposures.watch((_, after, before) => {
        for (const one of [after, before]) if (one?.lease) this.#changed.add(one.lease)
      }),
      endpoints.watch((_, after, before) => {
        for (const user of [after, before]) if (user?.endpoint.lease) this.#changed.add(user.endpoint.lease)
      }),
    ]
    this.#ended.addEventListener('abort', () => unwatchers.forEach(unwatch => unwatch()), { once: true })
    records.leases.watch(key => {
      if (this.#pending.has(key) || this.#addressOf(key) !== undefined) this.#changed.add(key)
    })
    records.requests.watch((key, after, before) => {
      const [node = '', request = ''] = key.split('/')
      if (node === nodeId) this.#changed.add(leaseKey((after ?? before)!.network, { kind: 'ask', node, request }))
    })
  }

  /** @param keys gets the key of each request, for release() @throws ConflictError */
  async grant(network: NetworkRecord, one: Attachment, keys: string[]): Promise<Attachment> {
    const link = this.#link
    const { last } = one
    if (one.permitted)
      requireFeature(link.records, 'permittedAddresses', `a permitted address on network "${network.name}"`)
    link.checkDisk() // the request is sent only when it is saved
    const newKey = (): string => leaseKey(network.id, { kind: 'ask', node: link.nodeId, request: makeObjectId() })
    const ask = (key: string, wanted: string | null): Promise<Answer> => {
      keys.push(key)
      return this.#ask(network, key, { wanted, permitted: one.permitted })
    }
    let answer: Answer | undefined
    if (last !== undefined && (one.address ?? last.address) === last.address
      && parsePrefix(network.subnet).hasHost(parseAddress(last.address))) {
      const key = last.lease !== null && this.#isRenewable(last.lease) ? last.lease : newKey()
      answer = await ask(key, last.address)
      // Without a manager the start fails, and a later one asks for the same address.
      const isRefused = 'reason' in answer ? link.records.leaseBook.allocatorOf(network.id) !== null
        : answer.address !== (one.address ?? answer.address)
      if (isRefused) {
        this.#withdraw(key)
        answer = undefined
      }
    }
    answer ??= await ask(newKey(), one.address ?? null)
    if ('reason' in answer) throw new ConflictError(answer.reason, { network: network.name })
    if (network.encrypted === true) await link.sealing.awaitKey(network.id)
    return { ...one, network: network.id, ...answer }
  }

  /**
   * Whether to ask under the key of an earlier run. That takes no time while the lease is held, and a freed one is
   * renewed even if a manager is missing. But outdated rows may show a lease as held whose address another task has.
   */
  #isRenewable(key: string): boolean {
    const link = this.#link
    const parsed = parseLeaseKey(key)
    if (parsed?.holder.kind !== 'ask' || parsed.holder.node !== link.nodeId) return false
    if (!isHeld(link.records.leases.get(key))) return true
    const allocator = link.records.leaseBook.allocatorOf(parsed.network)
    return allocator === link.nodeId || (allocator !== null && link.replica.may('reuse a lease'))
  }

  /** Requests a lease until withdraw() is called. @throws ConflictError if the allocator does not respond */
  async #ask(network: NetworkRecord, key: string, request: Omit<Pending, 'given'>): Promise<Answer> {
    const link = this.#link
    const { waitMs: limitMs = REQUEST_WAIT_MS } = this.#parts
    if (this.#ended.aborted) throw new ConflictError(`this node is leaving network "${network.name}"`)
    const given = Promise.withResolvers<void>()
    this.#pending.set(key, { ...request, given: given.resolve })
    this.#changed.add(key)
    this.#update()
    for (const waitMs of [REASON_MS, limitMs - REASON_MS]) {
      await settlesWithin(given.promise, waitMs)
      const lease = link.records.leases.get(key)
      if (isHeld(lease)) return { address: lease.address, lease: key }
      const reason = link.records.leaseBook.lacksOf(network.id, this.#parts.clock.wallMs(),
        this.#parts.config.addresses.restSeconds * 1000).get(key)
      if (reason !== undefined) return { reason }
    }
    throw lateError(link, network.id, network.name, limitMs)
  }

  /** The next follow() removes the request, unless an endpoint has its lease. */
  #withdraw(key: string): void {
    this.#pending.delete(key)
    this.#changed.add(key)
  }

  /** The write that brings the request for a lease up to date, if any. An endpoint asks for what it has. */
  #request(lease: string): Write | null {
    const { nodeId, records } = this.#link
    const parsed = parseLeaseKey(lease)
    if (parsed?.holder.kind !== 'ask' || parsed.holder.node !== nodeId) return null
    const key = `${nodeId}/${parsed.holder.request}`
    const known = records.requests.get(key)
    const wanted = this.#pending.has(lease) ? this.#pending.get(lease)!.wanted : this.#addressOf(lease)
    if (wanted === undefined) return known === undefined ? null : { table: TABLE_REQUEST, key, value: null }
    // After a partition the other side may hear of the request before it hears of the lease, so the request has to name
    // an address that was given on one side.
    const row = records.leases.get(lease)
    const isStale = known === undefined || (wanted !== known.wanted && isHeld(row) && row.apart)
    const request = { network: parsed.network, wanted, permitted: this.#pending.get(lease)?.permitted }
    return isStale ? { table: TABLE_REQUEST, key, value: encodeRow(request) } : null
  }

  /** The address of the local endpoint that has this lease. */
  #addressOf(lease: string): string | undefined {
    const [user] = this.#users.endpointsOf(lease).values()
    const [exposure] = this.#users.exposuresOf(lease).values()
    return (user?.endpoint ?? exposure)?.address
  }

  /** The host's device follows its record. */
  #renumberHost(key: string): void {
    const { log, state } = this.#parts
    const lease = this.#link.records.leases.get(key)
    const [exposure] = this.#users.exposuresOf(key).values()
    if (exposure === undefined || !isHeld(lease) || exposure.address === lease.address) return
    const { address } = lease
    log.warn({ before: exposure.address, address }, 'duplicate address; the host was assigned a new one')
    state.exposures.update(exposure, { address, mac: macOf(address) })
  }

  /** Endpoints whose lease is of another address now get that. */
  #settle(): void {
    for (const key of this.#moved) if (this.#movesOf(key).length === 0) this.#moved.delete(key)
    if (this.#moved.size > 0) this.#moves.run()
  }

  /** It also visits the leases that move meanwhile. The reconciler completes what fails. */
  async #move(): Promise<void> {
    const { log, networks } = this.#parts
    for (const key of this.#moved) {
      if (this.#ended.aborted) return
      this.#moved.delete(key)
      for (const { address, endpoint, task } of this.#movesOf(key)) {
        this.#moves.noteProgress()
        await renumber(this.#parts, networks, task, endpoint, address)
          .catch(err => log.error({ task: task.name, err }, 'failed to change the address of a task'))
      }
    }
  }

  #movesOf(key: string): (TaskEndpoint & { address: string })[] {
    const lease = this.#link.records.leases.get(key)
    return !isHeld(lease) ? [] : [...this.#users.endpointsOf(key).values()]
      .filter(({ endpoint }) => endpoint.address !== lease.address).map(user => ({ ...user, address: lease.address }))
  }
}

function lateError({ nodeId, records, replica }: ClusterLink, networkId: string, name: string,
  waitMs: number): ConflictError {
  const allocator = records.leaseBook.allocatorOf(networkId)
  const node = records.nodes.get(allocator ?? '')?.name ?? 'the allocator'
  const reason = allocator === nodeId ? WAITS_FOR[replica.state] : undefined
  return new ConflictError(`timed out after ${waitMs / 1000} s waiting for node ${node} to allocate an address on `
    + `network "${name}"${reason === undefined ? '' : `: ${reason}`}; check \`tapmesh peers\` and try again`,
    { network: name, allocator: node })
}
