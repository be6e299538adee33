// The addresses of one network as its leases and endpoints leave them: who has which, what is free,
// and where the order goes on. It follows from the rows alone, so that every allocator sees the same.
import { ConflictError, LimitError, TapmeshError } from '../../base/errors.ts'
import { type IpAddress, parseAddress, type Prefix } from '../../base/ip.ts'
import type { Range } from '../../base/ranges.ts'
import { AddressPool, POOL_TAKEN_MAX } from '../networks/ipam.ts'
import { isInRanges } from '../networks/permitted.ts'
import type { LeaseRow } from '../services/rows.ts'
import { chosenBy, type Want } from './wants.ts'

export type Lease = LeaseRow & Readonly<{
  key: string
  /** milliseconds << 16 | counter */
  stamp: bigint
  /** Id of the node that wrote it. */
  writer: string
}>

export type AddressInUse = Readonly<{ address: string; node: string; stamp: bigint }>

/** Bits of the counter in a stamp. */
export const COUNTER_BITS = 16n

/** Entries by key and by address. */
export class ByAddress<T extends Readonly<{ address: string }>> {
  readonly byKey = new Map<string, T>()
  readonly #byAddress = new Map<string, readonly T[]>()

  at(address: string): readonly T[] {
    return this.#byAddress.get(address) ?? []
  }

  set(key: string, entry: T | undefined): void {
    const before = this.byKey.get(key)
    if (before !== undefined) {
      const others = this.at(before.address).filter(other => other !== before)
      if (others.length === 0) this.#byAddress.delete(before.address)
      else this.#byAddress.set(before.address, others)
    }
    if (entry === undefined) return void this.byKey.delete(key)
    this.byKey.set(key, entry)
    this.#byAddress.set(entry.address, this.at(entry.address).concat(entry))
  }
}

type LeaseSpaceParts = Readonly<{
  subnet: Prefix
  /** Only this part of the subnet is allocated in order. The rest is for those who choose an address. */
  range?: Prefix | undefined
  gateway: IpAddress
  leases: ByAddress<Lease>
  /** newestOf() the leases */
  newest: Lease | null
  inUse: ByAddress<AddressInUse>
  /** The VIPs that services have chosen. No other holder gets one, even while it is free. */
  chosen: ByAddress<Readonly<{ address: string }>>
  /** See AddressPool.reserved. */
  reserved: readonly Range[]
  share: ((address: IpAddress) => boolean) | null
  /** See LeaseFacts. */
  mayBorrow: boolean
  nowMs: number
  restMs: number
  /** The error of an earlier step that found no free address, if that still holds. */
  full: LimitError | null
}>

/** The rows, and what one step has given since. */
export class LeaseSpace {
  readonly #parts: LeaseSpaceParts
  /** Keys of holders by address. */
  readonly #given = new Map<string, string>()
  #last: IpAddress | null = null
  #turn: number
  #full: LimitError | null

  constructor(parts: LeaseSpaceParts) {
    this.#parts = parts
    this.#turn = parts.newest?.turn ?? 0
    this.#full = parts.full
  }

  /** Why there is no next address; null unless a search has failed. */
  get full(): LimitError | null {
    return this.#full
  }

  /** Of several the one whose lease was written first; undefined also where no host can be. */
  holderOf(address: string): string | undefined {
    return this.#given.get(address) ?? (!this.#isHost(parseAddress(address)) ? undefined
      : this.#parts.leases.at(address).filter(({ freed }) => !freed).sort(byAge)[0]?.key)
  }

  /**
   * An address for a holder that has none, or has chosen another: its choice, what it had before, what it named, or the
   * next one.
   * @throws TapmeshError of a kind that says why there is none
   */
  give(want: Want, lease: Lease | undefined): LeaseRow {
    const value = this.#chosen(want, lease) ?? this.#kept(lease) ?? this.#named(want, lease) ?? this.#next()
    this.#given.set(value.address, want.key)
    return value
  }

  /** A service waits for the VIP that it has chosen, unless it must leave an address that two hold after a partition. */
  #chosen(want: Want, lease: Lease | undefined): LeaseRow | null {
    const address = chosenBy(want)
    if (address === null) return null
    try {
      this.#poolOf(this.#isUsed(address) ? [address] : []).claim(parseAddress(address))
      this.#checkShare(address)
      return { address, apart: this.#parts.share !== null, turn: 0, freed: false }
    } catch (error) {
      if (error instanceof TapmeshError && lease?.freed === false && this.holderOf(lease.address) !== want.key) return null
      throw error
    }
  }

  #kept(lease: Lease | undefined): LeaseRow | null {
    if (lease === undefined || !lease.freed || this.holderOf(lease.address) !== undefined) return null
    if (this.#parts.chosen.at(lease.address).length > 0) return null
    const { address, apart, turn } = lease
    return this.#mayGive(parseAddress(address)) ? { address, apart, turn, freed: false } : null
  }

  #named({ named, node }: Want, lease: Lease | undefined): LeaseRow | null {
    if (named === null || lease !== undefined) return null
    const users = this.#parts.inUse.at(named)
    // Where leases were lost, endpoints ask for what they have.
    const isOwn = users.length > 0 && users.every(user => user.node === node)
    if (!isOwn || this.holderOf(named) !== undefined) {
      this.#poolOf([named]).claim(parseAddress(named))
      this.#checkShare(named)
    }
    return { address: named, apart: this.#parts.share !== null, turn: 0, freed: false }
  }

  /** The other half of a split may give it, too. */
  #checkShare(named: string): void {
    const { mayBorrow, share } = this.#parts
    if (share === null || mayBorrow || share(parseAddress(named))) return
    throw new ConflictError(`cannot allocate address ${named}: it belongs to the range of an unreachable manager; `
      + 'choose another address, or check the managers with `tapmesh node ls`',
    { address: named })
  }

  #next(): LeaseRow {
    if (this.#full !== null) throw this.#full
    const { mayBorrow, share } = this.#parts
    const after = this.#last ?? this.#lastOfRows()
    // The other side of a partition gives from its own blocks, so those come last.
    this.#last = this.#firstFree(after, share) ?? (mayBorrow ? this.#firstFree(after, null) : null)
      ?? this.#fromWholePool(mayBorrow ? null : share)
    this.#turn += 1
    return { address: this.#last.toString(), apart: this.#parts.share !== null, turn: this.#turn, freed: false }
  }

  /** Null if there is none, or if the limit of addresses in use may have been reached. */
  #firstFree(after: IpAddress, share: LeaseSpaceParts['share']): IpAddress | null {
    const { inUse, leases, subnet, range = subnet } = this.#parts
    if (Math.max(leases.byKey.size, inUse.byKey.size) + this.#given.size >= POOL_TAKEN_MAX) return null
    for (let n = 1n; n <= range.size; n += 1n) {
      const address = range.first.plus((after.value - range.first.value + n) % range.size)
      if (!this.#mayGive(address) || share?.(address) === false) continue
      const text = address.toString()
      if (!this.#isTaken(text) && this.#restOf(text) <= this.#parts.nowMs) return address
    }
    return null
  }

  /** Counts all addresses, which the error needs. */
  #fromWholePool(share: LeaseSpaceParts['share']): IpAddress {
    const { chosen, inUse, leases, nowMs, range } = this.#parts
    const known = [leases, inUse, chosen].flatMap(({ byKey }) => [...byKey.values()].map(({ address }) => address))
    try {
      return this.#poolOf([...new Set([...known, ...this.#given.keys()])]).allocate(nowMs, share ?? undefined, range)
    } catch (error) {
      if (!(error instanceof LimitError)) throw error
      throw this.#full = share === null ? error : new LimitError(
        `${error.message}; only part of the subnet can be allocated while a manager is unreachable`, error.facts)
    }
  }

  /** A pool that knows whether these addresses are taken or resting. */
  #poolOf(addresses: readonly string[]): AddressPool {
    const { gateway, reserved, restMs, subnet } = this.#parts
    const hosts = addresses.filter(address => this.#isHost(parseAddress(address)))
    const taken = hosts.filter(address => this.#isTaken(address)).map(parseAddress)
    const resting = hosts.map(address => [parseAddress(address), this.#restOf(address)] as const)
    const pool = new AddressPool(subnet, gateway, { last: this.#last ?? this.#lastOfRows(), taken, resting }, restMs)
    pool.reserved = reserved
    return pool
  }

  #isTaken(address: string): boolean {
    return this.#isUsed(address) || this.#parts.chosen.at(address).length > 0
  }

  #isUsed(address: string): boolean {
    return this.holderOf(address) !== undefined || this.#parts.inUse.at(address).length > 0
  }

  /** Until when an address that is not taken rests. */
  #restOf(address: string): number {
    const { leases, restMs } = this.#parts
    return Math.max(...leases.at(address).map(lease => restsUntilMs(lease, restMs)))
  }

  /** The address that was given last in order. */
  #lastOfRows(): IpAddress {
    const { inUse, newest, share, subnet, range = subnet } = this.#parts
    const last = newest ?? [...inUse.byKey.values()].reduce<AddressInUse | null>((late, one) =>
      late === null || one.stamp > late.stamp ? one : late, null)
    const address = last === null ? subnet.first : parseAddress(last.address)
    const start = range.contains(subnet.first) ? 0n : range.size - 1n
    const place = range.contains(address) ? address.value - range.first.value : start
    // What the other side gave before it saw the split is just behind the last one that is known
    // here: so this side goes on half the range away.
    const isFirstApart = share !== null && newest?.apart !== true
    return range.first.plus(isFirstApart ? (place + range.size / 2n) % range.size : place)
  }

  #mayGive(address: IpAddress): boolean {
    return this.#isHost(address) && !isInRanges(this.#parts.reserved, address)
  }

  #isHost(address: IpAddress): boolean {
    const { gateway, subnet } = this.#parts
    return subnet.hasHost(address) && !address.equals(gateway)
  }
}

/** The lease that was given last in order, freed or not. */
export function newestOf(leases: Iterable<Lease>): Lease | null {
  let newest: Lease | null = null
  for (const lease of leases) {
    if (lease.turn > 0 && (newest === null || isLater(lease, newest))) newest = lease
  }
  return newest
}

/** Until when the address of a freed lease is not given to others, milliseconds since 1970. */
export function restsUntilMs(lease: Lease, restMs: number): number {
  return Number(lease.stamp >> COUNTER_BITS) + restMs
}

function isLater(a: Lease, b: Lease): boolean {
  return a.turn === b.turn ? byAge(a, b) > 0 : a.turn > b.turn
}

function byAge(a: Lease, b: Lease): number {
  if (a.stamp !== b.stamp) return a.stamp < b.stamp ? -1 : 1
  return (a.writer === b.writer ? a.key < b.key : a.writer < b.writer) ? -1 : 1
}
