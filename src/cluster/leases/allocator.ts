// Which addresses of a network belong to whom. Its allocator (share.ts) takes a step whenever that may have changed: it
// gives addresses in order, frees those that nobody wants any more, and when two holders have one, after a split,
// moves the later of them.
import { isDeepStrictEqual } from 'node:util'
import { Agenda } from '../../base/agenda.ts'
import { type LimitError, TapmeshError } from '../../base/errors.ts'
import { type IpAddress, parseAddress, parsePrefix } from '../../base/ip.ts'
import type { Range } from '../../base/ranges.ts'
import type { Subnets } from '../networks/dual-stack.ts'
import { capacityOfRange, type PoolUsage, REST_MS } from '../networks/ipam.ts'
import { isInRanges, reservedRanges } from '../networks/permitted.ts'
import type { LeaseRow } from '../services/rows.ts'
import { type AddressInUse, ByAddress, type Lease, LeaseSpace, newestOf, restsUntilMs } from './space.ts'
import { chosenBy, compareWants, type Want } from './wants.ts'

/** A lease that nobody wants is freed after this: the row of who does may be on its way. */
export const FREE_DELAY_MS = 1000

export type LeaseFacts = Readonly<{
  /** null: it was removed, and all its leases go */
  network: Subnets & Readonly<{ gateway: string; ipRange?: string | undefined }> | null
  wants: readonly Want[]
  leases: readonly Lease[]
  /** What endpoints have, those of nodes that are away among them. */
  inUse: readonly AddressInUse[]
  /** The permitted addresses of all its services and tasks. */
  permitted?: readonly string[]
  /** null: all managers are here. Else which addresses may be given: shareOf(). */
  share: ((address: IpAddress) => boolean) | null
  /** Most managers are here, so a fixed address, or one beyond the share if that is used up, may be given too. */
  mayBorrow?: boolean
  /** Why a holder may not get an address, or null if it may. It keeps one that it already holds. */
  refusalOf?: (want: Want) => string | null
}>

type Permissions = Pick<LeaseFacts, 'mayBorrow' | 'refusalOf' | 'share'>

export type LeaseWrite = Readonly<{ key: string; value: LeaseRow | null }>
type LeaseMove = Readonly<{ key: string; before: string; address: string }>

export type LeaseStep = Readonly<{
  writes: readonly LeaseWrite[]
  /** Holders that had the address of an earlier one, or one of a former subnet, and have another now. */
  moved: readonly LeaseMove[]
  /** The holders that the step could not give an address: by key, each with the reason. */
  lacks: ReadonlyMap<string, string>
  /** Since when nobody wants a lease, by key. */
  unwanted: ReadonlyMap<string, number>
  /** When time alone makes another step necessary; Infinity: never. */
  nextMs: number
}>

/** A step over all these facts, from scratch. */
export function leaseStep(facts: LeaseFacts, unwanted: ReadonlyMap<string, number>, nowMs: number,
  restMs = REST_MS): LeaseStep {
  const leases = new NetworkLeases(unwanted)
  leases.setNetwork(facts.network)
  for (const want of facts.wants) leases.setWant(want.key, want)
  for (const lease of facts.leases) leases.setLease(lease.key, lease)
  facts.inUse.forEach((user, n) => leases.setInUse(String(n), user))
  leases.setPermitted('', facts.permitted)
  return leases.step(facts, nowMs, restMs)
}

/** Whether a lease is there for its holder to use. */
export function isHeld<T extends LeaseRow>(lease: T | undefined): lease is T {
  return lease !== undefined && !lease.freed
}

/** The wants and leases of one network. Each setter returns whether a step is needed. */
export class NetworkLeases {
  #network: LeaseFacts['network'] = null
  readonly #wants = new Map<string, Want>()
  readonly #leases = new ByAddress<Lease>()
  readonly #inUse = new ByAddress<AddressInUse>()
  /** The chosen VIPs, by the key of their want. */
  readonly #chosen = new ByAddress<Readonly<{ address: string }>>()
  /** By the service, request or endpoint that lists them. */
  readonly #permitted = new Map<string, readonly string[]>()
  /** null: it must be computed again. */
  #reserved: readonly Range[] | null = null
  /** newestOf() the leases; undefined if it must be searched for. */
  #newest: Lease | null | undefined
  readonly #unwanted: Map<string, number>
  /** The keys that the next step looks at; null: all. */
  #due: Agenda | null = null
  /** Keys that had to wait because of the limit of a step, the first to be served first. */
  readonly #backlog = new Set<string>()
  /** Keys that got no address, and that every step tries again. */
  readonly #refused = new Set<string>()
  /** Keys of services that found the subnet full. They are not tried again while `#full` holds. */
  readonly #starved = new Set<string>()
  /** The subnet has no free address until that time, unless its rows change. */
  #full: Readonly<{ error: LimitError; restMs: number; untilMs: number }> | null = null

  constructor(unwanted: Iterable<[string, number]> = []) {
    this.#unwanted = new Map(unwanted)
  }

  get facts(): Omit<LeaseFacts, keyof Permissions> {
    return { network: this.#network, wants: [...this.#wants.values()].sort(compareWants),
      leases: [...this.#leases.byKey.values()], inUse: [...this.#inUse.byKey.values()],
      ...this.#permitted.size > 0 && { permitted: [...this.#permitted.values()].flat() } }
  }

  get isEmpty(): boolean {
    return this.#network === null && this.#wants.size + this.#leases.byKey.size + this.#inUse.byKey.size === 0
      && this.#permitted.size === 0
  }

  /** Of the range from which it allocates. Permitted addresses count as used. */
  usage(nowMs: number, restMs: number): PoolUsage {
    if (this.#network === null) return { used: 0, resting: 0, capacity: 0 }
    const { gateway, ipRange, subnet } = this.#network
    const range = parsePrefix(ipRange ?? subnet)
    const reserved = this.#reservedIn(this.#network)
    const usage = { used: 0, resting: 0, capacity: capacityOfRange(range, parsePrefix(subnet), parseAddress(gateway)) }
    for (const { first, last } of reserved) {
      const overlap = Math.min(Number(last), Number(range.last.value)) - Math.max(Number(first), Number(range.first.value))
      usage.used += Math.max(overlap + 1, 0)
    }
    for (const lease of this.#leases.byKey.values()) {
      const address = parseAddress(lease.address)
      if (!range.contains(address) || isInRanges(reserved, address)) continue
      if (!lease.freed) usage.used += 1
      else if (restsUntilMs(lease, restMs) > nowMs) usage.resting += 1
    }
    return { ...usage, used: Math.min(usage.used, usage.capacity) }
  }

  setNetwork(network: LeaseFacts['network']): boolean {
    this.#network = network
    this.#reserved = null
    this.#full = null
    this.#due = null
    return true
  }

  setWant(key: string, want: Want | undefined): boolean {
    if (isDeepStrictEqual(this.#wants.get(key), want)) return false
    const address = chosenBy(want)
    if (address !== chosenBy(this.#wants.get(key))) {
      this.#chosen.set(key, address === null ? undefined : { address })
      this.#full = null
    }
    if (want === undefined) this.#wants.delete(key)
    else this.#wants.set(key, want)
    this.#starved.delete(key)
    this.#due?.mark(key)
    return true
  }

  setLease(key: string, lease: Lease | undefined): boolean {
    const before = this.#leases.byKey.get(key)
    const newest = this.#newest
    this.#leases.set(key, lease)
    this.#full = null
    // Which of them holds an address that several have may change.
    const rivals = [before, lease].flatMap(one => one === undefined ? [] : this.#leases.at(one.address))
    for (const one of [{ key }, ...rivals]) this.#due?.mark(one.key)
    if (newest === undefined) return true
    this.#newest = newestOf([newest, lease].filter(one => one != null))
    if (this.#newest === before) this.#newest = undefined
    if (newest !== null && newest !== this.#newest) this.#due?.mark(newest.key)
    return true
  }

  setInUse(key: string, user: AddressInUse | undefined): boolean {
    this.#inUse.set(key, user)
    this.#full = null
    return this.#refused.size + this.#starved.size > 0
  }

  setPermitted(key: string, list: readonly string[] | undefined): boolean {
    if (isDeepStrictEqual(this.#permitted.get(key), list)) return false
    if (list === undefined) this.#permitted.delete(key)
    else this.#permitted.set(key, list)
    this.#reserved = null
    this.#full = null
    return this.#refused.size + this.#starved.size > 0
  }

  /** Another node allocates now. If this one does again, it begins by looking at everything. */
  pause(): void {
    this.#due = null
    this.#unwanted.clear()
    this.#backlog.clear()
    this.#refused.clear()
    this.#starved.clear()
  }

  /**
   * Changes nothing but its deadlines: the writes take effect when their rows come back.
   * @param nowMs milliseconds since 1970, of the clock that the stamps are of
   * @param limit of writes, except for addresses that a command waits for; giving comes before freeing
   */
  step({ mayBorrow = false, refusalOf, share }: Permissions, nowMs: number, restMs: number, limit = Infinity): LeaseStep {
    const network = this.#network
    if (share !== null || this.#full?.restMs !== restMs || nowMs >= this.#full.untilMs) this.#full = null
    const keys = new Set(this.#due === null ? [...this.#wants.keys(), ...this.#leases.byKey.keys()]
      : [...this.#due.take(nowMs), ...this.#refused, ...this.#full === null ? this.#starved : []])
    const due = this.#due ??= new Agenda()
    let room = limit
    for (const key of this.#backlog) {
      if (room-- <= 0) break
      keys.add(key)
    }
    const writes: LeaseWrite[] = []
    const moved: LeaseMove[] = []
    const lacks = new Map<string, string>()
    const deferred = new Set<string>()
    if (network !== null && this.#newest === undefined) this.#newest = newestOf(this.#leases.byKey.values())
    const space = network && new LeaseSpace({ subnet: parsePrefix(network.subnet),
      range: network.ipRange === undefined ? undefined : parsePrefix(network.ipRange),
      gateway: parseAddress(network.gateway), leases: this.#leases, newest: this.#newest!, inUse: this.#inUse, share, mayBorrow,
      chosen: this.#chosen, reserved: this.#reservedIn(network),
      nowMs, restMs, full: this.#full?.error ?? null })
    for (const want of space === null ? [] : [...keys].flatMap(key => this.#wants.get(key) ?? []).sort(compareWants)) {
      const { key } = want
      const lease = this.#leases.byKey.get(key)
      if (lease === undefined && space!.full !== null && this.#starved.has(key)) continue
      this.#starved.delete(key)
      const isHolder = isHeld(lease) && space!.holderOf(lease.address) === key
      if (isHeld(lease) ? isHolder && (chosenBy(want) ?? lease.address) === lease.address : want.isAway) continue
      const refusal = isHeld(lease) ? null : refusalOf?.(want)
      if (refusal != null) {
        lacks.set(key, refusal)
        continue
      }
      if (writes.length >= limit && want.node === null) {
        deferred.add(key)
        continue
      }
      try {
        const value = space!.give(want, lease)
        writes.push({ key, value })
        if (isHeld(lease) && !isHolder) moved.push({ key, before: lease.address, address: value.address })
      } catch (error) {
        if (!(error instanceof TapmeshError)) throw error
        lacks.set(key, error.message)
        if (error === space!.full && want.node === null) this.#starved.add(key)
      }
    }
    this.#refused.clear()
    for (const key of lacks.keys()) if (!this.#starved.has(key)) this.#refused.add(key)
    if (space?.full != null && share === null && writes.length === 0) {
      this.#full ??= { error: space.full, restMs, untilMs: this.#nextReuseMs(nowMs, restMs) }
    }
    for (const key of keys) {
      const write = this.#free(key, nowMs, restMs)
      if (write === null) continue
      if (writes.length < limit) writes.push(write)
      else deferred.add(key)
    }
    for (const key of keys) if (!deferred.has(key)) this.#backlog.delete(key)
    for (const key of deferred) this.#backlog.add(key)
    for (const { key } of writes) due.mark(key)
    return { writes, moved, lacks, unwanted: this.#unwanted, nextMs: this.#backlog.size > 0 ? nowMs : due.nextMs }
  }

  #reservedIn(network: Subnets): readonly Range[] {
    return this.#reserved ??= reservedRanges([...this.#permitted.values()].flat(), network)
  }

  /** When the next reuse delay ends. */
  #nextReuseMs(nowMs: number, restMs: number): number {
    return [...this.#leases.byKey.values()].filter(({ freed }) => freed).map(lease => restsUntilMs(lease, restMs))
      .reduce((firstMs, untilMs) => untilMs > nowMs ? Math.min(firstMs, untilMs) : firstMs, Infinity)
  }

  #free(key: string, nowMs: number, restMs: number): LeaseWrite | null {
    const lease = this.#leases.byKey.get(key)
    const isWanted = this.#wants.has(key)
    const sinceMs = Math.min(this.#unwanted.get(key) ?? nowMs, nowMs)
    if (isHeld(lease) && !isWanted) this.#unwanted.set(key, sinceMs)
    else this.#unwanted.delete(key)
    if (lease === undefined || (isWanted && !lease.freed)) return null
    const untilMs = lease.freed ? restsUntilMs(lease, restMs) : sinceMs + FREE_DELAY_MS
    if (untilMs > nowMs) {
      this.#due!.markAt(key, untilMs)
      return null
    }
    const { address, apart, freed, turn } = lease
    if (this.#network === null) return isWanted ? null : { key, value: null }
    if (!freed) return { key, value: { address, apart, turn, freed: true } }
    // The newest stays for as long as nothing else says where the order goes on.
    return isWanted || lease === this.#newest ? null : { key, value: null }
  }
}
