// Which addresses of a network's subnet are given to whom comes next. Serial, as Docker Swarm does
// it: the next free address after the last one given, from the start again at the end. So a freed
// address comes back as late as can be, and never before it has rested: its MAC follows from it
// (`macOf`), and other hosts still send to the old place for a while.
import { ConflictError, LimitError, UsageError } from '../../base/errors.ts'
import { type IpAddress, parseAddress, parsePrefix, type Prefix } from '../../base/ip.ts'
import type { Range } from '../../base/ranges.ts'
import { isInRanges } from './permitted.ts'

/** How long a freed address is not given again. */
export const REST_MS = 60_000
/** Larger subnets are refused: they would overlap the routes of nearly every host. */
export const POOL_PREFIX_MIN = 8
/** Longer ones have no address left beside network, gateway and broadcast. */
export const POOL_PREFIX_MAX = 30
/** Addresses in use at one time. */
export const POOL_TAKEN_MAX = 65_536

/** What a restart needs to go on where it was. */
export type PoolState = Readonly<{
  last: IpAddress
  taken: readonly IpAddress[]
  /** Freed addresses, and when their rest ends; those that rest no longer are free. */
  resting?: readonly (readonly [address: IpAddress, untilMs: number])[]
}>

export type PoolUsage = Readonly<{ used: number; resting: number; capacity: number }>

/** @throws UsageError when a network cannot live in this subnet */
export function checkPoolSubnet(subnet: Prefix): void {
  if (!subnet.address.equals(subnet.first)) {
    throw new UsageError(`invalid subnet ${subnet.address}/${subnet.length}: it should be ${subnet}`)
  }
  if (subnet.length < POOL_PREFIX_MIN || subnet.length > POOL_PREFIX_MAX) {
    const fault = subnet.length < POOL_PREFIX_MIN ? 'large' : 'small'
    const rule = `use a prefix length from ${POOL_PREFIX_MIN} to ${POOL_PREFIX_MAX}`
    throw new UsageError(`subnet ${subnet} is too ${fault}; ${rule}`)
  }
}

/** @returns the range in canonical form @throws UsageError unless it is a part of the subnet */
export function checkRange(ipRange: string, subnet: string): string {
  const [range, prefix] = [parsePrefix(ipRange), parsePrefix(subnet)]
  if (range.length >= prefix.length && prefix.contains(range.first)) return String(range)
  throw new UsageError(`address range ${ipRange} is not in subnet ${subnet}; specify a part of the subnet`)
}

/** How many addresses a subnet can allocate: all but the network address, the broadcast address and the gateway. */
export function capacityOf(subnet: Prefix): number {
  return Math.min(Number(subnet.size) - 3, POOL_TAKEN_MAX)
}

/** The same for a part of the subnet. */
export function capacityOfRange(range: Prefix, subnet: Prefix, gateway: IpAddress): number {
  const excluded = [subnet.first, subnet.last, gateway].filter(address => range.contains(address))
  return Math.min(Number(range.size) - excluded.length, POOL_TAKEN_MAX)
}

/** The addresses of one subnet. Times are those of one monotonic clock, in milliseconds. */
export class AddressPool {
  readonly subnet: Prefix
  readonly gateway: IpAddress
  /** The permitted addresses of tasks, which are not given. Those that are taken already stay so. */
  reserved: readonly Range[] = []
  readonly #capacity: number
  /** Where the next search starts after; at first the network address itself. */
  #last: IpAddress
  /** By the values of the addresses, as is `#resting`. */
  readonly #taken = new Set<bigint>()
  /** Freed address -> end of its rest. */
  readonly #resting = new Map<bigint, number>()
  readonly #restMs: number

  /**
   * @param gateway never given to anybody; the first address when it is not said
   * @param state   where the allocation was, for example before a restart
   * @throws UsageError, ConflictError for a subnet, gateway or state that cannot be
   */
  constructor(subnet: Prefix, gateway: IpAddress = subnet.first.plus(1), state?: PoolState, restMs = REST_MS) {
    checkPoolSubnet(subnet)
    this.subnet = subnet
    this.gateway = gateway
    this.#restMs = restMs
    this.#capacity = capacityOf(subnet)
    this.#checkHost(gateway, 'gateway')
    this.#last = subnet.first
    if (state === undefined) return
    for (const address of state.taken) this.claim(address)
    if (!subnet.contains(state.last)) throw this.#outside(state.last, 'last address')
    this.#last = state.last
    for (const [address, untilMs] of state.resting ?? []) {
      if (this.#isFree(address)) this.#resting.set(address.value, untilMs)
    }
  }

  /**
   * @param mayGive addresses that are not for others to give; all are ours when it is not said
   * @param range   the part of the subnet to search
   * @throws LimitError when none is free
   */
  allocate(nowMs: number, mayGive?: (address: IpAddress) => boolean, range = this.subnet): IpAddress {
    this.#wake(nowMs)
    const usage = this.usage()
    const { used, resting, capacity } = usage
    if (used + resting >= capacity) throw this.#full(usage)
    let address = this.#last
    for (let hosts = Number(range.size); hosts > 0; hosts -= 1) {
      address = range.contains(address) && !address.equals(range.last) ? address.plus(1) : range.first
      if (!this.subnet.hasHost(address) || !this.#isFree(address) || mayGive?.(address) === false) continue
      this.#taken.add(address.value)
      this.#last = address
      return address
    }
    if (range === this.subnet) throw this.#full(usage)
    throw new LimitError(`no available addresses in the range ${range}: all are in use or waiting out the `
      + `${this.#restMs / 1000} s reuse delay; specify an address, or recreate the network with a larger range`)
  }

  /** The address after which the next search starts. */
  get last(): IpAddress {
    return this.#last
  }

  /**
   * Takes `preferred` unless it is in use or outside the subnet, and otherwise the next address.
   * @param avoided addresses that stopped containers will ask for; they are allocated only if no other is free
   * @throws LimitError when none is free
   */
  allocatePreferring(nowMs: number, preferred: string | undefined, avoided: ReadonlySet<string>,
    range = this.subnet): IpAddress {
    const address = preferred === undefined ? null : parseAddress(preferred)
    if (address !== null && this.subnet.hasHost(address) && !address.equals(this.gateway)
      && !this.#taken.has(address.value) && !isInRanges(this.reserved, address)) {
      this.claim(address)
      return address
    }
    try {
      return this.allocate(nowMs, one => !avoided.has(one.toString()), range)
    } catch (error) {
      if (!(error instanceof LimitError)) throw error
      return this.allocate(nowMs, undefined, range)
    }
  }

  /**
   * Take a particular address. It may be resting: who names it wants it. The serial order goes on
   * from where it was.
   * @throws UsageError     outside the subnet; the network, broadcast or gateway address
   * @throws ConflictError  taken
   * @throws LimitError     the pool has given all that it may
   */
  claim(address: IpAddress): void {
    this.#checkHost(address, 'address')
    const text = address.toString()
    if (address.equals(this.gateway)) {
      throw new UsageError(`address ${text} is the gateway of ${this.subnet}; choose another`)
    }
    if (this.#taken.has(address.value)) {
      const hint = 'choose another, or omit the address to have one allocated'
      throw new ConflictError(`address ${text} is already in use; ${hint}`, { address: text })
    }
    if (isInRanges(this.reserved, address)) {
      throw new ConflictError(`address ${text} is reserved as a permitted address of a task or service; choose another`,
        { address: text })
    }
    if (this.#taken.size >= POOL_TAKEN_MAX) {
      throw new LimitError(`subnet ${this.subnet} has reached the limit of ${POOL_TAKEN_MAX} allocated addresses`)
    }
    this.#resting.delete(address.value)
    this.#taken.add(address.value)
  }

  /** Give an address back; it rests then. One that is not taken is left as it is. */
  release(address: IpAddress, nowMs: number): void {
    this.#wake(nowMs)
    if (this.#taken.delete(address.value)) this.#resting.set(address.value, nowMs + this.#restMs)
  }

  usage(): PoolUsage {
    return { used: this.#taken.size, resting: this.#resting.size, capacity: this.#capacity }
  }

  #wake(nowMs: number): void {
    for (const [address, untilMs] of this.#resting) {
      if (untilMs <= nowMs) this.#resting.delete(address)
    }
  }

  #full(usage: PoolUsage): LimitError {
    const { used, resting, capacity } = usage
    const rest = `${resting} waiting out the ${this.#restMs / 1000} s reuse delay`
    return new LimitError(
      `no available addresses in ${this.subnet}: of ${capacity} addresses, ${used} in use and ${rest}`
      + (this.reserved.length > 0 ? '; others are reserved as permitted addresses of tasks' : ''), usage)
  }

  #isFree(address: IpAddress): boolean {
    return !address.equals(this.gateway) && !this.#taken.has(address.value) && !this.#resting.has(address.value)
      && !isInRanges(this.reserved, address)
  }

  #checkHost(address: IpAddress, what: string): void {
    if (!this.subnet.contains(address)) throw this.#outside(address, what)
    if (this.subnet.hasHost(address)) return
    const kind = address.equals(this.subnet.first) ? 'network' : 'broadcast'
    const text = `${what} ${address} is the ${kind} address of ${this.subnet}`
    throw new UsageError(`${text}; choose another`)
  }

  #outside(address: IpAddress, what: string): UsageError {
    const { first, last } = this.subnet
    const range = `${first.plus(1)} to ${last.plus(-1)}`
    return new UsageError(`${what} ${address} is not in subnet ${this.subnet}; use an address from ${range}`)
  }
}
