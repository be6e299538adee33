// Addresses in networks of the cluster, both sides of it: as a manager this node gives them, and
// for its own tasks it asks for them.
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { Throttle } from '../../base/throttle.ts'
import { isHeld, leaseStep, type LeaseWrite } from '../../cluster/leases/allocator.ts'
import { allocatorOf } from '../../cluster/leases/share.ts'
import { parseLeaseKey, TABLE_LEASE } from '../../cluster/services/rows.ts'
import type { Core } from '../core.ts'
import type { Exclusive } from '../exclusive.ts'
import type { Networks } from '../networks/networks.ts'
import type { ClusterLink } from '../records/link.ts'
import { encodeRow } from '../records/shapes.ts'
import { AddressClient, REQUEST_WAIT_MS } from './client.ts'
import { type LeaseBook, leaseBook, leasedNetworks, leaseFacts } from './facts.ts'

export class Leases {
  readonly client: AddressClient
  readonly #allocator: AddressAllocator

  constructor(core: Core, networks: Networks, changes: Exclusive, clock: Clock,
    requestWaitMs = REQUEST_WAIT_MS) {
    this.client = new AddressClient(core, networks, changes, clock, requestWaitMs)
    this.#allocator = new AddressAllocator({ clock, log: core.log, link: () => core.link,
      restMs: core.config.addresses.restSeconds * 1000 })
  }

  /** Rows have changed. */
  follow(): void {
    this.#allocator.follow()
    this.client.follow()
  }

  close(): void {
    this.#allocator.close()
  }
}

// ---- the allocator ----

/** How often a manager that has just started looks whether it has heard what the others have. */
const CATCH_UP_MS = 100
/** A manager that finds nobody after a start goes on by what it has itself. */
const PATIENCE_MS = 5000
/** Between two steps passes so many times as long as the last one took. */
const STEP_GAP = { times: 4 }
/**
 * A step may wait so much longer where only tasks and endpoints have changed, for addresses seldom have to then; and for
 * the rest of a large service, whose tasks start one after the other anyway.
 */
const LAZY_TIMES = 40
const LAZY_MAX_MS = 1000
/** Of one step, beside those that people wait for: each is signed here and verified by every node, in one go. */
export const LEASE_WRITES_MAX = 64

type AllocatorParts = Readonly<{
  clock: Clock
  log: Log
  /** Rest of a freed address. */
  restMs: number
  /** The cluster that this node is in now. */
  link: () => ClusterLink | null
}>

/**
 * What a manager does for the networks whose addresses it gives: it takes the step of
 * cluster/leases/allocator.ts over the records whenever they change, and writes what comes out of it.
 */
class AddressAllocator {
  readonly #parts: AllocatorParts
  #unwanted: ReadonlyMap<string, number> = new Map()
  /** The cluster that it has heard enough of to act. */
  #known: ClusterLink | null = null
  #seen: ClusterLink | null = null
  #patientUntilMs = 0
  /** Of the last step. */
  #planRevision = -1
  #lazyMs = 0
  readonly #steps: Throttle
  #soon: NodeJS.Immediate | undefined

  constructor(parts: AllocatorParts) {
    this.#parts = parts
    this.#steps = new Throttle(parts.clock, () => this.#step(), STEP_GAP)
  }

  /** Rows have changed: what follows from all of them is done once, after them. */
  follow(): void {
    this.#soon ??= setImmediate(() => {
      this.#soon = undefined
      const isSamePlan = this.#parts.link()?.records.planRevision === this.#planRevision
      if (isSamePlan && this.#lazyMs > 0) this.#steps.callIn(this.#lazyMs)
      else this.#steps.call()
    })
  }

  close(): void {
    clearImmediate(this.#soon)
    this.#steps.close()
  }

  #step(): void {
    const link = this.#parts.link()
    if (link === null || !link.isManager) return
    if (!this.#knows(link)) return this.#steps.callIn(CATCH_UP_MS)
    const nowMs = this.#parts.clock.wallMs()
    const beganMs = this.#parts.clock.nowMs()
    const book = leaseBook(link.records)
    const unwanted = new Map<string, number>()
    const all: LeaseWrite[] = []
    let nextMs = Infinity
    for (const id of leasedNetworks(book)) {
      if (allocatorOf(id, book.nodes) !== link.nodeId) continue
      const step = this.#stepOf(book, id, link.nodeId, nowMs)
      if (step === null) continue
      for (const [key, sinceMs] of step.unwanted) unwanted.set(key, sinceMs)
      for (const write of step.writes) all.push(write)
      nextMs = Math.min(nextMs, step.nextMs)
    }
    const { now = [], later = [] } = byUrgency(all)
    for (const { key } of later) {
      const sinceMs = this.#unwanted.get(key)
      if (sinceMs !== undefined) unwanted.set(key, sinceMs)
    }
    this.#unwanted = unwanted
    this.#planRevision = link.records.planRevision
    this.#lazyMs = Math.min(LAZY_MAX_MS, Math.floor((this.#parts.clock.nowMs() - beganMs) * LAZY_TIMES))
    this.#steps.callIn(later.length > 0 ? this.#lazyMs : nextMs - nowMs)
    if (now.length === 0) return
    link.write(now.map(({ key, value }) => ({ table: TABLE_LEASE, key, value: value === null ? null : encodeRow(value) })))
    if (later.length > 0) this.#planRevision = link.records.planRevision // these rows are no reason to hurry
  }

  /** Until a start is over, rows that are missing here may be there elsewhere. */
  #knows(link: ClusterLink): boolean {
    const nowMs = this.#parts.clock.nowMs()
    if (link !== this.#seen) {
      this.#seen = link
      this.#patientUntilMs = nowMs + PATIENCE_MS
    }
    if (link.isCaughtUp || nowMs >= this.#patientUntilMs) this.#known = link
    return this.#known === link
  }

  #stepOf(book: LeaseBook, id: string, self: string, nowMs: number) {
    const { log, restMs } = this.#parts
    try {
      const step = leaseStep(leaseFacts(book, id, self), this.#unwanted, nowMs, restMs)
      for (const { address, before, key } of step.moved) {
        log.warn({ lease: key, before, address },
          'duplicate address; the newer lease was reassigned')
      }
      return step
    } catch (error) {
      log.error({ network: id, err: error }, 'address allocation failed for a network')
      return null
    }
  }
}

/** Which writes are for this step: addresses are given before others are freed. */
function byUrgency(writes: readonly LeaseWrite[]): Partial<Record<'now' | 'later', LeaseWrite[]>> {
  const isGiving = ({ value }: LeaseWrite): boolean => isHeld(value ?? undefined)
  return Object.groupBy([...writes.filter(isGiving), ...writes.filter(write => !isGiving(write))], (write, n) =>
    n < LEASE_WRITES_MAX || (isGiving(write) && parseLeaseKey(write.key)?.holder.kind === 'ask') ? 'now' : 'later')
}
